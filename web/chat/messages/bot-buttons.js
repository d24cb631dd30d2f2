// Buttons of the message of a bot: the commands in its text, those below it, and its answer to a press.

import { tNodes } from "../i18n/translation.js";
import { bdi, el, emit } from "../ui/element.js";
import { toast, toastError } from "../ui/toast.js";

/** @import { Button, Message } from "../../client/rookery.js" */
/** @import { Context } from "./message-row.js" */

/** Longest time for which a pressed button waits for its answer, and ignores further presses. In milliseconds. */
const BUSY_MS = 3_000;

/** Number of buttons in a row from which all have the same width. */
const KEYPAD_MIN = 4;

/** A command begins a word. A path is none. */
const COMMAND = /(?<=^|[\s(])(\/[a-z]\w{0,31}(?:@[\w.-]*\w)?)(?![\w/@-]|\.\w)/i;

/** An admin who shares the history could change the labels. @param {Message} message @param {Context} context */
const canAct = (message, context) => !message.sharedBy && !context.request && context.isBot?.(message.from);

/** Makes a button of each command in the text of a bot. @param {Element} text @param {Message} message @param {Context} context */
export function linkCommands(text, message, context) {
  if (!canAct(message, context)) return;
  const commandNode = (/** @type {string} */ command) => {
    const onclick = () => emit(text, "bot-command", { text: command, bot: message.from });
    return el("button", { type: "button", class: "mention", dir: "ltr", text: command, onclick });
  };
  for (const parent of [text, ...text.querySelectorAll("*")].filter((each) => !each.closest("a, button, code, pre")))
    for (const node of [...parent.childNodes].filter((each) => each instanceof Text)) {
      const parts = node.data.split(COMMAND);
      if (parts.length > 1) node.replaceWith(...parts.map((part, index) => (index % 2 ? commandNode(part) : part)));
    }
}

/** Returns the buttons that a message may show. @param {Message} message @param {Context} context */
export function buttonsNode(message, context) {
  if (!message.buttons || !canAct(message, context)) return undefined;
  const nodeOf = (/** @type {Button} */ button, /** @type {string} */ place) =>
    "url" in button ? linkNode(button) : pressNode(button, place, message, context);
  const rows = message.buttons.map((row, y) =>
    el(
      "div",
      { class: row.length >= KEYPAD_MIN ? "keypad" : undefined },
      ...row.map((button, x) => nodeOf(button, `${y} ${x}`)),
    ),
  );
  return el("div", { class: "bot-buttons" }, ...rows);
}

/** The text can hide any address, so the link shows its host. @param {{ text: string, url: string }} button */
function linkNode({ text, url }) {
  if (!URL.canParse(url)) return undefined;
  return el(
    "a",
    { href: url, title: url, target: "_blank", rel: "noopener noreferrer" },
    bdi(text),
    el("small", { dir: "ltr", "aria-hidden": true, text: new URL(url).host }),
  );
}

/** @param {{ text: string, data: string }} button @param {string} place @param {Message} message @param {Context} context */
function pressNode({ text, data }, place, message, context) {
  const button = el("button", { type: "button", "data-for": `button ${place}` }, bdi(text));
  button.addEventListener("click", async () => {
    if (button.ariaBusy) return;
    button.ariaBusy = "true";
    const pause = new Promise((resolve) => setTimeout(resolve, BUSY_MS));
    await Promise.race([press(message, data, context).catch(toastError), pause]);
    button.ariaBusy = null;
  });
  return button;
}

/** An answer has the name of its bot, so that it cannot pass for a notice of the chat. @param {Message} message @param {string} data @param {Context} context */
async function press(message, data, { talk, nameOf }) {
  const { text, alert } = (await talk.press(message, data)) ?? {};
  if (!text) return;
  const name = bdi(nameOf(message.from));
  if (alert) await (await import("../ui/sheet.js")).tell([name], text);
  else toast(tNodes("{name}: {text}", { name, text: bdi(text) }));
}
