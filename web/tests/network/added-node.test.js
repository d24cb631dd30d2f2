// Test of a page that is open while a node is added.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { program } from "../../client/tests/cluster.js";
import { browserTest, isStored, ready } from "../support/browser.js";
import { eventually } from "../support/eventually.js";

/** Returns whether a page may open a socket to a node. */
const opens = (page, url) =>
  page.evaluate(
    (address) =>
      new Promise((resolve) => {
        const socket = new WebSocket(address, "rookery.v1.json");
        socket.onopen = socket.onerror = ({ type }) => resolve(type === "open");
      }),
    `${url.replace("http", "ws")}/v1/socket`,
  );

browserTest(
  "an open page stores the address of an added node, and may reach it",
  async (visit) => {
    const { cluster } = visit;
    const ann = await visit.join("Ann");
    await ann.reload();
    await ready(ann);

    const port = Number(new URL(visit.url).port) + 1;
    const [url, config] = [`http://127.0.0.1:${port}`, join(cluster.data, "cluster.toml")];
    const section = `[[node]]
name = "b"
listen = "127.0.0.1:${port}"
admin_listen = "127.0.0.1:${port + 100}"
cluster_listen = "127.0.0.1:${port + 200}"
data = ${JSON.stringify(join(cluster.data, "b"))}
`;
    await writeFile(config, `${await readFile(config, "utf8")}\n${section}`);
    visit.otherHosts.add(new URL(url).host);
    const node = spawn(program, ["node", "--config", config, "--name", "b", "--exit-with-stdin"], {
      stdio: ["pipe", "ignore", "ignore"],
    });
    try {
      await eventually(() => cluster.command("nodes", "add", "b", "--yes", "--no-wait").catch(() => false));
      await eventually(() => isStored(ann, url, "self"));
      // The policy of this page refuses the first attempts. The page then loads itself again.
      await eventually(() => opens(ann, url).catch(() => false));
    } finally {
      node.kill("SIGKILL");
      await once(node, "exit");
    }
  },
  { hasServiceWorker: true, allowed: /Content Security Policy|WebSocket connection to .* failed/ },
);
