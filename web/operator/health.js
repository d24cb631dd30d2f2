// Shows in one sentence whether the cluster is complete, or which part is missing, since when, and the remedy.

import { el } from "./element.js";
import { clock, duration, list, plural } from "./format.js";

/** @import { Cluster, Missing } from "./cluster.js" */

/** Time after which an election counts as failed, in milliseconds. */
const ELECTION_MS = 5_000;

/** @param {string} text */
const sentence = (text) => `${text.charAt(0).toUpperCase()}${text.slice(1)}${/[.?!]$/.test(text) ? "" : "."}`;

/**
 * Returns the nodes of a text in which backticks enclose commands and settings.
 *
 * @param {string} text
 */
const withCode = (text) => text.split(/`([^`]+)`/).map((part, index) => (index % 2 ? el("code", {}, part) : part));

/**
 * Returns a sentence about the tolerated failures of a complete cluster.
 *
 * @param {Cluster} cluster
 */
function tolerance({ nodes, shards, files }) {
  const copies = Math.min(...shards.map(({ replicas }) => replicas.length));
  const spare = Math.floor((copies - 1) / 2);
  const storage = copies > 1 ? `Each message is stored on ${copies} nodes.` : "Each message is stored on one node.";
  if (spare === 0) return `${storage} No node may fail.`;
  if (files?.copies === 1 && files.stored)
    return `${storage} Each photo and file is on one node, and is lost with its disk.`;
  return `${storage} ${spare === 1 ? "One node" : `${spare} nodes`} of ${nodes.length} may fail at any time.`;
}

/**
 * Returns sentences about the dangers that do not make the cluster incomplete, and about the backup.
 *
 * @param {Cluster} cluster
 */
function notes({ warnings = [], hints = [], backup, time }) {
  const all = [...warnings, ...hints].map(({ text, action }) => `${sentence(text)} ${sentence(action ?? "")}`);
  if (!backup) return all;
  // Whole hours keep screen readers from reading the text again and again.
  const hours = Math.floor((time - (backup.last ?? time)) / 3_600_000);
  const age = hours > 0 ? `${plural(hours, "hour")} old` : "less than an hour old";
  const failure = backup.failure ? ` A backup on node ${backup.failure.node} failed: ${backup.failure.error}` : "";
  return [
    ...all,
    (backup.last ? `The last backup is ${age}.` : "Make the first backup with `rookery backup`.") + failure,
  ];
}

/**
 * Returns the danger to a complete cluster for the headline, if there is one.
 *
 * @param {Cluster} cluster
 */
function danger({ warnings = [], backup }) {
  if (backup && !backup.last) return "has no backup yet";
  if (backup?.failure) return "a backup has failed";
  return warnings.length > 0 ? "needs attention" : undefined;
}

/**
 * Returns the age of a trouble. Both times are from the clock of the node, which may differ from the clock here.
 *
 * @param {Cluster} cluster
 * @param {number | undefined} since
 * @param {number} now
 */
export function age(cluster, since, now) {
  if (since === undefined) return "";
  const ms = cluster.time - since;
  return `since ${clock(now - ms)} (${duration(ms)})`;
}

/**
 * Describes an election, which normally takes less than a second. Shards without a leader are a trouble only if they
 * lack a majority of their replicas, or stay without a leader.
 *
 * @param {Cluster} cluster
 */
function election({ nodes, shards, missing = [], time }) {
  const lost = shards.filter(({ leader }) => !leader);
  const since = missing.find(({ part }) => part === "leaders")?.since ?? time;
  const up = new Set(nodes.filter(({ state }) => state !== "down").map(({ name }) => name));
  const canElect = lost.every(
    ({ replicas }) => replicas.filter(({ node }) => up.has(node)).length * 2 > replicas.length,
  );
  if (lost.length === 0 || !canElect || time - since > ELECTION_MS) return undefined;
  const verb = lost.length === 1 ? "elects" : "elect";
  return `${plural(lost.length, "shard")} ${verb} a new leader. Their users can continue in a moment.`;
}

/** Summary of the cluster. Its text changes only with the state, so that screen readers read each state once. */
export class Health {
  #shown = "";
  /** @type {[Missing, HTMLElement][]} */
  #ages = [];

  /** @param {HTMLElement} element */
  constructor(element) {
    this.element = element;
  }

  /**
   * @param {Cluster} cluster
   * @param {number} now milliseconds
   */
  show(cluster, now) {
    const electing = election(cluster);
    const missing = (cluster.missing ?? []).filter(({ part }) => !(electing && part === "leaders"));
    const risk = danger(cluster);
    const headline = risk ? `The cluster is complete, but ${risk}.` : "The cluster is complete.";
    const state = JSON.stringify([electing, missing.map(({ text }) => text), notes(cluster)]);
    if (state !== this.#shown) {
      this.#shown = state;
      this.#ages = [];
      this.element.replaceChildren(
        ...(missing.length > 0
          ? this.#incomplete(cluster, missing)
          : [el("h1", { text: headline }), el("p", { text: electing ?? tolerance(cluster) })]),
        ...notes(cluster).map((text) => el("p", {}, ...withCode(text))),
      );
    }
    this.element.className = missing[0]?.part === "leaders" ? "bad" : missing.length > 0 || risk ? "warning" : "good";
    for (const [part, element] of this.#ages) {
      const since = missing.find(({ text }) => text === part.text)?.since;
      const text = sentence(age(cluster, since, now));
      if (since !== undefined && element.textContent !== text) element.textContent = text;
    }
  }

  /**
   * @param {Cluster} cluster
   * @param {Missing[]} missing
   */
  #incomplete(cluster, missing) {
    const parts = missing.map((part, index) => {
      // The age changes every second. Screen readers must not read it each time.
      const since = el("span", { class: "since", "aria-live": "off" });
      this.#ages.push([part, since]);
      return el(
        "div",
        { class: "missing" },
        el(index === 0 ? "h1" : "h2", {}, ...withCode(sentence(part.text))),
        el("p", {}, since, " ", ...(part.action ? [el("strong", {}, ...withCode(sentence(part.action)))] : [])),
      );
    });
    const lost = cluster.shards.filter(({ leader }) => !leader).length;
    const effect =
      lost === 0
        ? "All users can send and receive messages."
        : (election(cluster) ??
          (lost === cluster.shards.length
            ? "No user can send or receive messages."
            : `The users of ${plural(lost, "shard")} cannot send or receive messages.`));
    return [...parts, el("p", { class: "effect", text: effect })];
  }

  /**
   * Reports that the node does not answer, and links to the pages of the others.
   *
   * @param {string} reason
   * @param {Cluster | undefined} last
   * @param {number} since milliseconds
   */
  lost(reason, last, since) {
    const others = (last?.nodes ?? []).filter(
      ({ state, admin_url }) => state !== "down" && new URL(admin_url).origin !== location.origin,
    );
    const state = JSON.stringify([reason, since]);
    if (state === this.#shown) return;
    this.#shown = state;
    this.#ages = [];
    this.element.className = "bad";
    const links = others.flatMap(({ name, admin_url }, index) => [
      index > 0 ? ", " : "",
      el("a", { href: admin_url, text: `node ${name}` }),
    ]);
    this.element.replaceChildren(
      el("h1", { text: sentence(reason) }),
      el("p", { text: `Since ${clock(since)}.${last ? " The figures below are from that time." : ""}` }),
      ...(links.length > 0 ? [el("p", {}, "Open the page of another node: ", ...links, ".")] : []),
    );
  }
}

/**
 * Describes the level of the stored data, and the nodes that delay the next one.
 *
 * @param {Cluster} cluster
 */
export function level({ level, next_level: waiting }) {
  if (!level) return "";
  const waits = level.waits_for ?? [];
  const next = !level.next
    ? ""
    : waits.length > 0
      ? ` Level ${level.next} waits for ${list(waits)}.`
      : waiting?.is_held
        ? ` Level ${level.next} follows a week after the upgrade, or with rookery upgrade --finish.`
        : ` Level ${level.next} follows ten minutes after the last restart of a node.`;
  const features = waiting?.features.length ? ` Not available until then: ${waiting.features.join(", ")}.` : "";
  return `Level of the stored data: ${level.current}.${next}${features}`;
}

/** @param {Cluster} cluster */
export function title(cluster) {
  const missing = cluster.missing ?? [];
  if (missing.length === 0) return `${cluster.cluster}: complete`;
  const down = cluster.nodes.filter(({ state }) => state === "down").map(({ name }) => name);
  return `⚠ ${cluster.cluster}: ${down.length > 0 ? `${list(down)} down` : "incomplete"}`;
}
