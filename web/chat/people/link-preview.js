// Link preview: asks a node who invites to what, and gives the answer or the refusal in words. It uses nothing up.

import { listNodes, t, tNodes } from "../i18n/translation.js";
import { bdi } from "../ui/element.js";
import { server } from "../ui/server.js";

/** @import { PendingLink } from "../ui/pending-link.js" */
/** @typedef {{ by?: { user: string, name?: string | null } | null, groups: { group: string, title: string }[], createsAccounts?: boolean }} Preview */

/** Returns the word by which a node tells refusals with the same code apart. @param {unknown} error @returns {string | undefined} */
export const causeOf = (error) => Object(error).fault?.reason;

/** @param {PendingLink} link An invitation, or the link of a group. @returns {Promise<Preview>} */
export async function loadPreview({ kind, secret }) {
  if (kind === "invite") return server.call("POST /v1/invitations/preview", { secret });
  const group = await server.call("POST /v1/groups/preview", { secret }).catch((error) => {
    // After any other failure, the attempt to join tells whether the link works.
    if (/^(unknown|expired)$/.test(causeOf(error) ?? "")) throw error;
  });
  return { by: group?.by, groups: group ? [group] : [], createsAccounts: group?.creates_accounts };
}

/** Returns a heading such as *Anna invites you to the group Choir*. @param {PendingLink} link @param {Preview} preview */
export function invitationTitle({ kind }, { by, groups: list }) {
  const name = by ? bdi(by.name || by.user) : undefined;
  const groups = listNodes(
    list.map(({ title }) => bdi(title)),
    "conjunction",
  );
  const count = list.length;
  if (count > 0) {
    return name
      ? tNodes(
          "{count, plural, one {{name} invites you to the group {groups}} other {{name} invites you to the groups {groups}}}",
          { count, name, groups },
        )
      : tNodes(
          "{count, plural, one {You are invited to the group {groups}} other {You are invited to the groups {groups}}}",
          { count, groups },
        );
  }
  if (name) return tNodes("{name} invites you to chat", { name });
  return [kind === "join" ? t("You are invited to a group") : t("You are invited to Rookery")];
}

/** Returns why a link will never work. Undefined for any other failure. @param {unknown} error */
export function deadLinkText(error) {
  const { code, fault } = Object(error);
  if (code === "gone" && causeOf(error) === "used")
    return t("This link was already used. If that was not you, ask for a new one.");
  if (code === "gone" && causeOf(error) === "expired") return t("This link has expired. Ask for a new one.");
  if (code === "not_found" || (code === "bad_request" && fault.field === "secret"))
    return t("This link is incomplete or no longer valid. Ask for a new one.");
  return undefined;
}
