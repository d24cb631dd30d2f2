// Shows load, storage, push notifications, and the reasons of refusals and closed sockets.

import { el, setRows } from "./element.js";
import { byLabel, sum } from "./rates.js";
import { number, size } from "./format.js";

/** @import { Cluster, ClusterNode } from "./cluster.js" */

/** Meanings of the close codes of the protocol. */
const CLOSED = new Map([
  ["4001", "node was stopping"],
  ["4002", "client was silent"],
  ["4008", "client read too slowly"],
  ["4009", "too many refused messages"],
  ["4010", "no shard leader"],
  ["4101", "token expired"],
  ["4300", "invalid frame"],
  ["4302", "frame too large"],
  ["4303", "authentication failed or logged out"],
  ["4304", "device or account removed"],
  ["4305", "newer socket of the same device"],
  ["4306", "too many devices"],
  ["4307", "too many sockets of one user"],
]);
const REFUSED = new Map([
  ["full", "node full or stopping"],
  ["too_fast", "too many at once"],
  ["strangers", "too many unauthenticated"],
]);
const PUSHED = new Map([
  ["done", "delivered"],
  ["again", "repeated"],
  ["gone", "unknown device"],
  ["given_up", "given up"],
]);

/**
 * Returns the node with the highest share of a limit.
 *
 * @param {readonly ClusterNode[]} nodes
 * @param {(node: ClusterNode) => number} share
 */
function fullest(nodes, share) {
  return nodes.reduce((most, node) => (share(node) > share(most) ? node : most));
}

/**
 * @param {HTMLElement} element
 * @param {Cluster} cluster
 * @param {number | undefined} opened new sockets per second
 */
export function showLoad(element, { nodes }, opened) {
  const known = nodes.filter(({ metrics }) => metrics);
  if (known.length === 0) return;
  const all = (/** @type {string} */ name) => known.reduce((all, { metrics }) => all + sum(metrics, name), 0);
  const memory = (/** @type {ClusterNode} */ { metrics }) =>
    sum(metrics, "rookery_state_bytes") / Math.max(1, sum(metrics, "rookery_memory_budget_bytes"));
  const disk = (/** @type {ClusterNode} */ { metrics }) =>
    1 - sum(metrics, "rookery_disk_free_bytes") / Math.max(1, sum(metrics, "rookery_disk_size_bytes"));
  const [crowded, full] = [fullest(known, memory), fullest(known, disk)];
  const of = (/** @type {ClusterNode} */ node) => (known.length > 1 ? `, node ${node.name}` : "");
  setRows(element, [
    ["New sockets", opened === undefined ? "–" : `${number(opened)}/s`],
    ["Unanswered messages", number(all("rookery_sends_in_flight"))],
    ["Refused for lack of capacity", number(all("rookery_sends_turned_away_total"))],
    ["Waiting for capacity", number(all("rookery_sends_without_place"))],
    ["Mailboxes on a node, up to", number(Math.max(...known.map(({ metrics }) => sum(metrics, "rookery_mailboxes"))))],
    [
      "Mailbox memory",
      `${size(sum(crowded.metrics, "rookery_state_bytes"))} of ${size(
        sum(crowded.metrics, "rookery_memory_budget_bytes"),
      )}${of(crowded)}`,
      memory(crowded),
    ],
    ["Least free disk space", `${size(sum(full.metrics, "rookery_disk_free_bytes"))}${of(full)}`, disk(full)],
    ["Waiting push notifications", number(all("rookery_push_waiting"))],
  ]);
}

/**
 * @param {HTMLElement} element
 * @param {Cluster} cluster
 */
export function showRefusals(element, { nodes }) {
  /** @type {[title: string, metric: string, meanings?: Map<string, string>][]} */
  const groups = [
    ["Refused messages", "rookery_messages_refused_total"],
    ["Refused sockets", "rookery_sockets_refused_total", REFUSED],
    ["Sockets closed by a node", "rookery_sockets_closed_total", CLOSED],
    ["Push notifications", "rookery_push_total", PUSHED],
  ];
  groups.forEach(([title, metric, meanings], index) => {
    const group =
      element.children[index] ??
      element.appendChild(
        el("div", { class: "panel" }, el("h3", { text: title }), el("dl"), el("p", { class: "quiet" })),
      );
    const counts = [...byLabel(nodes, metric)].filter(([, count]) => count > 0).sort(([, a], [, b]) => b - a);
    setRows(
      group.children[1],
      counts.map(([label, count]) => {
        const meaning = meanings?.get(label) ?? label.replaceAll("_", " ");
        return [/^\d+$/.test(label) ? `${meaning} (${label})` : meaning, number(count)];
      }),
    );
    const none = counts.length > 0 ? "" : "None.";
    if (group.children[2].textContent !== none) group.children[2].textContent = none;
  });
}
