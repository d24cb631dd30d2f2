// Group creation: asks whether to encrypt a new group without the members who have no keys, or despite its size.

import { untilLive } from "../../client/internal.js";
import { formatList, t } from "../i18n/translation.js";
import { ask } from "../ui/sheet.js";
import { toastError } from "../ui/toast.js";
import { encryption } from "./encryption.js";
import { askAboutLargeGroup, askAboutTooLargeGroup } from "./large-groups.js";

/** @import { Client } from "../../client/internal.js" */
/** @import { Chat } from "../../client/rookery.js" */

/** Members that the question names. */
const NAMES_MAX = 3;

/**
 * Creates a group. The question comes first, so that no group is clear text for lack of an answer. Returns undefined if the user
 * has cancelled.
 *
 * @param {Chat} chat @param {string} title @param {string[]} members All but the user.
 */
export async function createGroup(chat, title, members) {
  const running = encryption.value;
  const answer = running?.device.value.state === "active" ? await askIfNeeded(running, members) : "needless";
  if (!answer) return undefined;
  // The library would wait for a minute.
  await untilLive(/** @type {Client} */ (chat));
  const talk = await chat.createGroup(title, members);
  // The group exists, so a failure must not lead to a second one.
  if (answer === "encrypt") await running?.encryptGroup(talk.conv).catch(toastError);
  return talk;
}

/** @param {import("../../e2ee/seal.js").Encryption} running @param {string[]} members */
async function askIfNeeded(running, members) {
  const size = await running.groupSize(members);
  if (size !== "usual") return size === "large" ? askAboutLargeGroup(true) : askAboutTooLargeGroup();
  const keyless = await running.keylessAmong(members);
  return keyless.length ? askAbout(keyless) : "needless";
}

/** @param {string[]} keyless */
function askAbout(keyless) {
  const named = keyless.slice(0, NAMES_MAX).map((user) => `@${user}`);
  const count = keyless.length - named.length;
  if (count) named.push(t("{count, plural, one {# other member} other {# other members}}", { count }));
  return ask({
    title: t("Encrypt this group?"),
    text: t(
      "Not ready for encryption: {names}. If you encrypt, they can read along only after they open the app, and programs without keys cannot. This cannot be undone. Without encryption, the server can read all messages.",
      { names: formatList(named) },
    ),
    choices: [
      { value: "clear", label: t("Do not encrypt") },
      { value: "encrypt", label: t("Encrypt") },
    ],
  });
}
