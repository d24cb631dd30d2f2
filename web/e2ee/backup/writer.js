// Writer: uploads the files for the next head. A line leaves the backup only if it is erased, deleted or replaced by a newer one.

import { storedLength } from "../../client/encryption-port.js";
import { SealError } from "../error.js";
import { SEGMENT_LENGTH, countToMerge, fileKey, isIndexDue, listOf, smallSegments } from "./layout.js";
import { entryOf, parseLines } from "./lines.js";

/** @import { Conv } from "../../client/rookery.js" */
/** @import { Coverage } from "../../client/encryption-port.js" */
/** @import { Attachment, Index, Part, Root } from "./layout.js" */
/** @import { Line } from "./lines.js" */
/** @import { Workspace } from "./sync.js" */

/** Number of new segments after which a head is written, so that a closed page loses little work. */
const SEGMENTS_PER_HEAD = 16;
/** Time for which devices try to read a damaged segment, in milliseconds. */
const DAMAGED_FOR = 30 * 86_400_000;

export class Writer {
  /** Whether the device has more lines than this head takes. */
  hasMore = false;
  /** Number of attachments beyond the limit. */
  filesLeftOut = 0;
  #workspace;
  #root;
  #index;
  #recent;
  #older;
  /** Lines for the next segment. */
  #buffer = "";

  /** @param {Workspace} workspace @param {Root} root @param {Index} index */
  constructor(workspace, root, index) {
    this.#workspace = workspace;
    this.#root = root;
    this.#index = index;
    this.#recent = root.recent;
    this.#older = index.segments;
    this.damaged = index.damaged ?? [];
  }

  get segments() {
    return [...this.#recent, ...this.#older];
  }

  /** Lists segments as damaged, so that each device writes their lines again. @param {readonly Part[]} parts @param {number} now */
  setAside(parts, now) {
    this.#recent = this.#recent.filter((part) => !parts.includes(part));
    this.#older = this.#older.filter((part) => !parts.includes(part));
    const earlier = this.damaged.filter(({ at }) => at > now - DAMAGED_FOR);
    this.damaged = [...[...new Set(parts)].map((part) => ({ ...part, at: now })), ...earlier];
  }

  /**
   * Uploads the lines that the backup lacks. Returns whether a later run must write the coverage.
   *
   * @param {Iterable<Conv>} [convs] Default: all. @param {Coverage} [coverage] Of this device, when these were all changed ones.
   * @param {boolean} [isCoverageDue] Result of the last run. A device with an open hole has no coverage to write.
   */
  async addUnsaved(convs, coverage, isCoverageDue = false) {
    const { records, rows } = this.#workspace;
    const added = await this.#append(await records.unsaved());
    for await (const lines of rows.unsaved(convs)) {
      added.push(...(await this.#append(lines)));
      this.hasMore = added.length >= SEGMENTS_PER_HEAD;
      if (this.hasMore) break;
    }
    // Without lines after it, the last coverage is as good as this one.
    const isOutdated = isCoverageDue || !!(added.length || this.#buffer);
    const isWritten = isOutdated && coverage && !this.hasMore;
    if (isWritten) added.push(...(await this.#append([await records.ofCoverage(coverage)])));
    const { length } = this.#buffer;
    const count = length && countToMerge(length, this.#recent.map(this.#lengthOf));
    this.#recent = [...added, ...(await this.#rewrite(this.#recent.slice(0, count))), ...this.#recent.slice(count)];
    return isOutdated && !isWritten;
  }

  /** Removes erased and deleted messages, and merges small segments. */
  async compact() {
    const { inventory } = this.#workspace;
    this.#recent = await this.#purge(this.#recent);
    this.#older = await this.#purge(this.#older);
    if (!isIndexDue(this.#recent.map(this.#lengthOf))) return;
    const small = smallSegments(this.segments, this.#lengthOf);
    const all = [...this.segments.filter((part) => !small.includes(part)), ...(await this.#rewrite(small))];
    this.#older = all.sort((a, b) => inventory.summaryOf(b).at - inventory.summaryOf(a).at);
    this.#recent = [];
  }

  #lengthOf = (/** @type {Part} */ part) => this.#workspace.inventory.summaryOf(part).length;

  /** @param {readonly Part[]} parts */
  async #purge(parts) {
    const { inventory, rows } = this.#workspace;
    const { deletions } = rows;
    const result = [];
    for (const part of parts) {
      const isDue = inventory.some(part, (entry) => inventory.isObsolete(entry, deletions));
      result.push(...(isDue ? await this.#rewrite([part]) : [part]));
    }
    return result;
  }

  /** Uploads the buffer together with the valid lines of some segments. @param {readonly Part[]} parts */
  async #rewrite(parts) {
    const result = [];
    for (const part of parts) {
      const text = await this.#workspace.files.load(part);
      if (text === undefined) throw new SealError("backup_damaged", "a segment of the backup is damaged");
      result.push(...(await this.#append(parseLines(text).filter((line) => this.#isValid(line)))));
    }
    if (this.#buffer.length) result.push(await this.#flush());
    return result;
  }

  /** Whether a line stays. One of an unknown kind does. @param {Line} line */
  #isValid(line) {
    const { inventory, rows } = this.#workspace;
    const entry = entryOf(line, rows.log);
    if (entry?.isRecord) return entry.at === inventory.entries.get(entry.key)?.at;
    return !entry || !inventory.isObsolete(entry, rows.deletions);
  }

  /** Adds lines to the buffer. Returns the segments that they have filled. @param {readonly Line[]} lines */
  async #append(lines) {
    const filled = [];
    for (const line of lines) {
      this.#buffer += `${JSON.stringify(line)}\n`;
      if (this.#buffer.length >= SEGMENT_LENGTH) filled.push(await this.#flush());
    }
    return filled;
  }

  async #flush() {
    const { files, inventory, rows } = this.#workspace;
    const text = this.#buffer;
    this.#buffer = "";
    const part = await files.store(text);
    await inventory.add(part.id, text, rows.log, true);
    return part;
  }

  /**
   * Uploads the changed lists and the index. Returns the next root.
   *
   * @param {{ bytes_max: number, files_max: number }} limits @param {boolean} isRepair Whether the nodes may have lost a list.
   * @returns {Promise<Root>}
   */
  async finish(limits, isRepair) {
    const { files } = this.#workspace;
    const listed = await this.#listAttachments(limits, isRepair);
    const recent = listed.slice(0, this.#recent.length);
    const segments = listed.slice(recent.length);
    const old = [this.#index.segments, this.#index.damaged ?? []];
    const isSame = !isRepair && JSON.stringify([segments, this.damaged]) === JSON.stringify(old);
    // A list must not be empty, so a backup without lines has an index.
    if (isSame && (recent.length || this.#root.index)) return { ...this.#root, recent };
    const content = { ...this.#index, segments, damaged: this.damaged };
    const doubtful = this.damaged.map(({ id, size }) => ({ id, bytes: storedLength(size) }));
    const index = await this.#withList(await files.store(JSON.stringify(content)), listOf(segments, doubtful));
    return { ...this.#root, index, recent };
  }

  /** Returns all segments, each with the list of its selected attachments. @param {Parameters<Writer["finish"]>} given */
  async #listAttachments(...[limits, isRepair]) {
    const { fileCheck, files, inventory, rows } = this.#workspace;
    const { segments } = this;
    /** A forwarded file is listed once, with its newest message. @type {Map<string, Attachment>} */
    const all = new Map();
    const bySegment = segments.map((part) =>
      inventory.summaryOf(part).entries.flatMap(({ file, conv, at, from }) => {
        // A stranger must not push the user's photos out.
        if (!file || !conv || rows.isRequest(conv)) return [];
        const attachment = { ...file, at, from: from ?? conv };
        const key = fileKey(file);
        if (at > (all.get(key)?.at ?? 0)) all.set(key, attachment);
        return attachment;
      }),
    );
    const selected = await fileCheck.select(bySegment.flat(), [...segments, ...this.damaged], limits, files);
    const listed = new Set([...selected].map((file) => all.get(fileKey(file))));
    this.filesLeftOut = all.size - selected.size;
    const result = [];
    for (const [i, part] of segments.entries()) {
      const attachments = bySegment[i].filter((file) => listed.has(file));
      const list = listOf([], attachments);
      result.push(!isRepair && list.kept === (part.kept ?? 0) ? part : await this.#withList(part, list));
    }
    return result;
  }

  /** @param {Part} part @param {ReturnType<typeof listOf>} list @returns {Promise<Part>} */
  async #withList(part, { text, kept }) {
    return { ...part, list: text ? await this.#workspace.files.storeList(text) : undefined, kept: kept || undefined };
  }
}
