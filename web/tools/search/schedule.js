// Schedule of a search: which judge has the next turn, and what the turns have found. Pure rules, without a clock.

import { SEEDS_OF_A_TURN } from "./judges.js";

/** @import { Judge, Turn } from "./judges.js" */
/** End of a turn. `cut`: the time of the search was up. @typedef {"passed" | "failed" | "cut"} End */
/** @typedef {{ judge: Judge, turns: number, seconds: number, seeds: number, repeats: string[], cutLog?: string, excuses: Map<string, number> }} Tally */

/** Shortest and longest time of a turn, in seconds. Between these, each judge gets about two turns. */
const [TURN_MIN, TURN_MAX] = [5, 600];

export class Schedule {
  /** @type {Tally[]} */
  #tallies;
  #turnSeconds;
  #nextSeed;

  /** @param {Judge[]} judges @param {number} seconds Time of the whole search. @param {number} from First seed. */
  constructor(judges, seconds, from) {
    this.#tallies = judges.map((judge) => ({ judge, turns: 0, seconds: 0, seeds: 0, repeats: [], excuses: new Map() }));
    this.#turnSeconds = Math.min(Math.max(seconds / judges.length / 2, TURN_MIN), TURN_MAX);
    this.#nextSeed = from;
  }

  /** Whether a judge has found a failure, or has had turns without finishing a seed. */
  get hasFailed() {
    return this.#tallies.some(({ repeats, turns, seeds }) => repeats.length || (turns && !seeds));
  }

  /**
   * Returns the turn of the judge that has had the least time, among those that can still finish one.
   *
   * @param {number} secondsLeft @returns {(Omit<Turn, "folder"> & { judge: Judge }) | undefined}
   */
  next(secondsLeft) {
    const fitting = this.#tallies.filter(({ judge }) => judge.overrun + TURN_MIN <= secondsLeft);
    const [tally] = fitting.toSorted((a, b) => a.seconds - b.seconds);
    if (!tally) return undefined;
    const from = this.#nextSeed;
    this.#nextSeed += SEEDS_OF_A_TURN;
    const seconds = Math.floor(Math.min(this.#turnSeconds, secondsLeft - tally.judge.overrun));
    return { judge: tally.judge, from, number: tally.turns++, seconds };
  }

  /**
   * Adds the result of a turn. Returns the commands that repeat its failures.
   *
   * @param {Judge} judge @param {Turn} turn @param {{ end: End, output: string, seconds: number }} result
   */
  record(judge, turn, { end, output, seconds }) {
    const tally = /** @type {Tally} */ (this.#tallies.find((each) => each.judge === judge));
    const repeats = [...output.matchAll(/^repeat it with: (.*)/gm)].map(([, command]) => command);
    const hasFailed = end === "failed" || judge.failure?.test(output);
    if (end === "cut") tally.cutLog = `${turn.folder}/log`;
    if (hasFailed && !repeats.length) repeats.push(judge.repeat?.(turn, output) || judge.command(turn));
    tally.seconds += seconds;
    tally.seeds += judge.count(output);
    tally.repeats.push(...repeats);
    for (const [kind, count] of excusesIn(output)) tally.excuses.set(kind, (tally.excuses.get(kind) ?? 0) + count);
    return repeats;
  }

  /** Returns the counts of each judge, and then the command for each failure. */
  summary() {
    const rows = this.#tallies.map(({ judge, turns, seconds, seeds, repeats, excuses }) => {
      const excused = [...excuses].map(([kind, count]) => `${kind} ${count}`).join(", ") || "nothing";
      const counts = `${seeds} seeds in ${Math.round(seconds)} s, ${repeats.length} failed; excused: ${excused}`;
      return `${judge.name.padEnd(11)} ${turns ? counts : "no turn: give the search more minutes"}`;
    });
    const failures = this.#tallies.flatMap(({ judge, repeats }) => repeats.map((it) => `FAILED ${judge.name}: ${it}`));
    const cut = this.#tallies.flatMap(({ cutLog }) => (cutLog ? `the last turn was cut off: see ${cutLog}` : []));
    return [...rows, ...cut, ...failures].join("\n");
  }
}

/** Reads the last line such as `excused: late receipt 3, restore 1`. @param {string} output @returns {[string, number][]} */
function excusesIn(output) {
  const line = output.match(/^excused: .*/gm)?.at(-1) ?? "";
  return [...line.replace("excused: ", "").matchAll(/([^,]+?) (\d+)(?:, |$)/g)].map(([, kind, n]) => [kind, Number(n)]);
}
