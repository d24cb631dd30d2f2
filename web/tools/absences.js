// Runs seeded families through two years of absences, and prints the story of each one that ends wrong.
//
//   node tools/absences.js [--from SEED] [--seeds COUNT] [--seconds SECONDS] [--steps COUNT] [--jobs COUNT]
//                          [--library COMMIT] [--stories]

import { parseArgs } from "node:util";
import { runSeeds } from "./seed-runner.js";

const { values } = parseArgs({
  options: {
    from: { type: "string", default: "1" },
    seeds: { type: "string", default: "20" },
    seconds: { type: "string", default: "0" },
    steps: { type: "string", default: "28" },
    jobs: { type: "string", default: "3" },
    library: { type: "string" },
    stories: { type: "boolean" },
  },
});
const given = [values.from, values.seeds, values.seconds, values.steps, values.jobs].map(Number);
const [from, seeds, seconds, steps, jobs] = given;
if (!given.every((number) => Number.isSafeInteger(number) && number >= 0) || !jobs) {
  console.error("--from, --seeds, --seconds, --steps and --jobs need a whole number, and --jobs at least 1");
  process.exit(2);
}

const options = `--steps ${steps}${values.library ? ` --library ${values.library}` : ""}`;
await runSeeds("families", { from, seeds, seconds, jobs, options }, async () => {
  // The judge is test code, whose types are not checked.
  const [{ liveThrough }, { planOf }, { libraryOf, releasedLibrary }] = await Promise.all(
    ["absences/years", "absences/steps", "walk/library"].map((name) => import(`../tests/${name}.js`)),
  );
  const present = await (values.library ? releasedLibrary(values.library) : libraryOf());
  if (!present) throw new Error(`this clone lacks the commit ${values.library}`);
  /** @type {unknown} */
  let released;
  return async (seed) => {
    const [started, usage] = [Date.now(), process.cpuUsage()];
    const plan = planOf(seed, steps);
    const libraries = { present, released: plan.hasReleased && (released ??= await releasedLibrary()) };
    const { faults, excused, summary, story } = await liveThrough(libraries, plan);
    const kinds = [...new Set(faults.map((/** @type {{ kind: string }} */ { kind }) => kind))];
    const verdict = kinds.length ? `WRONG: ${kinds.join(", ")}` : "right";
    const { user, system } = process.cpuUsage(usage);
    const times = `${Math.round((Date.now() - started) / 1_000)} s, ${Math.round((user + system) / 1e6)} s of CPU in the devices`;
    const line = `seed ${seed}, ${plan.outsiders ? "club, " : ""}${summary}, ${times}: ${verdict}`;
    console.log([line, ...(kinds.length || values.stories ? story : [])].join("\n"));
    return { isRight: !kinds.length, excused };
  };
});
