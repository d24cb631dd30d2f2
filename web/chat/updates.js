// Updates: registers the service worker, and changes to another version of the page when no tab is busy. That happens
// at the start of a page, at the user's request, or once no tab is in use.

import { loadFiles } from "../client/internal.js";
import { followAddedNodes } from "./added-nodes.js";
import { encryption, requests } from "./encryption/encryption.js";
import { chooseLanguage, languageSetting } from "./i18n/language.js";
import { t } from "./i18n/translation.js";
import { player } from "./media/voice-player.js";
import { countTabsInUse, updateWhenUnused } from "./tab-use.js";
import { beginBusy, isAnyBusy, reloadWhenIdle } from "./ui/busy-tabs.js";
import { toast } from "./ui/toast.js";
import { updateFinder } from "./update-finder.js";

/** @import { Chat } from "../client/rookery.js" */
/** @import { Client } from "../client/internal.js" */

const SCRIPT = "sw.js";
const HOUR = 3_600_000;
const JUST_OPENED = 5_000;
/** Interval in which a requested update looks whether the tabs are still busy. All times are in milliseconds. */
const LOOK_EVERY = 1_000;
/** Time after the last key in which the user counts as typing. The draft is stored by then. */
const TYPING = 1_500;

const pause = () => new Promise((resolve) => setTimeout(resolve, LOOK_EVERY));

/** Without a service worker (plain `http` under a name), the page works, but not offline. @param {Chat} chat */
export async function registerServiceWorker(chat) {
  const client = /** @type {Client} */ (chat);
  const reload = () => void reloadWhenIdle(client);
  watchUnsent(client);
  const noteWork = updateWhenUnused(() => readTab(client), updateFinder(chat, reload));
  // Other devices can give a hidden tab work.
  requests.subscribe(noteWork);
  encryption.subscribe((running) => {
    for (const part of [running?.device, running?.earlier, running?.backup]) part?.subscribe(noteWork);
  });
  // Safari keeps a page that was left in memory. It has lost its locks, and has missed the notices of other tabs.
  addEventListener("pageshow", ({ persisted }) => persisted && reload());
  const { serviceWorker } = navigator;
  if (!serviceWorker) return;
  followAddedNodes(client);
  // The policy of the page allows the address of this one script.
  const { trustedTypes } = /** @type {any} */ (window);
  const policy = trustedTypes?.createPolicy("worker", { createScriptURL: () => SCRIPT });
  let { controller } = serviceWorker;
  const isFirstVisit = !controller;
  serviceWorker.addEventListener("controllerchange", () => {
    // The files of two versions do not fit together, so all tabs reload.
    if (controller) reload();
    ({ controller } = serviceWorker);
  });
  controller?.postMessage({ isStarted: true });
  const registration = await serviceWorker.register(policy ? policy.createScriptURL("") : SCRIPT);
  // A worker cannot read the setting.
  void serviceWorker.ready.then(({ active, waiting }) => {
    for (const worker of [active, waiting]) worker?.postMessage({ language: chooseLanguage(languageSetting()) });
  });
  if (!isFirstVisit) {
    void updateOrOffer(registration);
    controller?.postMessage("refresh");
    registration.addEventListener("updatefound", () => {
      const next = registration.installing;
      next?.addEventListener("statechange", () => {
        if (next.state !== "installed") return;
        // A page that has just been opened changes at once. Later, this would disturb its user.
        if (performance.now() < JUST_OPENED) void updateOrOffer(registration);
        else offerUpdate(registration);
      });
    });
  }
  let asked = Date.now();
  document.addEventListener("visibilitychange", () => {
    if (document.hidden) return;
    offerUpdate(registration);
    if (Date.now() - asked < HOUR) return;
    asked = Date.now();
    registration.update().catch(() => {
      // The device is offline. A later return to the tab asks again.
    });
  });
}

/** @param {Client} chat @returns {Promise<import("./tab-use.js").Tab>} */
async function readTab(chat) {
  const { filesOf } = await loadFiles();
  return {
    chat,
    files: chat.me.value && filesOf(chat),
    encryption: encryption.value,
    requests: requests.value,
    player,
  };
}

/** Marks the tab as busy during uploads, and while the user types. @param {Client} chat */
function watchUnsent(chat) {
  /** @type {(() => void) | undefined} */
  let endUpload;
  // Each change of the outbox changes the list.
  chat.conversations.subscribe(() => {
    if (chat.data.isUploading) return void (endUpload ??= beginBusy());
    endUpload?.();
    endUpload = undefined;
  });
  /** @type {(() => void) | undefined} */
  let endTyping;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  document.addEventListener("input", () => {
    endTyping ??= beginBusy();
    clearTimeout(timer);
    timer = setTimeout(() => {
      endTyping?.();
      endTyping = undefined;
    }, TYPING);
  });
}

/** Updates a page that has just been opened, and so is in use itself. @param {ServiceWorkerRegistration} registration */
async function updateOrOffer(registration) {
  if ((await isAnyBusy()) || (await countTabsInUse()) > 1) offerUpdate(registration);
  else registration.waiting?.postMessage("activate");
}

/** @param {ServiceWorkerRegistration} registration */
function offerUpdate(registration) {
  if (registration.waiting && !document.hidden)
    toast(t("Rookery was updated."), { label: t("Reload"), run: () => void update(registration) });
}

/** The next version deletes the files of this one, and a busy tab may still need them. @param {ServiceWorkerRegistration} registration */
async function update(registration) {
  if (await isAnyBusy()) toast(t("Rookery reloads when your call, recording or upload is over."));
  while (await isAnyBusy()) await pause();
  registration.waiting?.postMessage("activate");
}
