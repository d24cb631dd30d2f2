// Reporter for `node:test`: prints `SKIPPED <test name>: <reason>` for each skipped test.

/** @import { TestEvent } from "node:test/reporters" */

/** Node.js 20 reports the tests that `--test-name-pattern` leaves out as skipped, with this reason. */
const FILTERED = "test name does not match pattern";

/** @param {AsyncIterable<TestEvent>} events */
export default async function* reportSkips(events) {
  for await (const { type, data } of events) {
    if (type !== "test:pass" && type !== "test:fail") continue;
    // A test with `todo` passes whatever it asserts.
    const reason = data.skip || data.todo;
    if (reason && reason !== FILTERED) yield `SKIPPED ${data.name}: ${reason === true ? "no reason given" : reason}\n`;
  }
}
