// Question to the creator of a group: whether to encrypt it without the members who have no keys.

import { formatList, t } from "../i18n/translation.js";
import { ask } from "../ui/sheet.js";
import { encryption } from "./encryption.js";

/** @import { Conv } from "../../client/rookery.js" */

/** Members that the question names. */
const NAMES_MAX = 3;

/** @param {Conv} conv New group. @param {readonly string[]} members All but the user. */
export async function offerEncryption(conv, members) {
  const running = encryption.value;
  if (running?.device.value.state !== "active") return;
  for await (const { state, reasonCode } of running.state(conv)) {
    if (state === "open" && reasonCode === "seal_users_without_keys") break;
    if (state !== "checking") return;
  }
  const contacts = await Promise.all(members.map((user) => running.contact(user)));
  const keyless = members.filter((_, index) => !contacts[index]);
  if (!keyless.length) return;
  const named = keyless.slice(0, NAMES_MAX).map((user) => `@${user}`);
  const count = keyless.length - named.length;
  if (count) named.push(t("{count, plural, one {# other member} other {# other members}}", { count }));
  const isAgreed = await ask({
    title: t("Encrypt this group?"),
    text: t(
      "No keys yet: {names}. In an encrypted group, they read nothing until they open the app, and scripts never do. Without encryption, the server can read all messages.",
      { names: formatList(named) },
    ),
    cancel: t("Do not encrypt"),
    choices: [{ value: "encrypt", label: t("Encrypt") }],
  });
  if (isAgreed) await running.encryptGroup(conv);
}
