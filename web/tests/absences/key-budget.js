// Key budget: compares the key generations of a group with the events that justify one.
//
// Each generation takes a key package of every device in the group. Each of these events justifies one:
// - The newest generation is a week old.
// - A member joins or leaves, a member's device chain changes, mailboxes are renewed, or a browser profile is restored.
//   Several of these in visits without a message count as one.
// - A device asks for messages after its approval, recovery or restore, or after its key packages have ended. The
//   number of answering authors does not matter.
//
// A question, a failed answer, a block or a privacy setting justifies none. A device that could not know the newest
// generation can begin one with a lower number, which the others do not use. That counts as an excuse.

import { DAY, HOUR } from "./ageing-node.js";

/** Age from which a generation is replaced. The node's clock lags behind that of the devices. */
const RENEWED_AFTER = 7 * DAY - HOUR;
/** Time in which two devices can begin a generation without knowing of each other, in milliseconds. */
const SIMULTANEOUS = 5_000;

/** Returns the number of the generation, if a message is an invitation. Its second part has the id of the MLS group in clear text. */
export function generationIn(body) {
  const [, message = ""] = body.split(" ");
  const [, number] = /\/(\d+)\/[\da-f]{16}/.exec(Buffer.from(message, "base64").toString("latin1")) ?? [];
  return number && Number(number);
}

export class KeyBudget {
  /** Generation with the highest number: `number`, `at`, and the `keys` of its devices. */
  #newest = { number: 0, at: -Infinity, keys: new Map() };
  /** Changes of members, devices or the log that no generation has followed yet. */
  #changes = 0;
  /** Whether the newest generation has begun after the last change. */
  #isCurrent = false;
  /** Users whose recovery may still cost a generation. */
  #recoveries = new Set();
  #seen = new Set();
  #family;
  #conv;

  constructor(family, conv) {
    this.#family = family;
    this.#conv = conv;
  }

  changed() {
    this.#changes++;
    this.#isCurrent = false;
  }

  /** A device of a user lacks the keys of earlier messages. */
  recovered(user) {
    this.#recoveries.add(user);
  }

  /** All changes up to the end of a visit share the next generation. */
  endVisit() {
    this.#changes = this.#isCurrent ? 0 : Math.min(this.#changes, 1);
  }

  /** The node has accepted the invitation `cid`. Returns whether the budget covers its generation. */
  begun(device, cid, number) {
    if (this.#seen.has(cid)) return true;
    this.#seen.add(cid);
    if (number <= this.#newest.number) return this.#isUnaware(device);
    const { model, clock, devices } = this.#family;
    const readers = devices.filter((each) => model.membersOf(this.#conv).has(each.user) && model.isReachable(each));
    const isOld = clock.now() > this.#newest.at + RENEWED_AFTER;
    this.#newest = { number, at: clock.now(), keys: new Map(readers.map((each) => [each, model.keyOf(each)])) };
    this.#isCurrent = true;
    if (!this.#changes) return isOld || this.#recoveries.delete([...this.#recoveries][0]);
    this.#changes--;
    return true;
  }

  /** Whether a device that has not followed the newest generation could not know it. */
  #isUnaware(device) {
    const { model, clock, excuses } = this.#family;
    const { at, keys } = this.#newest;
    if (clock.now() < at + SIMULTANEOUS) return excuses.grant("simultaneous generation");
    const hasGot = keys.has(device) && keys.get(device) === model.keyOf(device) && !model.hasMissed(device, at);
    return (
      (!hasGot || model.mayLackKeys({ at, device }, device)) &&
      excuses.grant("generation of a device without the newest")
    );
  }
}
