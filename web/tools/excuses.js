// Excuses: how often a judge has tolerated a difference, by its cause.

export class Excuses {
  /** @type {Record<string, number>} */
  counts = {};

  /** Counts one excuse. Returns true, for the end of a condition. @param {string} kind Words without a comma. */
  grant(kind) {
    this.add({ [kind]: 1 });
    return true;
  }

  /** @param {Record<string, number>} [counts] */
  add(counts = {}) {
    for (const [kind, count] of Object.entries(counts)) this.counts[kind] = (this.counts[kind] ?? 0) + count;
  }

  /** Returns the line that `.ci/search` reads. */
  toString() {
    const parts = Object.entries(this.counts).map(([kind, count]) => `${kind} ${count}`);
    return `excused: ${parts.sort().join(", ") || "nothing"}`;
  }
}
