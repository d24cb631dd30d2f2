// Large groups: questions before an encryption or an addition that keeps members from writing.

import { t } from "../i18n/translation.js";
import { ask, tell } from "../ui/sheet.js";
import { encryption } from "./encryption.js";

/** @import { GroupTalk } from "../../client/rookery.js" */

const tooLargeText = () => t("A group with more than 2,048 devices cannot be encrypted.");

/**
 * Asks whether to encrypt a large group. Resolves with `encrypt`, `clear`, or `""` after Cancel.
 *
 * @param {boolean} isNew Whether the group is about to be created.
 */
export const askAboutLargeGroup = (isNew) =>
  ask({
    title: t("Encrypt this group?"),
    text: t(
      "This group has more than 500 devices. If you encrypt it, members with an older app can write only after an update, and programs without keys cannot read along. This cannot be undone. Without encryption, the server can read all messages.",
    ),
    choices: [
      ...(isNew ? [{ value: "clear", label: t("Do not encrypt") }] : []),
      { value: "encrypt", label: t("Encrypt") },
    ],
  });

/** Asks whether to create a group that cannot be encrypted. Resolves with `clear`, or `""` after Cancel. */
export const askAboutTooLargeGroup = () =>
  ask({
    title: t("Not end-to-end encrypted"),
    text: tooLargeText(),
    choices: [{ value: "clear", label: t("Create group") }],
  });

/** Encrypts a large group after the warning. @param {GroupTalk} talk */
export async function encryptLargeGroup(talk) {
  const running = encryption.value;
  if ((await running?.groupSize(usersOf(talk))) === "too-large") await tell(t("Encryption"), tooLargeText());
  else if (await askAboutLargeGroup(false)) await running?.encryptGroup(talk.conv);
}

/**
 * Adds members. Asks first if members of an encrypted group could then not write. Returns false after Cancel.
 *
 * @param {GroupTalk} talk @param {string[]} users
 */
export async function addMembers(talk, users) {
  const size = await sizeToWarnOf(talk, users);
  if (size && !(await askAboutAddition(size))) return false;
  if (size) await keepEncrypted(talk);
  await talk.add(...users);
  return true;
}

/** A group without messages can have its lock only on this device. At a larger size, the others would send clear text. @param {GroupTalk} talk */
async function keepEncrypted(talk) {
  const running = encryption.value;
  if (running?.device.value.state === "active" && (await running.groupSize(usersOf(talk))) !== "too-large")
    await running.encryptGroup(talk.conv);
}

/** Returns the size after an addition, if it is a further obstacle in an encrypted group. @param {GroupTalk} talk @param {string[]} users */
async function sizeToWarnOf(talk, users) {
  const running = encryption.value;
  const members = usersOf(talk);
  for await (const { state } of running?.state(talk.conv) ?? []) {
    if (state === "open") return undefined;
    if (state === "encrypted") break;
  }
  const size = await running?.groupSize([...members, ...users]);
  if (size === "large") return (await running?.groupSize(members)) === "usual" ? size : undefined;
  return size === "too-large" ? size : undefined;
}

/** @param {"large" | "too-large"} size */
const askAboutAddition = (size) =>
  ask({
    title: t("Add people"),
    text:
      size === "large"
        ? t("The group will have more than 500 devices. Members with an older app can then write only after an update.")
        : t(
            "The group will have more than 2,048 devices. Nobody can then send encrypted messages in it, until members or devices are removed.",
          ),
    choices: [{ value: "add", label: t("Add"), danger: size === "too-large" }],
  });

/** @param {GroupTalk} talk */
const usersOf = (talk) => talk.group.value.members.map(({ user }) => user);
