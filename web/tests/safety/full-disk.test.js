// Browser test of a server with a nearly full disk: the user learns why messages and files are not sent.

import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { attach, photo } from "../support/attachments.js";
import { browserTest, enterPassword, messages, say, talkTo } from "../support/browser.js";
import { becomes } from "../support/eventually.js";

const REASON = "The server’s storage is full. Contact the server admin.";
const ROOM = "free_min_mib = 77";

browserTest(
  "a message waits for disk space, a file can be sent again, and the chat says why",
  async (visit) => {
    const [ann] = await Promise.all([visit.join("Ann"), visit.encryptedClient("Bob")]);
    await talkTo(ann, visit.user("bob"));
    await visit.cluster.down();
    const config = join(visit.cluster.data, "cluster.toml");
    await writeFile(config, (await readFile(config, "utf8")).replace(ROOM, "free_min_mib = 1073741824"));
    await visit.cluster.up();

    await say(ann, "Hello");
    await ann.getByText(REASON).first().waitFor();
    const dialog = await attach(ann, "Photos and videos", [await photo(ann, "red")]);
    await dialog.getByRole("button", { name: /^Send/ }).click();
    await messages(ann).getByText(REASON).waitFor();
    await becomes(() => messages(ann).getByRole("button", { name: "Try again" }).count(), 1);

    const guest = await (await visit.profile()).newPage();
    await guest.goto(visit.url);
    await guest.getByRole("group", { name: "Account" }).getByRole("button", { name: "Create account" }).click();
    await guest.getByLabel("Your name").fill("Cy");
    await enterPassword(guest, visit.user("cy"));
    await guest.getByText(REASON).waitFor();
  },
  { settings: `[storage]\n${ROOM}`, allowed: /status of 50[37]|net::ERR_|WebSocket/ },
);
