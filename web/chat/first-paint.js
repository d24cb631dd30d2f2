// First paint: the user's colours, text size and language, and the conversation list as it was when the page was left.
// The real list replaces it when the stored data is read. This script also starts the app, once the catalogue has arrived.

import {
  chooseLanguage,
  ENGLISH,
  languageSetting,
  loadPageLanguage,
  markPageLanguage,
  pageLanguage,
} from "./i18n/language.js";
import { applyTextSize } from "./ui/text-size.js";
import { applyTheme } from "./ui/theme.js";

const LIST = "last-list";
/** Number of conversations that are visible at once. */
const ROWS = 16;
/** Time after which the other scripts load in any case, in milliseconds. */
const PAINTED_WITHIN = 300;

/** Element of the stored list. @typedef {[tag: string, attributes: Record<string, string>, children: (Stored | string)[]]} Stored */

/** @param {Element} element @returns {Stored} */
function stored(element) {
  return [
    element.localName,
    Object.fromEntries([...element.attributes].map(({ name, value }) => [name, value])),
    [...(element.hasAttribute("data-unstored") ? [] : element.childNodes)]
      .slice(0, ROWS)
      .map((node) => (node instanceof Element ? stored(node) : (node.textContent ?? ""))),
  ];
}

/** @param {Stored} element @returns {HTMLElement | SVGElement} */
function restored([tag, attributes, children]) {
  const element =
    tag === "svg" || tag === "path"
      ? document.createElementNS("http://www.w3.org/2000/svg", tag)
      : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    // The policy of the page forbids the attribute.
    if (name === "style") element.style.cssText = value;
    else element.setAttribute(name, value);
  }
  element.append(...children.map((child) => (typeof child === "string" ? child : restored(child))));
  return element;
}

/** The account that the library opens in this tab. A window of the demonstration opens another one. */
function account() {
  const name = `rookery ${location.host}`;
  return location.hash.startsWith("#demo/") ? undefined : (sessionStorage.getItem(name) ?? localStorage.getItem(name));
}

function showList() {
  const [user, list] = JSON.parse(localStorage.getItem(LIST) ?? "[]");
  if (!list || user !== account()) return;
  // The list is in the second row of the grid.
  const last = restored([
    "div",
    { class: "app", inert: "", "aria-hidden": "true" },
    [["div", { style: "grid-column: 1 / -1" }, []], list, ["div", { class: "place" }, []]],
  ]);
  document.body.prepend(last);
  return last;
}

/** Shows the last list, if any, until the page has content of its own. Stores the list when the user leaves. */
function start() {
  /** @type {Element | undefined} */
  let last;
  try {
    last = showList();
  } catch (error) {
    localStorage.removeItem(LIST);
    console.warn("cannot show the last list:", error);
  }
  new MutationObserver(() => {
    last?.remove();
    // Nothing of a user stays after the end of the session.
    if (document.querySelector("body > sign-in")) localStorage.removeItem(LIST);
  }).observe(document.body, { childList: true });
  const store = () => {
    // A list that is behind its data can still have the text of an erased message. See `ui/frame.js`.
    dispatchEvent(new Event("flush-draws"));
    const list = document.querySelector(".app:not([inert]) > talk-list");
    if (list) localStorage.setItem(LIST, JSON.stringify([account(), stored(list)]));
  };
  addEventListener("pagehide", store);
  // Phones end hidden pages without a further event.
  addEventListener("visibilitychange", store);
  return !!last;
}

/** Loads the files that the service worker has delayed, and starts the app. Its modules translate texts when they load. */
function loadRest() {
  for (const { content } of document.head.querySelectorAll("template")) document.head.append(content);
  const { content } = /** @type {HTMLTemplateElement} */ (document.querySelector("#app-script"));
  void hasLanguage.then(() => document.head.append(content));
}

/** Marks the language of the page, loads its catalogue, and translates the only text. The files of the app load meanwhile. */
async function applyLanguage() {
  const language = chooseLanguage(languageSetting());
  if (language === ENGLISH) return;
  markPageLanguage(language);
  const text = /** @type {Node} */ (document.querySelector(".loading")?.lastChild);
  text.textContent = "";
  await loadPageLanguage(language);
  const t = (/** @type {string} */ phrase) => pageLanguage().catalogue[phrase] || phrase;
  text.textContent = t("Loading Rookery…");
}

// The chat shows the browser's question in its turn. The event can come before `ui/installation.js` is loaded.
addEventListener("beforeinstallprompt", (installPrompt) => {
  installPrompt.preventDefault();
  Object.assign(window, { installPrompt });
});

const hasLanguage = applyLanguage();
let isShown = false;
try {
  applyTheme();
  applyTextSize();
  isShown = start();
} catch (error) {
  // The app must start all the same.
  console.warn("cannot use the storage of the browser:", error);
}
// Without the last list, and in a hidden page, there is nothing to paint before.
if (document.hidden || !isShown) loadRest();
else {
  new PerformanceObserver(loadRest).observe({ type: "paint", buffered: true });
  setTimeout(loadRest, PAINTED_WITHIN);
}
