// Finds the changes between consecutive answers, and lists them.

import { el } from "./element.js";
import { clock, list, plural } from "./format.js";

/** @import { Cluster, ClusterNode } from "./cluster.js" */

/** Maximum number of listed events. */
const SHOWN_MAX = 200;

/**
 * @param {ClusterNode} before
 * @param {ClusterNode} node
 * @returns {string | undefined}
 */
function nodeChange(before, node) {
  if (before.state !== node.state) {
    if (node.state === "down") return `Node ${node.name} is down.`;
    if (node.state === "draining") return `Node ${node.name} is stopping.`;
    return `Node ${node.name} is up.`;
  }
  return before.pid !== null && node.pid !== before.pid ? `Node ${node.name} was restarted.` : undefined;
}

/**
 * Describes the changes between two answers.
 *
 * @param {Cluster} before
 * @param {Cluster} cluster
 * @returns {string[]}
 */
export function changes(before, cluster) {
  const events = cluster.nodes.map((node) => {
    const earlier = before.nodes.find(({ name }) => name === node.name);
    return earlier && nodeChange(earlier, node);
  });
  /** @type {Map<string, number>} */
  const moved = new Map();
  let lost = 0;
  cluster.shards.forEach((shard, index) => {
    const leader = before.shards[index]?.leader;
    if (leader === shard.leader) return;
    if (shard.leader) moved.set(shard.leader, (moved.get(shard.leader) ?? 0) + 1);
    else lost++;
  });
  if (lost > 0) events.push(`${plural(lost, "shard")} lost the leader.`);
  if (moved.size > 0) {
    events.push(`New leaders: ${list([...moved].map(([node, count]) => `${node} for ${plural(count, "shard")}`))}.`);
  }
  const texts = (/** @type {Cluster} */ { missing = [] }) =>
    missing.filter(({ part }) => part === "settings").map(({ text }) => text);
  events.push(...texts(cluster).filter((text) => !texts(before).includes(text)));
  const wasIncomplete = (before.missing ?? []).some(({ part }) => part !== "leaders");
  if (wasIncomplete && (cluster.missing ?? []).length === 0) events.push("The cluster is complete again.");
  if (before.level && cluster.level && cluster.level.current > before.level.current) {
    events.push(`The stored data has risen to level ${cluster.level.current}.`);
  }
  return events.filter((event) => event !== undefined);
}

/**
 * Adds events at the top of a list.
 *
 * @param {HTMLElement} element
 * @param {readonly string[]} events
 * @param {number} now milliseconds
 */
export function addEvents(element, events, now) {
  for (const text of events) {
    element.prepend(
      el("li", {}, el("time", { datetime: new Date(now).toISOString(), text: clock(now) }), " ", el("span", { text })),
    );
  }
  while (element.children.length > SHOWN_MAX) element.lastChild?.remove();
}
