// Tests of differences between browsers, keyboards and time zones that the browser tests do not meet.

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { mediaEvent } from "../../client/media/media-event.js";
import { recordingType } from "../media/recording.js";
import { hideComposingKeys, shortcutOf } from "../ui/keys.js";
import { pastedAddress } from "../ui/pending-link.js";

test("no handler gets the keys of an input method, in the order of Chrome or of Safari", () => {
  const page = new EventTarget();
  const heard = [];
  hideComposingKeys(page);
  page.addEventListener("keydown", ({ keyCode }) => heard.push(keyCode));
  for (const key of [{ keyCode: 27, isComposing: true }, { keyCode: 229 }, { keyCode: 13 }]) {
    page.dispatchEvent(Object.assign(new Event("keydown"), key));
  }
  assert.deepEqual(heard, [13]);
});

test("a shortcut works on keyboards of other scripts, and follows other Latin layouts", () => {
  const letters = ["K", "л", "ن", "क", "t"].map((key) => shortcutOf({ key, code: "KeyK" }));
  assert.equal(letters.join(""), "kkkkt");
});

test("each `user-select` of the operator's page, which is not bundled, has the prefix that Safari needs", () => {
  const folder = new URL("../../operator/", import.meta.url);
  for (const name of readdirSync(folder, { recursive: true }).filter((each) => each.endsWith(".css"))) {
    const styles = readFileSync(new URL(name, folder), "utf8");
    assert.equal(styles.split(" user-select:").length, styles.split(" -webkit-user-select:").length, name);
  }
});

test("a wait for a medium ends with the event, an error, the time or the signal", async () => {
  const medium = new EventTarget();
  const after = (name, ms, signal) => {
    const waiting = mediaEvent(medium, "seeked", ms, signal);
    medium.dispatchEvent(new Event(name));
    return waiting;
  };
  await after("seeked", 60_000);
  await assert.rejects(after("error", 60_000), /has failed/);
  await assert.rejects(after("seeking", 1), /within 1 ms/);
  await assert.rejects(after("seeked", 60_000, AbortSignal.abort()), { name: "AbortError" });
});

test("only a link to this server is taken from a pasted text", () => {
  globalThis.location = new URL("https://chat.example.org/chat/");
  const own = (hash) => `https://chat.example.org/chat/${hash}`;
  for (const [text, address] of [
    [`Join us: ${own("#invite/ann.abc/proof")}!`, own("#invite/ann.abc/proof")],
    ["HTTPS://Chat.Example.org/chat/%23reset%2Fabc", own("#reset/abc")],
    [`${own("#u%3Aann.b")}.`, own("#u:ann.b")],
    [`${own("")} https://other.example/chat/#join/abc`, undefined],
    ["#join/abc", undefined],
  ])
    assert.equal(pastedAddress(text), address, text);
});

test("a day of 25 hours is one day", async () => {
  process.env.TZ = "Europe/Berlin";
  // Node.js 20 has no navigator.
  globalThis.navigator ??= { languages: [] };
  const { sameDay } = await import("../ui/dates.js");
  const isSame = (time) => sameDay(Date.parse("2025-10-26T00:10"), Date.parse(time));
  assert.deepEqual(["2025-10-26T23:50", "2025-10-27T00:00", "2025-11-26T00:10"].map(isSame), [true, false, false]);
});

test("a voice message gets the offered format that the oldest iPhones play", () => {
  const chosen = (offered) => recordingType((type) => offered.test(type));
  assert.equal(chosen(/mp4|webm/), "audio/mp4;codecs=mp4a.40.2");
  assert.equal(chosen(/webm|ogg/), "audio/webm;codecs=opus");
  assert.equal(chosen(/mp4$|ogg/), "audio/mp4");
});
