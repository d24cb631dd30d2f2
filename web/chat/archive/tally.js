// Tally of an export: its messages, people and files, and a count of everything that is left out or uncertain.

/** @import { Archive, ArchivedMessage, Source, WarningKind } from "./archive.js" */

/** Most examples for each kind of warning. */
const EXAMPLES_MAX = 20;
/** Longest example, in characters. */
const EXAMPLE_LENGTH = 200;

export class Tally {
  /** @type {ArchivedMessage[]} */
  messages = [];
  notes = 0;
  missing = 0;
  /** @type {Map<string, Source>} */
  #files = new Map();
  /** @type {Map<string, { id: string, name: string, count: number }>} */
  #people = new Map();
  /** @type {Archive["warnings"]} */
  #warnings = {};

  /** @param {ArchivedMessage} message @param {string} name Name of its author. @param {Source} [source] Its file. */
  add(message, name, source) {
    this.messages.push(message);
    const count = (this.#people.get(message.from)?.count ?? 0) + 1;
    this.#people.set(message.from, { id: message.from, name, count });
    if (source && message.file) this.#files.set(message.file, source);
  }

  /** @param {WarningKind} kind @param {string} example */
  warn(kind, example) {
    addWarning(this.#warnings, kind, example);
  }

  /**
   * Returns `undefined` if there is no message.
   *
   * @param {Pick<Archive, "source" | "id" | "title" | "dates" | "chats">} about
   * @returns {Archive | undefined}
   */
  archive(about) {
    const { messages, notes, missing } = this;
    if (!messages.length) return undefined;
    const people = [...this.#people.values()].sort((a, b) => b.count - a.count);
    return { ...about, people, messages, files: this.#files, notes, missing, warnings: this.#warnings };
  }
}

/** @param {Archive["warnings"]} warnings @param {WarningKind} kind @param {string} example */
export function addWarning(warnings, kind, example) {
  const warning = (warnings[kind] ??= { count: 0, examples: [] });
  if (warning.count++ < EXAMPLES_MAX) warning.examples.push(example.slice(0, EXAMPLE_LENGTH));
}
