// Attach menu: photos, files, a location, contacts, a poll and a payment request.

import { t } from "../i18n/translation.js";
import { chooseFiles } from "../media/file-input.js";
import { locationText } from "../messages/card-text.js";
import { el, emit } from "../ui/element.js";
import { openMenu } from "../ui/menu.js";
import { ask } from "../ui/sheet.js";
import { toastError } from "../ui/toast.js";

/** @typedef {import("../../client/rookery.js").Talk} Talk */

const MOST_OPTIONS = 12;

/**
 * @param {import("./compose-box.js").ComposeBox} input
 * @param {Talk} talk
 * @param {Element} at
 */
export function openComposeMenu(input, talk, at) {
  const choose = (/** @type {"media" | "camera" | "file"} */ source) =>
    chooseFiles(source, (files) => void input.attach(files, source === "file"));
  const send = (/** @type {string} */ body) => input.sendBeside((to, options) => to.send({ ...options, body }));
  openMenu(at, [
    { label: t("Photos and videos"), icon: "photo", tint: 6, run: () => choose("media") },
    // On computers, the browser would only show its file chooser again.
    matchMedia("(pointer: coarse)").matches && {
      label: t("Camera"),
      icon: "camera",
      tint: 0,
      run: () => choose("camera"),
    },
    { label: t("File"), icon: "file", tint: 7, run: () => choose("file") },
    "-",
    { label: t("Location"), icon: "place", tint: 3, run: () => void sendLocation(send).catch(toastError) },
    { label: t("Contact"), icon: "person", tint: 5, run: () => emit(input, "open-sheet", { name: "contact", send }) },
    { label: t("Poll"), icon: "poll", tint: 1, run: () => void sendPoll(input, talk) },
    {
      label: t("Payment request"),
      icon: "money",
      tint: 4,
      run: () => emit(input, "open-sheet", { name: "payment", conv: talk.conv }),
    },
  ]);
}

/** @param {(body: string) => void} send */
async function sendLocation(send) {
  const { askLocation } = await import("../cards/location-dialog.js");
  const place = await askLocation();
  if (place) send(locationText(place));
}

/**
 * @param {Element} input
 * @param {Talk} talk
 */
async function sendPoll(input, talk) {
  const poll = await askPoll();
  if (!poll) return;
  void talk.poll(poll.question, poll.options, poll.many);
  emit(input, "message-sent");
}

/**
 * Asks for a question and its options.
 *
 * @returns {Promise<{ question: string, options: string[], many: boolean } | undefined>}
 */
async function askPoll() {
  const question = el("input", { maxLength: 300, autocomplete: "off", autofocus: true });
  const list = el("div", { class: "field poll-options" }, el("span", { text: t("Options") }));
  const many = el("input", { type: "checkbox", class: "switch" });
  const inputs = () => [...list.querySelectorAll("input")];
  const grow = () => {
    const last = inputs().at(-1);
    if ((!last || last.value) && inputs().length < MOST_OPTIONS) {
      const number = inputs().length + 1;
      list.append(
        el("input", {
          maxLength: 200,
          autocomplete: "off",
          "aria-label": t("Option {number, number}", { number }),
          placeholder: number < 3 ? t("Option {number, number}", { number }) : t("Add an option"),
          oninput: grow,
        }),
      );
    }
  };
  grow();
  list.append(
    el("input", {
      maxLength: 200,
      autocomplete: "off",
      "aria-label": t("Option {number, number}", { number: 2 }),
      placeholder: t("Option {number, number}", { number: 2 }),
      oninput: grow,
    }),
  );
  const form = el(
    "form",
    { onsubmit: (/** @type {Event} */ event) => event.preventDefault() },
    el("label", { class: "field" }, el("span", { text: t("Question") }), question),
    list,
    el("label", { class: "switch-line" }, t("Allow multiple answers"), many),
  );
  const answer = await ask({
    title: t("New poll"),
    content: form,
    choices: [{ value: "send", label: t("Send") }],
    ready: () => question.value.trim() !== "" && inputs().filter(({ value }) => value.trim()).length > 1,
  });
  if (!answer) return undefined;
  const options = inputs()
    .map(({ value }) => value.trim())
    .filter(Boolean);
  return { question: question.value.trim(), options, many: many.checked };
}
