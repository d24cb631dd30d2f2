// Invented language: longer than English and right to left. Each phrase is in brackets, so any other text stands out.

import { readFile } from "node:fs/promises";
import { builtPages } from "./built-bundle.js";

/** Tag that browsers and Android use for such a language. */
export const LANGUAGE = "ar-XB";

const TAIL = " ·· ···· ··⟧";

/** Returns pages that have the language. */
export async function pagesWithLanguage() {
  // `i18n.test.js` compares this catalogue with the sources, which takes seconds.
  const phrases = Object.entries(
    JSON.parse(await readFile(new URL("../../chat/i18n/en.json", import.meta.url), "utf8")),
  );
  return builtPages({ [LANGUAGE]: Object.fromEntries(phrases.map(([key, text]) => [key, `⟦${text}${TAIL}`])) });
}

/** Matches a text that begins with a phrase, also if it was not translated. The test then goes on, and reports all such texts at its end. */
export const phrase = (pattern) => new RegExp(`^⟦?(${pattern})(${TAIL}|$)`);

/** Runs in a page: passes each text and label outside the brackets to `foundText`, whenever the page changes. */
export function watchTexts() {
  const known = new Set();
  const report = (text) => {
    if (!known.has(text)) globalThis.foundText(text);
    known.add(text);
  };
  /** Reports the parts outside brackets. Returns the number of open brackets, because a phrase can span nodes. */
  const read = (text, open = 0) => {
    for (const part of text.split(/([⟦⟧])/)) {
      if (part === "⟦") open++;
      else if (part === "⟧") open = Math.max(open - 1, 0);
      else if (!open && part.trim()) report(part.trim());
    }
    return open;
  };
  const scan = () => {
    if (!document.body) return;
    let open = 0;
    // The line `.loading` is there before any catalogue. Names of languages have their own `lang`.
    const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_ELEMENT | NodeFilter.SHOW_TEXT);
    while (walker.nextNode()) {
      const node = walker.currentNode;
      if (node instanceof Element) {
        for (const name of ["alt", "aria-label", "aria-valuetext", "placeholder", "title"])
          read(node.getAttribute(name) ?? "");
      } else if (!node.parentElement.closest("noscript, style, body > .loading, body [lang]"))
        open = read(node.data, open);
    }
  };
  new MutationObserver(scan).observe(document, {
    subtree: true,
    childList: true,
    characterData: true,
    attributes: true,
  });
}
