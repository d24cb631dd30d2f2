// Gap lines: show where a conversation lacks messages. They follow from its summary, and are no stored rows.

import { project } from "../model/projection.js";
import { isAtOrAfter } from "../storage/forks.js";

/** @import { Message } from "../rookery.js" */
/** @import { Context } from "../model/projection.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Summary } from "../model/summary.js" */
/** @import { Log } from "../storage/forks.js" */
/** @import { Timeline } from "./timeline.js" */

export class GapLines {
  /** Lines of the last call, so that an unchanged one stays the same object. @type {Map<string, Message>} */
  #lines = new Map();

  /**
   * Returns the messages of a timeline with a line for each gap in its loaded part.
   *
   * @param {Message[]} messages One for each entry of the timeline. @param {Timeline} timeline
   * @param {Summary} summary @param {Context} context
   * @param {(era: number) => number} cleared Number up to which the user has deleted all messages. @param {Log} log
   */
  addTo(messages, { entries, isAtStart }, { conv, gaps = {} }, context, cleared, log) {
    const old = this.#lines;
    this.#lines = new Map();
    /** @type {Map<number, Message>} */
    const places = new Map();
    for (const [name, ranges] of Object.entries(gaps)) {
      const era = Number(name);
      for (const [, upTo] of ranges) {
        // A new device can have the last message of a gap from the list of conversations.
        const next = entries.findIndex(({ row }) => isAtOrAfter(log, row, era, upTo));
        const place = next < 0 ? entries.length : next;
        const isLoaded = place ? !entries[place - 1].gapAfter : isAtStart;
        if (!isLoaded || upTo <= cleared(era)) continue;
        const key = `gap ${era} ${upTo}`;
        const at = (entries[place - 1] ?? entries[place])?.row.at ?? old.get(key)?.at ?? Date.now();
        const change = { conv, seq: 0, at, by: context.me, change: "gap" };
        const row = /** @type {Row} */ (
          /** @type {unknown} */ ({ ...change, key, from: context.me, kind: "group", change })
        );
        const line = old.get(key)?.at === at ? /** @type {Message} */ (old.get(key)) : project(row, [], context);
        this.#lines.set(key, line);
        places.set(place, line);
      }
    }
    if (!places.size) return messages;
    const all = [...messages];
    for (const [place, line] of [...places].sort(([a], [b]) => b - a)) all.splice(place, 0, line);
    return all;
  }
}
