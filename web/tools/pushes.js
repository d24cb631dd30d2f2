// Runs seeded stories of a phone's notifications, and prints each one that ends wrong. The platforms take turns.
//
//   node tools/pushes.js [--from SEED] [--seeds COUNT] [--seconds SECONDS] [--steps COUNT] [--jobs COUNT]

import { parseArgs } from "node:util";
import { runSeeds } from "./seed-runner.js";

const numbers = { from: "1", seeds: "30", seconds: "0", steps: "30", jobs: "3" };
const { values } = parseArgs({
  options: Object.fromEntries(
    Object.entries(numbers).map(([name, value]) => [name, { type: "string", default: value }]),
  ),
});
const given = Object.keys(numbers).map((name) => Number(values[name]));
const [from, seeds, seconds, steps, jobs] = given;
if (!given.every((number) => Number.isSafeInteger(number) && number >= 0) || !jobs) {
  console.error("each option needs a whole number, and --jobs at least 1");
  process.exit(2);
}

await runSeeds(`stories of ${steps} steps`, { from, seeds, seconds, jobs, options: `--steps ${steps}` }, async () => {
  // The judge is test code, whose types are not checked.
  const load = (/** @type {string} */ name) => import(`../tests/pushes/${name}.js`);
  const [{ platformOf, play, reportOf, stepsOf }, { scriptsOf }, { startNode }] = await Promise.all(
    ["story", "phone", "world"].map(load),
  );
  const scripts = await scriptsOf();
  return async (seed) => {
    const node = await startNode(seed);
    const result = await play(node, scripts, platformOf(seed), stepsOf(seed, steps), seed).finally(node.stop);
    const kinds = [...new Set(result.faults.map((/** @type {{ kind: string }} */ { kind }) => kind))];
    const verdict = kinds.length ? `WRONG: ${kinds.join(", ")}` : "right";
    console.log(`seed ${seed}, ${platformOf(seed)}, ${result.notifications} notifications: ${verdict}`);
    const explain = async () => console.log(reportOf(result));
    return { isRight: !kinds.length, excused: result.excused, explain: kinds.length ? explain : undefined };
  };
});
