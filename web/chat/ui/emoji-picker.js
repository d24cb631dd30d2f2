// A field of common emoji, for reactions and for the input. Any other emoji can be typed.

import { t } from "../i18n/translation.js";
import { el } from "./element.js";
import { closeMenu, openMenu } from "./menu.js";

const GROUPS = [
  [
    t("Faces"),
    "😀 😃 😄 😁 😆 😅 🤣 😂 🙂 🙃 😉 😊 😇 🥰 😍 🤩 😘 😋 😜 🤪 🤗 🤭 🤫 🤔 🫡 🤐 😐 😏 😬 🙄 😌 😔 😴 🤒 🤧 🥵 🥶 😵 🤯 🤠 🥳 😎 🤓 🧐 😕 😮 😳 🥺 😢 😭 😱 😤 😡 🤬 😈 💀 🤡 👻 👽 🤖 🙈 🙉 🙊",
  ],
  [
    t("Hands and hearts"),
    "👍 👎 👌 🤌 ✌️ 🤞 🤟 🤙 👈 👉 👆 👇 ☝️ ✋ 👋 👏 🙌 🫶 🙏 💪 🤝 👀 💋 ❤️ 🧡 💛 💚 💙 💜 🖤 🤍 💔 💕 💖 💯 💥 ✨ 🔥 🎉 🎊",
  ],
  [
    t("Animals and plants"),
    "🐶 🐱 🐭 🐰 🦊 🐻 🐼 🐨 🦁 🐮 🐷 🐸 🐔 🐧 🐦 🦉 🦄 🐝 🦋 🐢 🐙 🐬 🐳 🌱 🌲 🌴 🍀 🌹 🌻 🌸 🍁 🌍 🌙 ⭐ ☀️ ⛅ 🌧️ ⛄ 🌈 🌊",
  ],
  [t("Food"), "🍏 🍌 🍇 🍓 🍒 🍑 🥑 🌶️ 🥐 🍞 🧀 🍳 🥗 🍔 🍟 🍕 🌮 🍜 🍣 🍦 🍩 🍪 🎂 🍰 🍫 🍿 ☕ 🍵 🍺 🍷 🥂 🍹"],
  [
    t("Things to do"),
    "⚽ 🏀 🎾 🏐 🏓 🚴 🏃 🏊 🧗 ⛷️ 🏕️ 🎮 🎲 🎸 🎤 🎧 🎬 🎨 📚 💻 📱 📷 💡 🔧 🎁 🛒 💰 🔑 🏠 🚗 🚲 🚆 ✈️ ⛵ 🏖️ 🏔️ ⏰ 📌 ✅ ❌ ❓ ❗ 💤",
  ],
];

/**
 * Opens the field. It closes after a choice.
 *
 * @param {Element | { x: number, y: number }} at
 * @param {(emoji: string) => void} choose
 */
export function emojiPicker(at, choose) {
  // One segment can consist of many characters: a flag, a family.
  const segments = new Intl.Segmenter("en", { granularity: "grapheme" });
  const isEmoji = (/** @type {{ segment: string }} */ { segment }) => /\p{Extended_Pictographic}|\p{RI}/u.test(segment);
  const input = el("input", {
    placeholder: t("Type any emoji"),
    "aria-label": t("Any emoji"),
    autocomplete: "off",
    oninput: () => {
      const emoji = [...segments.segment(input.value.trim())].find(isEmoji);
      if (!emoji) return;
      choose(emoji.segment);
      closeMenu();
    },
  });
  const groups = GROUPS.flatMap(([title, emoji = ""]) => [
    el("p", { text: title }),
    el(
      "div",
      {},
      ...emoji.split(" ").map((each) =>
        el("button", {
          type: "button",
          tabIndex: -1,
          text: each,
          onclick: () => choose(each),
        }),
      ),
    ),
  ]);
  const search = el("label", { class: "search-field" }, input);
  openMenu(at, [el("div", { class: "emoji-field" }, search, ...groups)], t("Emoji"));
}
