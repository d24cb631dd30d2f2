// Tests of the rates, quantiles and events that the operator's page computes.

import assert from "node:assert/strict";
import { test } from "node:test";

import { changes } from "../events.js";
import { Figures, quantileOf } from "../rates.js";
import { query } from "../search.js";

/**
 * Cluster of one node that has accepted this number of messages, each within 10 to 20 ms.
 *
 * @param {number} at milliseconds
 * @param {number} accepted
 * @returns {import("../cluster.js").Cluster}
 */
function cluster(at, accepted) {
  const values = {
    rookery_messages_accepted_total: accepted,
    'rookery_messages_refused_total{code="blocked"}': 1,
    'rookery_send_seconds_bucket{le="0.01"}': 0,
    'rookery_send_seconds_bucket{le="0.02"}': accepted,
    'rookery_send_seconds_bucket{le="+Inf"}': accepted,
  };
  const node = { name: "a", url: "", admin_url: "", pid: 1, version: "1", leads: 1, sessions: 3 };
  const replicas = [{ node: "a", applied: 1, behind: 0 }];
  return {
    cluster: "x",
    time: at,
    nodes: [{ ...node, state: "up", metrics: { at, values } }],
    shards: [{ shard: 0, leader: "a", term: 1, replicas }],
  };
}

test("rates follow the time of the reports, not of the answers", () => {
  const figures = new Figures();
  figures.take(cluster(10_000, 100), 0);
  assert.equal(figures.points[0].accepted, undefined, "one report has no rate");
  figures.take(cluster(12_000, 140), 1_000);
  figures.take(cluster(12_000, 140), 2_000);
  assert.deepEqual(
    figures.points.map(({ accepted }) => accepted),
    [undefined, 20, 20],
  );
  const { p50, refused, sockets } = figures.points[2];
  assert.deepEqual([p50?.toFixed(3), refused, sockets], ["0.015", 0, 3]);
});

test("a restarted node begins at zero", () => {
  const figures = new Figures();
  figures.take(cluster(10_000, 5_000), 0);
  figures.take(cluster(11_000, 30), 1_000);
  assert.equal(figures.points[1].accepted, 30);
});

test("quantiles are interpolated within their bucket", () => {
  const buckets = new Map([
    [0.1, 50],
    [0.2, 90],
    [Infinity, 100],
  ]);
  assert.equal(quantileOf(buckets, 0.5), 0.1);
  assert.equal(quantileOf(buckets, 0.7)?.toFixed(3), "0.150");
  assert.equal(quantileOf(buckets, 0.99), 0.2, "beyond the last bound, no better value is known");
  assert.equal(
    quantileOf(
      new Map([
        [0.1, 0],
        [Infinity, 0],
      ]),
      0.5,
    ),
    undefined,
  );
});

test("events name the changes between two answers", () => {
  const [before, after] = [cluster(0, 0), cluster(1_000, 0)];
  assert.deepEqual(changes(before, after), []);
  after.nodes[0].state = "down";
  after.shards[0].leader = null;
  assert.deepEqual(changes(before, after), ["Node a is down.", "1 shard lost the leader."]);
  assert.deepEqual(changes(after, before), ["Node a is up.", "New leaders: a for 1 shard."]);
});

test("a search tells users from groups", () => {
  assert.equal(query(" bob2 ").parameter, "user=bob2");
  assert.equal(query("XEQFQBPNY8S2KN2NMB33Y7").parameter, "group=XEQFQBPNY8S2KN2NMB33Y7");
  assert.equal(query("g:team").parameter, "group=team");
  assert.equal(query("u:bob").parameter, "user=bob");
});
