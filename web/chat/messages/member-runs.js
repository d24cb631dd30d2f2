// Member runs: folds successive joins and leaves into one line. Pure rules.

import { sameDay } from "../ui/dates.js";

/** @import { Message } from "../../client/rookery.js" */
/** Stands for the lines in `run`, at the place of the first one. @typedef {Message & { run?: readonly Message[] }} Line */

/** Fewest lines that fold. */
const RUN_MIN = 3;

/** Folded lines by their last message, so that an unchanged run stays the same object. @type {WeakMap<Message, Line>} */
const folded = new WeakMap();

/**
 * Replaces each run with one line. Removals, changes that concern the user, and lines about readers and keys never fold.
 *
 * @param {readonly Message[]} messages @param {string} me @returns {Line[]}
 */
export function foldRuns(messages, me) {
  /** @type {Line[]} */
  const lines = [];
  for (let from = 0, to = 1; from < messages.length; from = to++) {
    if (mayFold(messages[from], me))
      while (to < messages.length && mayFold(messages[to], me) && follows(messages[to - 1], messages[to])) to++;
    if (to - from >= RUN_MIN) lines.push(lineOf(messages.slice(from, to)));
    else for (let index = from; index < to; index++) lines.push(messages[index]);
  }
  return lines;
}

/** Returns the numbers of different people who have joined and left in a run. @param {readonly Message[]} run */
export function countsOf(run) {
  const joined = run.flatMap(({ change }) => (change?.change === "added" ? change.users : []));
  const left = run.flatMap(({ change }) => (change?.change === "left" ? change.by : []));
  return { joined: new Set(joined).size, left: new Set(left).size };
}

/** @param {Message} message @param {string} me */
const mayFold = ({ change }, me) =>
  change?.change === "added" ? !change.users.includes(me) : change?.change === "left" && change.by !== me;

/** @param {Message} before @param {Message} message */
const follows = (before, message) => !before.gapAfter && sameDay(before.at, message.at);

/** @param {readonly Message[]} run @returns {Line} */
function lineOf(run) {
  const [first, last] = [run[0], run[run.length - 1]];
  const known = folded.get(last);
  if (known?.run?.length === run.length && known.run[0] === first) return known;
  const line = { ...first, gapAfter: last.gapAfter, run };
  folded.set(last, line);
  return line;
}
