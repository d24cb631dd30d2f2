// Shows a card for each node.

import { el, setRows, setText } from "./element.js";
import { sum } from "./rates.js";
import { duration, latency, number, size } from "./format.js";
import { age } from "./health.js";

/** @import { Cluster, ClusterNode } from "./cluster.js" */

const STATES = { up: "up", draining: "stopping", down: "down" };

/**
 * Returns the rows of a card.
 *
 * @param {Cluster} cluster
 * @param {ClusterNode} node
 * @param {number} accepted messages per second
 * @returns {[string, string, number?][]}
 */
function rows(cluster, { metrics, leads, sessions }, accepted) {
  if (!metrics) return [];
  const memory = sum(metrics, "process_resident_memory_bytes");
  const [free, disk] = [sum(metrics, "rookery_disk_free_bytes"), sum(metrics, "rookery_disk_size_bytes")];
  return [
    ["Leads", `${leads} of ${cluster.shards.length} shards`],
    ["Sockets", number(sessions)],
    ["Messages", `${number(accepted)}/s`],
    ["Disk write, 99 %", latency(sum(metrics, "rookery_journal_write_p99_seconds"))],
    ["Memory", memory > 0 ? size(memory) : "–"],
    ["Disk", disk > 0 ? `${size(free)} free` : "–", disk > 0 ? 1 - free / disk : undefined],
  ];
}

/**
 * @param {HTMLElement} list
 * @param {Cluster} cluster
 * @param {Map<string, number>} accepted messages per second, by node
 * @param {number} now milliseconds
 */
export function showNodes(list, cluster, accepted, now) {
  while (list.children.length < cluster.nodes.length) {
    list.append(
      el("li", { class: "panel" }, el("h3"), el("p", { class: "state" }), el("dl"), el("p", { class: "quiet" })),
    );
  }
  while (list.children.length > cluster.nodes.length) list.lastChild?.remove();
  cluster.nodes.forEach((node, index) => {
    const card = /** @type {HTMLElement} */ (list.children[index]);
    const [name, state, figures, program] = card.children;
    const unfit = node.state === "up" ? node.unfit : undefined;
    card.dataset.state = unfit ? "unfit" : node.state;
    card.dataset.node = String(index % 8);
    setText(name, node.name);
    const since = node.state === "down" ? ` ${age(cluster, node.down_since, now)}` : "";
    const verdict = unfit && (unfit.recovering ? "on probation" : `unfit: ${unfit.text}`);
    setText(state, verdict ?? (node.cut_off ? "cut off" : STATES[node.state]) + since);
    setRows(figures, rows(cluster, node, accepted.get(node.name) ?? 0));
    const started = sum(node.metrics, "process_start_time_seconds") * 1000;
    const running = node.metrics && started > 0 ? `, running for ${duration(node.metrics.at - started)}` : "";
    const process = node.pid === null ? "" : `, process ${node.pid}`;
    setText(program, node.version ? `version ${node.version}${process}${running}` : "not seen since this node started");
  });
}
