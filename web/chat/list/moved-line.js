// A line above the conversations on a page at a former address of the chat.

import { tNodes } from "../i18n/translation.js";
import { bdi, el } from "../ui/element.js";
import { movedTo } from "../ui/server.js";

/** Adds the line, if the chat has another address now. @param {HTMLElement} place */
export async function showMove(place) {
  const url = await movedTo();
  if (!url) return;
  const address = el("a", { href: `${url}/chat/`, target: "_blank" }, bdi(new URL(url).host));
  const text = tNodes("This chat has moved to {address}. Sign in there, and approve the new device here.", { address });
  place.append(el("p", { class: "moved-line shown", role: "status" }, ...text));
}
