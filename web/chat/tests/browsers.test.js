// Tests of differences between browsers, keyboards and time zones that the browser tests do not meet.

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { recordingType } from "../media/recording.js";
import { hideComposingKeys, shortcutOf } from "../ui/keys.js";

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

test("each `user-select` has the prefix that Safari needs", () => {
  for (const folder of ["../", "../../operator/"].map((path) => new URL(path, import.meta.url))) {
    for (const name of readdirSync(folder, { recursive: true }).filter((each) => each.endsWith(".css"))) {
      const styles = readFileSync(new URL(name, folder), "utf8");
      assert.equal(styles.split(" user-select:").length, styles.split(" -webkit-user-select:").length, name);
    }
  }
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
