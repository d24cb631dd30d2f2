// Tests that texts name the operator as soon as the server has told the name.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setOperatorName } from "../i18n/operator.js";
import { limitText } from "../i18n/refusal-text.js";

test("a problem of the server names its operator, if the name is known", () => {
  assert.equal(limitText("disk_space"), "The server’s storage is full. Contact the server admin.");
  setOperatorName("Ann {Lee}");
  assert.equal(limitText("disk_space"), "The server’s storage is full. Contact Ann {Lee}.");
  assert.equal(limitText("upload_bytes"), "You have sent too many files today. Try again later.");
});
