// Layers: all that Back closes, one at a time. Owns the browser's history. `layer-stack.js` has the rules.
// Each modal dialog is a layer by itself. Other layers call `openLayer`.

import { noteNewEntry, watchBackKey } from "./back-key.js";
import { LayerStack } from "./layer-stack.js";

/**
 * @typedef {object} OpenLayer
 * @property {(isBack: boolean) => void} close Removes it from the screen. `isBack`: the user returns to the layer below.
 * @property {Element} [element] Its place in the page. It closes with the dialog or conversation around it.
 * @property {string} [address]
 * @property {boolean} [isList]
 * @property {OpenLayer} [owner]
 */

/** Time after which a traversal of the history counts as lost, in milliseconds. */
const TRAVERSAL_MS = 2_000;
/** Width of an overlap that hides no text, in pixels. */
const EDGE = 12;

/** @type {LayerStack<OpenLayer>} */
let stack = new LayerStack({ address: "" });
/** Set while the history follows the stack. @type {MutationObserver | undefined} */
let dialogs;
/** @type {WeakSet<HTMLDialogElement>} */
const nonModal = new WeakSet();
let isUpdateDue = false;
let timer = 0;
/** Callers of `historySettled`. @type {(() => void)[]} */
const waiting = [];
/** @type {Set<() => void>} */
const listeners = new Set();

/** Tells its listeners when a layer may have opened or closed. */
export const layerChanges = {
  /** @param {(value?: undefined) => void} listener */
  subscribe(listener) {
    listeners.add(listener);
    return () => void listeners.delete(listener);
  },
};

/** Takes over the history. Open the conversation of the address in the same task, so that a reload keeps its entry. */
export function startLayers() {
  if (dialogs) return;
  stack = new LayerStack(currentEntry());
  dialogs = new MutationObserver((records) => {
    addModalDialogs(records);
    updateSoon();
  });
  dialogs.observe(document.body, { subtree: true, attributeFilter: ["open"] });
  history.scrollRestoration = "manual";
  followHistory();
  document.addEventListener("cancel", closeInsideDialog, true);
  addEventListener("keydown", escapeShielded);
  updateSoon();
}

/**
 * Adds a layer. Returns the function to call when it closes for another reason than `close`.
 *
 * @param {Omit<OpenLayer, "owner">} layer
 */
export function openLayer(layer) {
  const { element } = layer;
  // A sheet can show a page before its dialog opens.
  const dialog = element?.parentElement?.closest("dialog");
  if (dialog) addDialog(dialog);
  const owner = stack.layers.find((each) =>
    dialog ? each.element === dialog : each.address && element && each.element?.contains(element),
  );
  const added = { ...layer, owner };
  stack.add(added);
  updateSoon();
  return () => closeAll(stack.remove((each) => each === added).filter((each) => each !== added));
}

/** Returns a function that adds or removes a layer, as a state goes on or off. @param {Omit<OpenLayer, "owner">} layer */
export function layerSwitch(layer) {
  /** @type {(() => void) | undefined} */
  let release;
  const close = (/** @type {boolean} */ isBack) => {
    release = undefined;
    layer.close(isBack);
  };
  return (/** @type {boolean} */ isOn) => {
    if (isOn) release ??= openLayer({ ...layer, close });
    else {
      release?.();
      release = undefined;
    }
  };
}

/** Shows a dialog that is not modal. It is a layer until it closes. @param {HTMLDialogElement} dialog */
export function showDialogAsLayer(dialog) {
  nonModal.add(dialog);
  dialog.show();
  addDialog(dialog);
}

/** Closes all layers, or the chosen ones. @param {(layer: OpenLayer) => boolean} [isChosen] */
export function closeLayers(isChosen = () => true) {
  addModalDialogs();
  closeAll(stack.remove(isChosen));
}

/**
 * Whether a part of a conversation is behind a modal dialog, a menu or another layer, or is leaving the screen.
 *
 * @param {Element} part @param {() => Element | null | undefined} focus Finds the element in it that matters. Called only beside another layer.
 */
export function isCovered(part, focus) {
  const elements = stack.layers.flatMap(({ element }) => element ?? []);
  const others = elements.filter((element) => !element.contains(part));
  // The menu of a message blurs all other messages.
  if (others.length === elements.length || document.querySelector("dialog:modal, .menu")) return true;
  return others.some((element) => overlap(element.getBoundingClientRect(), (focus() ?? part).getBoundingClientRect()));
}

/** @param {DOMRect} a @param {DOMRect} b */
const overlap = (a, b) =>
  Math.min(a.right, b.right) - Math.max(a.left, b.left) > EDGE &&
  Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > EDGE;

/** Returns the fragment of the address. `location.hash` can lag behind it. */
export const currentAddress = () => (dialogs ? stack.address : location.hash);

/** Returns the fragment that the address has without a conversation. */
export const listAddress = () => (dialogs ? stack.listAddress : location.hash);

/** Changes that fragment, and opens nothing. @param {string} address */
export function setListAddress(address) {
  stack.listAddress = address;
  updateSoon();
}

/** Opens a fragment as a link would. The window gets the event `open-address`. @param {string} address */
export function openAddress(address) {
  setListAddress(address);
  dispatchEvent(new Event("open-address"));
}

/** Resolves when the history matches the layers. A traversal would cancel a reload. @returns {Promise<void>} */
export function historySettled() {
  return new Promise((resolve) => {
    waiting.push(resolve);
    updateSoon();
  });
}

const currentEntry = () => ({ depth: history.state?.depth, address: location.hash });

function followHistory() {
  /** @type {"push" | "replace" | "traverse" | undefined} */
  let cause;
  const { navigation } = /** @type {any} */ (window);
  navigation?.addEventListener("currententrychange", (/** @type {any} */ event) => (cause = event.navigationType));
  addEventListener("popstate", (event) => {
    if (Object(event).hasUAVisualTransition) skipTransitions();
    const entry = currentEntry();
    // Without the Navigation API: a link adds an entry, unless it names the current address.
    const { closed, opened } = stack.arrive(entry, cause ?? (entry.address === stack.address ? "replace" : "push"));
    closeAll(closed, true);
    if (opened !== undefined) openAddress(opened);
  });
}

/** Lets the layers change without a movement in the next frame, because the browser has played one, as Safari does for a swipe. */
function skipTransitions() {
  const { classList } = document.documentElement;
  classList.add("swiped");
  requestAnimationFrame(() => requestAnimationFrame(() => classList.remove("swiped")));
}

/** Returns the topmost layer that is a modal dialog, or a part of one. */
const topModalLayer = () => stack.layers.findLast(({ element }) => element?.closest("dialog:modal"));

/**
 * Escape and Android's Back reach a modal dialog directly. With `closedby`, they go to the stack instead:
 *
 * - A page can refuse only one of them for each gesture. The second one would close a dialog with all its pages.
 * - In Chromium, neither has an effect after a dialog that is not modal has opened, such as a small call.
 */
function shieldDialogs() {
  const top = topModalLayer()?.element;
  const isShielded = !!top && (!top.matches("dialog") || !!document.querySelector("dialog[open]:not(:modal)"));
  for (const { element } of stack.layers) {
    if (!(element instanceof HTMLDialogElement) || element.hasAttribute("closedby") === isShielded) continue;
    if (isShielded) element.setAttribute("closedby", "none");
    else element.removeAttribute("closedby");
  }
}

/** @param {KeyboardEvent} event */
function escapeShielded(event) {
  const { key, target } = event;
  const top = key === "Escape" && !event.defaultPrevented ? topModalLayer() : undefined;
  if (!top?.element?.closest("[closedby]")) return;
  // The browser empties a search field first.
  if (target instanceof HTMLInputElement && target.type === "search" && target.value) return;
  event.preventDefault();
  goBackFrom(top);
}

/** Closes the menu or page of a dialog first: in the third column, and in browsers without `closedby`. @param {Event} event */
function closeInsideDialog(event) {
  const { target } = event;
  if (!(target instanceof HTMLDialogElement) || !event.cancelable) return;
  const inner = stack.layers.findLast(({ element }) => element && element !== target && target.contains(element));
  if (!inner) return;
  event.preventDefault();
  goBackFrom(inner);
}

/** @param {OpenLayer} layer */
function goBackFrom(layer) {
  const closed = stack.remove((each) => each === layer);
  closeAll(closed, true);
}

/** @param {OpenLayer[]} layers Removed layers, the topmost first. @param {boolean} [isBack] */
function closeAll(layers, isBack = false) {
  updateSoon();
  for (const layer of layers) layer.close(isBack && layer === layers.at(-1));
}

/** A call that becomes small stays open, but is no layer. @param {HTMLDialogElement} dialog */
const isLayer = (dialog) => dialog.matches(":modal") || (nonModal.has(dialog) && dialog.open && dialog.isConnected);

/** @param {HTMLDialogElement} dialog */
function addDialog(dialog) {
  if (stack.layers.some(({ element }) => element === dialog)) return;
  openLayer({ element: dialog, close: () => isLayer(dialog) && dialog.close() });
}

function addModalDialogs(records = dialogs?.takeRecords() ?? []) {
  for (const { target } of records) if (target instanceof HTMLDialogElement && isLayer(target)) addDialog(target);
}

/** A layer that opens in the same task takes the entry of one that has closed. */
function updateSoon() {
  if (isUpdateDue) return;
  isUpdateDue = true;
  queueMicrotask(() => {
    closeLayers(({ element }) => element instanceof HTMLDialogElement && !isLayer(element));
    isUpdateDue = false;
    shieldDialogs();
    perform(dialogs ? stack.steps(currentEntry()) : []);
    for (const listener of listeners) listener();
  });
}

/** @param {import("./layer-stack.js").Step[]} steps */
function perform(steps) {
  if (!stack.isTraversing) {
    clearTimeout(timer);
    for (const resolve of waiting.splice(0)) resolve();
  }
  if (steps.length && stack.isTraversing) {
    clearTimeout(timer);
    timer = window.setTimeout(() => perform(stack.timeOut(currentEntry())), TRAVERSAL_MS);
  }
  for (const step of steps) {
    if (step.type === "go") history.go(step.delta);
    else history[`${step.type}State`]({ depth: step.depth }, "", location.pathname + location.search + step.address);
  }
  if (steps.at(-1)?.type === "push") noteNewEntry();
  const top = stack.layers.at(-1);
  // A modal dialog has a watcher of its own.
  watchBackKey(top && !top.element?.matches(":modal") ? () => goBackFrom(top) : undefined);
}
