// One journey in WebKit, Firefox and Chromium. Each person has a partner in the next engine, so each engine meets each other one.

import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { skip, start } from "../../client/tests/cluster.js";
import { filesWith } from "../support/disk-search.js";
import { MISSING } from "../support/engines.js";
import { becomes } from "../support/eventually.js";
import { Person } from "./people.js";

const PHOTO = fileURLToPath(new URL("../../chat/icon-192.png", import.meta.url));
/** Reports of the engines about a node that is stopped or starts. */
const UNREACHABLE = /ERR_|Connection (refused|reset|terminated)|WebSocket connection|status of 503/;
/** An SVG picture that is also valid as XML and as HTML. Its script reports the name of its frame. */
const SCRIPTED = `<svg xmlns="http://www.w3.org/2000/svg" width="64" height="64"><script>parent.ran.push(window.name)</script></svg>`;
/** The last type is a safe one, which a browser must not replace by a guess. */
const FOREIGN_TYPES = ["image/x+xml", "video/x+xml", "audio/x+xml", "text/html", "image/png"];
const ENGINES = Object.keys(MISSING);

const seesPhotos = (person, count) =>
  person.until(
    (all) =>
      [...document.querySelectorAll("[role=log] img.full")].filter((each) => each.naturalWidth === 192).length === all,
    count,
  );

async function meet(person, partner) {
  await person.talkTo(partner);
  await person.say(`A panda from ${person.engine}`);
  await partner.talkTo(person);
  await partner.sees(`A panda from ${person.engine}`);
  await partner.say("Show me the panda");
  await person.sees("Show me the panda");
}

async function exchangePhotos(person, partner) {
  await person.sendFile(PHOTO);
  await seesPhotos(partner, 1);
  await partner.sendFile(PHOTO);
  await seesPhotos(person, 2);
}

/** The recording must play, move on, and end without an error. */
async function speak(speaker, listener) {
  await speaker.press("Record a voice message");
  await speaker.until(() => document.querySelector("voice-recorder time")?.textContent >= "0:02");
  await speaker.click("compose-box .send");
  await listener.until(() => !!document.querySelector("message-row:not(.own) voice-message"));
  await listener.tab.evaluate(() => {
    const position = document.querySelector("message-row:not(.own) voice-message input");
    globalThis.played = 0;
    const note = () => (globalThis.played = Math.max(globalThis.played, position.valueAsNumber));
    new MutationObserver(note).observe(position, { attributes: true });
  });
  // A click on the middle of the waveform seeks and plays.
  await listener.click("message-row:not(.own) voice-message input");
  await listener.until(() => globalThis.played > 0 && !document.querySelector("voice-message .rate:not([hidden])"));
  assert.doesNotMatch(await listener.textOf(".toast"), /cannot play/);
}

async function restart(person, partner) {
  await person.quit();
  await partner.say("A panda while you were away");
  await person.start({ hash: `#u:${partner.user}` });
  await person.sees("A panda while you were away");
  await seesPhotos(person, 2);
}

async function useSecondTab(person, partner) {
  const first = person.tab;
  person.tab = await person.browser.newTab();
  await person.tab.goto(`${person.url}/chat/#u:${partner.user}`);
  await person.say("A panda from the second tab");
  await partner.sees("A panda from the second tab");
  await first.close();
  await partner.say("A panda for the last tab");
  await person.sees("A panda for the last tab");
}

async function recover(person, partner) {
  await person.click("talk-view button", "Back");
  await person.press("Settings");
  await person.press("Backup");
  await person.press("Create a recovery code");
  const code = await becomes(() => person.textOf("code-card .digits span"), /^(\w{4} ){6}\w{4}$/);
  await person.press("I have saved it");
  await person.sees("Last backup:", "dialog");

  await person.start({ isNewDevice: true });
  await person.press("I have a recovery code");
  await person.sees("Restore your chats", "sign-in");
  await person.fill("sign-in [name=user]", person.user);
  await person.fill(".code-field textarea", code);
  await person.press("Continue");
  await person.press("Keep all");
  await person.talkTo(partner);
  // Only the backup has the user's own messages.
  await person.sees("A panda from the second tab");
  await partner.say("A panda for the new device");
  await person.sees("A panda for the new device");
}

/** Returns the addresses that the person's page gives to the partner's scripted file: as a profile picture, and by the library. */
async function addressesOfScript(person, partner) {
  await person.tab.evaluate(() => {
    const { createObjectURL } = URL;
    globalThis.made = [];
    URL.createObjectURL = (blob) => {
      const address = createObjectURL(blob);
      void blob.text().then((text) => text.startsWith("<svg") && globalThis.made.push(address));
      return address;
    };
  });
  const file = await partner.withChat(async (chat, text) => {
    const { body } = await chat.talk(`u:${chat.user}`).sendFile(new Blob([text]));
    await chat.profile({ avatar: `media:${JSON.stringify({ ...JSON.parse(body), type: "image/SVG+xml" })}` });
    return JSON.parse(body);
  }, SCRIPTED);
  await person.click("talk-view .identity");
  const picture = await person.until(() => globalThis.made[0]);
  const urlsOf = (chat, info, types) => Promise.all(types.map((type) => chat.fileUrl({ ...info, type })));
  return [picture, ...(await person.withChat(urlsOf, file, FOREIGN_TYPES))];
}

/**
 * Runs in a page. Opens each address as a document, and returns the types and the frames whose script has run. A saved file
 * causes no event, so a control that does run comes last.
 */
async function openInFrames(addresses, scripted) {
  globalThis.ran = [];
  const open = (src, name) =>
    new Promise((onload) =>
      document.body.append(Object.assign(document.createElement("iframe"), { src, name, onload })),
    );
  const types = [];
  for (const address of addresses) {
    const { type } = await (await fetch(address)).blob();
    types.push(type);
    const loaded = open(address, type);
    if (type === "image/png") await loaded;
  }
  await open(URL.createObjectURL(new Blob([scripted], { type: "image/svg+xml" })), "control");
  return { types, ran: globalThis.ran };
}

describe("one journey in each engine", { skip: skip || Object.values(MISSING).find(Boolean) }, () => {
  let [cluster, people] = [undefined, []];
  const partnerOf = (person) => people[(people.indexOf(person) + 1) % people.length];
  const takeFaults = () => people.flatMap(({ faults }) => faults.splice(0));
  before(async () => {
    cluster = await start(1);
    people = ENGINES.map((engine) => new Person(engine, cluster.urls[0], engine.toLowerCase()));
    await Promise.all(people.map((person) => person.signUp()));
  });
  after(() => cluster?.stop());

  for (const engine of ENGINES) {
    test(`${engine} chats, sends media, restarts, opens a second tab and recovers`, async () => {
      const person = people[ENGINES.indexOf(engine)];
      const partner = partnerOf(person);
      await meet(person, partner);
      await exchangePhotos(person, partner);
      await speak(person, partner);
      await speak(partner, person);
      await restart(person, partner);
      await useSecondTab(person, partner);
      await recover(person, partner);
      assert.equal(await filesWith(cluster.data, " panda"), 0);
      assert.deepEqual(takeFaults(), []);
    });
  }

  test("each engine starts and writes while the node is stopped", async () => {
    for (const person of people) {
      await person.talkTo(partnerOf(person));
      await person.installed();
    }
    await cluster.down();
    for (const person of people) {
      await person.tab.reload();
      await person.say(`An offline panda from ${person.engine}`);
    }
    await cluster.up();
    for (const person of people) {
      await partnerOf(person).talkTo(person);
      await partnerOf(person).sees(`An offline panda from ${person.engine}`);
    }
    assert.deepEqual(
      takeFaults().filter((text) => !UNREACHABLE.test(text)),
      [],
    );
  });

  for (const engine of ENGINES) {
    test(`${engine} runs no script of a received file, whatever type the sender claims`, async () => {
      const person = people[ENGINES.indexOf(engine)];
      await person.talkTo(partnerOf(person));
      const addresses = await addressesOfScript(person, partnerOf(person));
      const tab = await person.browser.newTab();
      // The chat's Content-Security-Policy does not apply in a tab that the user opens. This page of its origin has none.
      await tab.goto(`${person.url}/readyz`);
      const found = await tab.evaluate(openInFrames, addresses, SCRIPTED);
      assert.deepEqual(found, { types: [...Array(5).fill("application/octet-stream"), "image/png"], ran: ["control"] });
    });
  }
});
