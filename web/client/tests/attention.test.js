// Tests of the reports of attention: the rules of a connection, and the tabs of a device.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settled } from "node:timers/promises";
import { Attention } from "../tabs/attention.js";
import { live } from "../live.js";
import { Rules } from "../rules/rules.js";

/** Logs in as attended, and leaves before the reply. Returns the rules, and a function for their next frames. */
function logIn(welcome) {
  const rules = new Rules({ device: "web", renewable: false, nodes: 1 });
  const frames = () => rules.effects.splice(0).flatMap((effect) => (effect.do === "write" ? effect.frame : []));
  rules.attend(true);
  rules.dialed("token");
  rules.arrived({ ev: "hello", d: { node: "a", heartbeat_ms: 5_000 } });
  const [auth] = frames();
  assert.equal(auth.d.attended, true);
  rules.attend(false);
  rules.arrived({ re: auth.id, ok: { n: 0, head: 0, epoch: "e", heartbeat_ms: 5_000, ...welcome } });
  return { rules, reports: () => frames().map(({ d }) => d.attended) };
}

test("a change during the login is reported, and only attention is repeated", () => {
  const { rules, reports } = logIn({ attention_ms: 45_000 });
  for (const isAttended of [false, true, true, false]) rules.attend(isAttended);
  assert.deepEqual(reports(), [false, true, true, false]);
});

test("an older node gets no reports", () => {
  const { rules, reports } = logIn({});
  rules.attend(true);
  assert.deepEqual(reports(), []);
});

test("a device is attended while any tab repeats its report", async (t) => {
  t.mock.timers.enable({ apis: ["Date", "setTimeout"] });
  const tabs = [false, true].map((isAttended) => {
    const [attention, closing] = [live(isAttended), new AbortController()];
    const share = (notice) => tabs.forEach(({ state }) => state.handleReport(notice.attention));
    return { attention, closing, state: new Attention({ options: { attention }, share }, closing.signal) };
  });
  const after = async (seconds) => {
    for (let second = 0; second <= seconds; second++) await settled(t.mock.timers.tick(1_000));
    return tabs[0].state.isAttended;
  };
  assert.equal(await after(120), true);
  tabs[1].attention.set(false);
  assert.equal(await after(0), false);
  tabs[1].attention.set(true);
  tabs[1].closing.abort();
  assert.deepEqual([await after(40), await after(5)], [true, false], "the report of a crashed tab expires");
});
