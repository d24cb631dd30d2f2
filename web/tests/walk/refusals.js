// Temporary refusals of the node. The library retries each one, so no screen shows a node that refuses too often.

/** Most refusals in one run. A node refuses for a moment when it starts or stops, and after a jump of its clock. */
const REFUSALS_MAX = 100;
const KIND = "retried refusal";

/** Counts a frame or an answer, if it is a temporary refusal. */
export function countRefusal(excuses, value) {
  if ((value?.err ?? value)?.retry === true) excuses.grant(KIND);
}

/** Returns a fault if a run had too many refusals. */
export function refusalFaults({ counts: { [KIND]: count = 0 } }) {
  return count > REFUSALS_MAX ? [{ kind: "too many refusals", text: `${count}, of at most ${REFUSALS_MAX}` }] : [];
}
