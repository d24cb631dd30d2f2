// Move rules: compare a device at a former address with one at the present address. Pure rules.
//
// The old device uploads its inventory, and names the file in a question. Each approved device at the present address answers
// with what it lacks. Both are encrypted messages in the user's own conversation, so the pages need not be open together.

/** @import { Row } from "../../client/internal.js" */
/** @import { Conv, MediaFile } from "../../client/rookery.js" */
/** Line of an inventory: a message, or with `file` the id of its stored file. @typedef {{ mid: string, conv?: Conv, file?: string }} Item */
/** @typedef {{ id: string, device: string, inventory: MediaFile }} Question */
/**
 * @typedef {object} Answer
 * @property {string} question Id of the question.
 * @property {string} device
 * @property {string} origin Address of that device's page. A page that was open during the change does not know of it.
 * @property {number} messages Number of missing messages.
 * @property {number} files Number of missing files.
 * @property {Item[]} expired Missing files that the nodes lack, too.
 * @property {boolean} needsSpare Whether the backup lacks a recovery code or passkey that works there.
 */
/** @typedef {"unchecked" | "waiting" | "copying" | "needs-spare" | "unsent" | "complete"} Stage */

/** Kind of the questions and answers. Clients that do not know it show nothing. */
export const MOVE = ".move";
/** Time for which a question and its answers count, in milliseconds. */
export const VALID_FOR = 3_600_000;

/** Whether a row is a readable message or edit, which the new device must have. @param {Row} row @param {number} now */
export const isHistory = ({ mid, kind = "", body, erased, change, at, ttl_s = Infinity }, now) =>
  !!mid &&
  body !== undefined &&
  !erased &&
  !change &&
  at + ttl_s * 1_000 > now &&
  (kind[0] === "." ? kind === ".edit" : kind !== "mls");

/** Returns the items that a device lacks. @param {readonly Item[]} inventory @param {{ mids: Set<string>, files: Set<string> }} stored */
export const missingItems = (inventory, { mids, files }) =>
  inventory.filter(({ mid, file }) => (file ? !files.has(file) : !mids.has(mid)));

/** @param {Answer} answer */
export const isComplete = ({ messages, files, needsSpare }) => messages === 0 && files === 0 && !needsSpare;

/**
 * Returns the stage of the move, and the answer of the device that lacks the least.
 *
 * @param {{ question?: Question, answers: readonly Answer[], origin: string, devices: readonly string[], hasUnsent: boolean }} facts
 *   `answers`: oldest first. `origin`: the present address. `devices`: the user's signed-in devices.
 * @returns {{ stage: Stage, answer?: Answer }}
 */
export function stageOf({ question, answers, origin, devices, hasUnsent }) {
  if (!question) return { stage: "unchecked" };
  const valid = answers.filter(
    (each) => each.question === question.id && each.origin === origin && devices.includes(each.device),
  );
  const lack = (/** @type {Answer} */ each) => each.messages + each.files + (each.needsSpare ? 0.5 : 0);
  const [answer] = [...new Map(valid.map((each) => [each.device, each])).values()].sort((a, b) => lack(a) - lack(b));
  if (!answer) return { stage: "waiting" };
  if (isComplete(answer)) return { stage: hasUnsent ? "unsent" : "complete", answer };
  return { stage: answer.messages || answer.files ? "copying" : "needs-spare", answer };
}
