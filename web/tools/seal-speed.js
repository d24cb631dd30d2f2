// Measures the encryption in Chromium with keys in IndexedDB: `node tools/seal-speed.js [devices in the group]...`. A small
// node in this process has the keys and files of the group.

import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { UNUSED_PACKAGES } from "../bundler/unused-packages.js";
import { chromium } from "playwright-core";
import { Node, enrol } from "../e2ee/tests/simulated-devices.js";
import { program, QUIET } from "../tests/support/chromium.js";

/** Measured messages in each direction. */
const MESSAGES = 100;

const {
  outputFiles: [code],
} = await build({
  entryPoints: [fileURLToPath(new URL("seal-speed-page.js", import.meta.url))],
  bundle: true,
  minify: true,
  format: "esm",
  target: "es2022",
  external: UNUSED_PACKAGES,
  write: false,
});
const sizes = process.argv.slice(2).map(Number);
const node = await new Node().start();
const browser = await chromium.launch({ executablePath: program, args: QUIET });

for (const devices of sizes.length ? sizes : [2, 64, 500]) {
  node.messages = [];
  const others = Array.from({ length: devices - 2 }, (_, i) => `member-${i}`);
  for (const user of others) {
    if (node.chains.has(user)) continue;
    const {
      chain,
      devices: [
        {
          device,
          packages: [single, last],
        },
      ],
    } = await enrol(user, 1);
    node.chains.set(user, chain);
    node.packages.set(`${user}/${device}`, { single: [single], last });
  }
  const [ann, bob] = [`ann-${devices}`, `bob-${devices}`];
  node.groups.set("g:club", [ann, bob, ...others]);
  for (const user of [ann, bob]) node.devices.add(`${user}/page`);
  const page = await (await browser.newContext()).newPage();
  await page.route(`${node.url}/`, (route) =>
    route.fulfill({ contentType: "text/html", body: "<script type=module src=page.js></script>" }),
  );
  await page.route(`${node.url}/page.js`, (route) =>
    route.fulfill({ contentType: "text/javascript", body: code.text }),
  );
  await page.goto(node.url);
  await page.waitForFunction("self.enter");
  // Otherwise, each request takes a detour.
  await page.unrouteAll();
  await page.evaluate((users) => /** @type {any} */ (self).enter(users), [ann, bob]);
  const session = await page.context().newCDPSession(page);
  // The processor time of the page depends less on other programs than the duration.
  await session.send("Performance.enable", { timeDomain: "threadTicks" });
  /** Returns the processor time that the page has used, in milliseconds. */
  const used = async () => {
    const { metrics } = await session.send("Performance.getMetrics");
    return 1_000 * (metrics.find(({ name }) => name === "TaskDuration")?.value ?? NaN);
  };
  /** Lets a user of the page write or read. @param {"write" | "read"} name @param {string[]} given */
  const run = async (name, ...given) => {
    const before = await used();
    const result = await page.evaluate(
      ([task, input]) => /** @type {any} */ (self)[task](...input),
      /** @type {const} */ ([name, given]),
    );
    return { ...result, work: (await used()) - before };
  };
  const create = await run("write", ann);
  const [{ body, mid }] = node.messages.filter(({ kind }) => kind === ".mls");
  const join = await run("read", bob, ann, body, mid);
  const encrypt = [];
  const decrypt = [];
  for (let i = 0; i < MESSAGES; i++) {
    encrypt.push(await run("write", ann));
    decrypt.push(await run("read", bob, ann, encrypt[i].body, `${i}`));
  }
  const median = (/** @type {number[]} */ values) => values.sort((x, y) => x - y)[values.length >> 1];
  console.log(`${devices} devices: duration, processor time of the page, and its longest task, in milliseconds`);
  for (const [name, results] of Object.entries({ create: [create], join: [join], encrypt, decrypt })) {
    const [time, work, longest] = ["time", "work", "blocked"].map((field) =>
      median(results.map((result) => result[field])).toFixed(1),
    );
    console.log(`  ${name} ${time}, ${work}, ${longest}`);
  }
  await page.context().close();
}
await browser.close();
node.stop();
