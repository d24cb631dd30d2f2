// Link follower: finishes the pending link of a signed-in user. It joins the groups, opens the conversation, and compares keys.

import { encryption } from "../encryption/encryption.js";
import { t, tNodes } from "../i18n/translation.js";
import { bdi, el, emit } from "../ui/element.js";
import { finishLink, recordProgress } from "../ui/pending-link.js";
import { ask, tell } from "../ui/sheet.js";
import { reasonOf, toast } from "../ui/toast.js";
import { deadLinkText, invitationTitle, loadPreview } from "./link-preview.js";

/** @import { Chat } from "../../client/rookery.js" */
/** @import { PendingLink } from "../ui/pending-link.js" */
/** @import { Preview } from "./link-preview.js" */

/** Resolves when the link is finished, declined or refused. @param {Chat} chat @param {PendingLink} link */
export async function followLink(chat, link) {
  if (link.hasPassword && link.user === chat.me.value?.user) await tellUserName(link);
  let isRepeated;
  do {
    isRepeated = await useLink(chat, link).then(
      () => false,
      (error) => reportFailure(link, error),
    );
  } while (isRepeated);
  finishLink(link);
}

/** @param {Chat} chat @param {PendingLink} link */
async function useLink(chat, link) {
  if (link.kind === "reset") return emit(document.body, "open-sheet", { name: "reset", link });
  const user = chat.me.value?.user;
  let promised = 0;
  if (link.user !== user) {
    const preview = await loadPreview(link).catch((error) => {
      if (link.kind !== "invite" || error.code !== "gone") throw error;
    });
    // An invitation that has ended still leads those who have used it to their conversation. Others are refused.
    if (!preview) return void (await acceptInvitation(chat, link));
    if (!(await agreesToFollow(chat, link, preview))) return;
    recordProgress(link, { user, hasPassword: false });
    promised = preview.groups.length;
  }
  if (link.kind === "join") return emit(document.body, "open-talk", { conv: (await chat.joinGroup(link.secret)).conv });
  const inviter = await acceptInvitation(chat, link, promised);
  if (inviter && link.proof) await compareKeys(inviter, link.proof);
}

/**
 * Joins the groups, and opens the conversation. Returns the inviter.
 *
 * @param {Chat} chat @param {PendingLink} link @param {number} [promised] Number of groups in the question to the user.
 */
async function acceptInvitation(chat, { secret }, promised = 0) {
  // After a registration, this call completes any interrupted step.
  const { by, groups } = await chat.call("POST /v1/invitations/accept", { secret });
  if (groups.length < promised)
    await tell(t("The invitation did not work"), t("You could not join every group. Ask an admin to add you."));
  // The link names the inviter. A node could otherwise avoid the comparison by naming nobody.
  const inviter = /^(.+)\./.exec(secret)?.[1];
  const conv = groups[0] ? `g:${groups[0].group}` : inviter && `u:${inviter}`;
  if (conv) emit(document.body, "open-talk", { conv, focusesInput: true });
  return inviter ? { user: inviter, name: by?.name } : undefined;
}

/** Asks the user, unless the link changes nothing. @param {Chat} chat @param {PendingLink} link @param {Preview} preview */
async function agreesToFollow(chat, link, preview) {
  const user = chat.me.value?.user;
  if (link.kind === "invite" && preview.by?.user === user) {
    toast(t("This is your own invitation. Send it to the person you want to invite."));
    return false;
  }
  const hasGroups = link.kind === "join" || preview.groups.length > 0;
  if (!hasGroups && !preview.by) {
    toast(t("You have an account, so you do not need this invitation."));
    return false;
  }
  const isMember = preview.groups.length > 0 && (await isMemberOfAll(chat, preview));
  // A comparison of keys needs the consent of a member, too.
  if (isMember && !link.proof) return true;
  const joins = hasGroups && !isMember;
  return ask({
    title: invitationTitle(link, preview),
    text: joins ? t("Members will see your name and can write to you.") : undefined,
    choices: [{ value: "join", label: joins ? t("Join") : t("Open chat") }],
  });
}

/** Only members can read a group. @param {Chat} chat @param {Preview} preview */
async function isMemberOfAll(chat, { groups }) {
  const reads = await Promise.allSettled(groups.map(({ group }) => chat.call("GET /v1/groups/{group}", { group })));
  return reads.every(({ status }) => status === "fulfilled");
}

/** The page has chosen the user name, and a password is of no use without it. @param {PendingLink} link */
async function tellUserName(link) {
  await tell(
    t("Your user name"),
    t("You need it with your password to log in again. You also find it in the settings."),
    el("output", { class: "address", dir: "ltr", text: link.user }),
  );
  recordProgress(link, { hasPassword: false });
}

/** @param {{ user: string, name?: string | null }} inviter @param {string} proof */
async function compareKeys({ user, name }, proof) {
  for await (const running of encryption) {
    if (!running) continue;
    if ((await running.checkProof(user, proof)) !== "different") return;
    return tell(
      tNodes("The keys of {name} do not match the invitation", { name: bdi(name || user) }),
      t(
        "They may have a new phone, or somebody may be intercepting your messages. Compare the safety number before you write anything secret.",
      ),
    );
  }
}

/** Returns whether the user wants another attempt. @param {PendingLink} link @param {unknown} error */
async function reportFailure({ kind }, error) {
  const title = t("The invitation did not work");
  const { code, retry } = Object(error);
  if (retry)
    return !!(await ask({ title, text: reasonOf(error), choices: [{ value: "again", label: t("Try again") }] }));
  const isRemoved = kind === "join" && code === "forbidden";
  if (isRemoved) await tell(title, t("An admin has removed you from this group. Ask them to add you."));
  else await tell(title, code === "too_large" ? t("This group is full.") : (deadLinkText(error) ?? reasonOf(error)));
  return false;
}
