// Kind `call`: the line about a call that has ended or begun.

import { bodyOf } from "../../../client/internal.js";
import { t } from "../../i18n/translation.js";
import { lengthOf } from "../message-text.js";

/** @import { Message } from "../../../client/rookery.js" */
/** @import { Kind } from "./table.js" */

/**
 * Returns a call of which a message tells. Other programs may have written it.
 *
 * @param {Message} message
 * @returns {{ text: string, isVideo: boolean, isMissed: boolean } | undefined}
 */
export function callOf({ kind, body, erased, state }) {
  if (kind !== "call" || erased) return undefined;
  const call = bodyOf(kind, body);
  const { outcome, ms } = call;
  const video = call.video === true;
  const result = (/** @type {string} */ text, isMissed = false) => ({ text, isVideo: video, isMissed });
  if (ms)
    return result(
      t("{video, select, true {Video call, {length}} other {Voice call, {length}}}", { video, length: lengthOf(ms) }),
    );
  // The call of a group. Its members can have joined it.
  if (outcome === "started") return result(video ? t("Video call") : t("Voice call"));
  if (outcome === "declined") return result(video ? t("Video call, declined") : t("Voice call, declined"));
  // A push does not tell the kind of its call.
  if (call.video === null) return result(t("Missed call"), true);
  if (state === "received") return result(video ? t("Missed video call") : t("Missed voice call"), true);
  if (outcome === "busy") return result(video ? t("Video call, busy") : t("Voice call, busy"));
  if (outcome === "lost") return result(video ? t("Video call, not connected") : t("Voice call, not connected"));
  return result(video ? t("Video call, no answer") : t("Voice call, no answer"));
}

/** @type {Kind} */
export const call = {
  accepts: () => true,
  preview: (message) => callOf(message)?.text ?? "",
  sign: (message) => ({ icon: callOf(message)?.isVideo ? "video" : "phone", emoji: "📞" }),
  searchText: () => "",
  forward: () => undefined,
  isEditable: false,
  isWithheld: false,
  export: (message) => ({ text: callOf(message)?.text }),
  import: () => "note",
};
