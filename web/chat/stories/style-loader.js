// Styles of stories, loaded with the first use.

import { el } from "../ui/element.js";

/** @type {Promise<unknown> | undefined} */
let loading;

/** Resolves when the styles are there. Without them, the page still works. */
export function loadStyle() {
  loading ??= new Promise((resolve) => {
    document.head.append(
      el("link", {
        rel: "stylesheet",
        href: new URL("story.css", import.meta.url).href,
        onload: resolve,
        onerror: resolve,
      }),
    );
  });
  return loading;
}
