// Computes rates and latencies from the counters of consecutive answers.

/** @import { Cluster, ClusterNode, Metrics } from "./cluster.js" */

/** Time for which points are kept, in milliseconds. */
export const HISTORY_MS = 5 * 60_000;

/** Time over which latencies are computed, in milliseconds. With few messages, one second says little. */
const LATENCY_OVER_MS = 10_000;

/** Counters of which rates are shown. */
const COUNTERS = [
  "rookery_messages_accepted_total",
  "rookery_messages_delivered_total",
  "rookery_messages_refused_total",
  "rookery_sockets_opened_total",
];

/**
 * Figures of the whole cluster at one moment. Rates are per second, latencies in seconds.
 *
 * @typedef {{ time: number, accepted?: number, delivered?: number, refused?: number, opened?: number, sockets: number,
 *   p50?: number, p99?: number }} Point
 */

/**
 * Returns the sum of a metric over all of its labels.
 *
 * @param {Metrics | undefined} metrics
 * @param {string} name
 */
export function sum(metrics, name) {
  let sum = 0;
  for (const [series, value] of Object.entries(metrics?.values ?? {})) {
    if (series === name || series.startsWith(`${name}{`)) sum += value;
  }
  return sum;
}

/**
 * Returns the sums of a metric over all nodes, by the value of its label.
 *
 * @param {readonly ClusterNode[]} nodes
 * @param {string} name
 * @returns {Map<string, number>}
 */
export function byLabel(nodes, name) {
  const sums = new Map();
  for (const { metrics } of nodes) {
    for (const [series, value] of Object.entries(metrics?.values ?? {})) {
      if (!series.startsWith(`${name}{`)) continue;
      const label = series.slice(series.indexOf('"') + 1, series.lastIndexOf('"'));
      sums.set(label, (sums.get(label) ?? 0) + value);
    }
  }
  return sums;
}

/**
 * Estimates a quantile from the counts of a histogram, as Prometheus does.
 *
 * @param {Map<number, number>} buckets cumulative counts by upper bound
 * @param {number} quantile from 0 to 1
 * @returns {number | undefined} undefined without any sample
 */
export function quantileOf(buckets, quantile) {
  const sorted = [...buckets].sort(([a], [b]) => a - b);
  const rank = (sorted.at(-1)?.[1] ?? 0) * quantile;
  if (rank === 0) return undefined;
  let [from, below] = [0, 0];
  for (const [bound, count] of sorted) {
    if (count >= rank) {
      return bound === Infinity ? from : from + ((bound - from) * (rank - below)) / (count - below);
    }
    [from, below] = [bound, count];
  }
  return from;
}

/** Rates and latencies of a cluster, and their history. */
export class Figures {
  /** @type {Point[]} */
  points = [];
  /** Accepted messages per second, by node. @type {Map<string, number>} */
  accepted = new Map();
  /** @type {Map<string, { metrics: Metrics, rates: Map<string, number> }>} */
  #nodes = new Map();
  /** New samples of the latency. @type {{ time: number, buckets: Map<number, number> }[]} */
  #latencies = [];

  /**
   * Adds an answer.
   *
   * @param {Cluster} cluster
   * @param {number} now milliseconds
   */
  take(cluster, now) {
    for (const node of cluster.nodes) this.#measure(node, now);
    this.#latencies = this.#latencies.filter(({ time }) => now - time < LATENCY_OVER_MS);
    const latest = new Map();
    for (const { buckets } of this.#latencies) {
      for (const [bound, count] of buckets) latest.set(bound, (latest.get(bound) ?? 0) + count);
    }
    const nodes = [...this.#nodes.values()].filter(({ rates }) => rates.size > 0);
    // The first answer has no rates.
    const rate = (/** @type {string} */ name) =>
      nodes.length === 0 ? undefined : nodes.reduce((all, { rates }) => all + (rates.get(name) ?? 0), 0);
    this.accepted = new Map(
      [...this.#nodes].map(([name, { rates }]) => [name, rates.get("rookery_messages_accepted_total") ?? 0]),
    );
    this.points = this.points.filter(({ time }) => now - time < HISTORY_MS);
    this.points.push({
      time: now,
      accepted: rate("rookery_messages_accepted_total"),
      delivered: rate("rookery_messages_delivered_total"),
      refused: rate("rookery_messages_refused_total"),
      opened: rate("rookery_sockets_opened_total"),
      sockets: cluster.nodes.reduce((all, node) => all + node.sessions, 0),
      p50: quantileOf(latest, 0.5),
      p99: quantileOf(latest, 0.99),
    });
  }

  /**
   * @param {ClusterNode} node
   * @param {number} now
   */
  #measure({ name, metrics }, now) {
    if (!metrics) return this.#nodes.delete(name);
    const before = this.#nodes.get(name);
    // Nodes report once a second, so two answers can contain the same report.
    if (before?.metrics.at === metrics.at) return;
    const rates = new Map();
    this.#nodes.set(name, { metrics, rates });
    if (!before) return;
    const seconds = (metrics.at - before.metrics.at) / 1000;
    if (seconds <= 0) return;
    /** @param {number} value @param {number} earlier */
    const added = (value, earlier) => (value < earlier ? value : value - earlier); // The node was restarted.
    for (const counter of COUNTERS) {
      rates.set(counter, added(sum(metrics, counter), sum(before.metrics, counter)) / seconds);
    }
    const buckets = new Map();
    for (const [series, value] of Object.entries(metrics.values)) {
      const bound = /^rookery_send_seconds_bucket\{le="(.+)"\}$/.exec(series)?.[1];
      if (!bound) continue;
      buckets.set(bound === "+Inf" ? Infinity : Number(bound), added(value, before.metrics.values[series] ?? 0));
    }
    this.#latencies.push({ time: now, buckets });
  }
}
