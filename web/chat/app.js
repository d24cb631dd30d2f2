// Start of the chat: opens the library, shows the sign-in or the conversations, and handles addresses and keys.

import { loadFiles, openChat } from "../client/internal.js";
import { t } from "./i18n/translation.js";
import { attention } from "./ui/attention.js";
import { forgetSmallAvatars } from "./ui/avatar.js";
import { demoLogin } from "./demo/demo.js";
import { bdi, el } from "./ui/element.js";
import { hideComposingKeys, shortcutOf } from "./ui/keys.js";
import { closeLayers, listAddress, openLayer, setListAddress, startLayers } from "./ui/layers.js";
import { followSession } from "./account/expired-session.js";
import { SignIn } from "./account/sign-in.js";
import { isBackFromProvider, watchSessionEnd } from "./account/sign-on.js";
import { keepStories } from "./stories/inbox.js";
import { untilNodeAnswers } from "./ui/node-answer.js";
import { TalkList } from "./list/talk-list.js";
import { markNewVoiceMessages } from "./media/unheard-voice.js";
import { isMissingModule, offerReload, reasonOf, toast, toastError } from "./ui/toast.js";
import { guideToServer } from "./ui/server.js";
import { signInOptions } from "./ui/sign-in-options.js";
import { skeleton } from "./ui/placeholders.js";
import { answerSettled } from "./ui/settled-page.js";
import { cancelColumn, sideColumn } from "./ui/side-column.js";
import { fitTextAreas } from "./ui/text-area.js";
import { followKeyboard } from "./ui/viewport.js";

/** @typedef {import("../client/rookery.js").Conv} Conv */
/** @typedef {import("./conversation/talk-view.js").TalkView} TalkView */

/** Time in which the sign-in form has the network for itself, in milliseconds. */
const FORM_FIRST_MS = 1_000;

/**
 * Modules of the sheets by name. Each defines the element `<{name}-sheet>`.
 *
 * @type {Record<string, () => Promise<unknown>>}
 */
const SHEETS = {
  bots: () => import("./people/bots-sheet.js"),
  calls: () => import("./list/collection-sheets.js"),
  export: () => import("./archive/export-sheet.js"),
  contact: () => import("./cards/contact-sheet.js"),
  forward: () => import("./conversation/forward-sheet.js"),
  group: () => import("./people/group-sheet.js"),
  import: () => import("./archive/import-sheet.js"),
  invitations: () => import("./people/invitations-sheet.js"),
  "message-info": () => import("./conversation/message-info-sheet.js"),
  move: () => import("./recovery/move-sheet.js"),
  "new-group": () => import("./people/new-group-sheet.js"),
  "new-talk": () => import("./list/new-talk-sheet.js"),
  payment: () => import("./payments/sheet.js"),
  person: () => import("./people/person-sheet.js"),
  report: () => import("./people/report-sheet.js"),
  reset: () => import("./account/reset-sheet.js"),
  search: () => import("./list/search-sheet.js"),
  settings: () => import("./account/settings-sheet.js"),
  starred: () => import("./list/collection-sheets.js"),
  "story-audience": () => import("./stories/audience-sheet.js"),
};

const failedStart = el("div", { class: "start-line", role: "alert" });

let loadRest = () => {};
/** Resolves when the list or the sign-in form is shown. Other modules would delay them. @type {Promise<void>} */
const firstPage = new Promise((resolve) => {
  loadRest = resolve;
});
document.addEventListener("shown", () => setTimeout(loadRest, FORM_FIRST_MS));

/** Class of the view of a conversation. The list does not wait for it. @type {(new () => TalkView) | undefined} */
let View;
const viewing = firstPage
  .then(() => import("./conversation/talk-view.js"))
  .then((part) => {
    View = part.TalkView;
  }, notLoaded);

// browser-check.js shows a notice instead, if this browser or address cannot encrypt.
await /** @type {{ browserAccepted?: Promise<unknown> }} */ (window).browserAccepted;

/** Id of the content that another app has shared. A reload must not ask for it again. */
const sharedId = /^#share\/(.+)/.exec(location.hash)?.[1];
if (sharedId) history.replaceState(null, "", location.pathname);

const login = location.hash.startsWith("#demo/") ? await demoLogin() : undefined;
/**
 * The encryption loads after the first paint, or with the first message. If its file is missing, messages wait until the
 * user reloads the page.
 *
 * @returns {Promise<import("../client/rookery.js").Seal>}
 */
const encryption = () =>
  import("./encryption/encryption.js").then(
    (part) => part.startEncryption(chat, showFailure),
    (error) => new Promise(() => notLoaded(error)),
  );
const chat = openChat({
  url: location.origin,
  login,
  requests: true,
  keepOrder: true,
  attention,
  compressVideo: async (file, options) => {
    // The service worker does not store this module, and browsers remember a failed import.
    await untilNodeAnswers(options.signal);
    return (await import("./media/video-compression.js")).compressVideo(file, options);
  },
  keepFiles: async (file) => (await import("./media/file-space.js")).spaceFor(chat, file),
  signedOut: isBackFromProvider,
  seal: {
    close: async (...given) => (await encryption()).close(...given),
    open: async (message) => (await encryption()).open(message),
    get ready() {
      return encryption().then((seal) => seal.ready);
    },
  },
});
chat.on("undone", (conv, refusal) =>
  ["already_sent", "not_erased"].includes(refusal.reasonCode ?? "") ? showKept(conv, refusal) : toastError(refusal),
);
guideToServer(chat);
keepStories(chat);
markNewVoiceMessages(chat);
watchSessionEnd(chat);

/** Says that a deleted message stays with its recipients, as soon as the user looks. @param {Conv} conv @param {unknown} refusal */
function showKept(conv, refusal) {
  if (document.hidden) document.addEventListener("visibilitychange", () => showKept(conv, refusal), { once: true });
  else toast(reasonOf(refusal), { label: t("Show"), run: () => open(conv) });
}

/** Creates the elements of a signed-in user. */
function layout() {
  const list = Object.assign(new TalkList(), { chat });
  const place = el("main", { class: "place" });
  const line = el("div", { class: "link-place" }, failedStart);
  /** Keeps the place of a notice until its module arrives. @param {Promise<Node>} arriving */
  const add = async (arriving) => line.appendChild(new Text()).replaceWith(await arriving);
  /** @template {HTMLElement} T @param {new () => T} Notice */
  const notice = (Notice) => Object.assign(new Notice(), { chat });
  // Most visits see none of these notices. A phone shows only the first one, so the most urgent comes first.
  const lines = Promise.all([
    add(viewing.then(() => import("./media/player-line.js")).then(({ PlayerLine }) => new PlayerLine())),
    add(firstPage.then(() => import("./list/connection-line.js")).then(({ LinkLine }) => notice(LinkLine))),
    add(viewing.then(() => import("./list/storage-line.js")).then(({ StorageLine }) => notice(StorageLine))),
    add(viewing.then(() => import("./account/account-line.js")).then(({ AccountLine }) => notice(AccountLine))),
    add(viewing.then(() => import("./encryption/device-line.js")).then(({ DeviceLine }) => notice(DeviceLine))),
    add(viewing.then(() => import("./recovery/backup-line.js")).then(({ BackupLine }) => new BackupLine())),
    add(viewing.then(() => import("./list/moved-line.js")).then(({ MovedLine }) => notice(MovedLine))),
    add(
      viewing
        .then(() => import("./prompts/prompt-owner.js"))
        .then(({ PromptOwner }) => Object.assign(notice(PromptOwner), { list })),
    ),
  ]).then(() => true, notLoaded);
  return { list, place, lines, app: el("div", { class: "app" }, line, list, place) };
}
let { list, place, lines, app } = layout();
/** @type {TalkView | undefined} */
let view;
/** The open conversation, and the end of its layer. @type {{ conv: Conv, release: () => void } | undefined} */
let talking;

/** Modules that the first page does not wait for. Resolves with whether all have arrived. */
const modules = firstPage
  .then(() => new Promise((resolve) => setTimeout(resolve)))
  .then(loadModules)
  .then(() => true, notLoaded);

answerSettled(/** @type {import("../client/internal.js").Client} */ (chat));
chat.link.subscribe(({ state }) => {
  followSession(chat);
  const signIn = /** @type {SignIn | null} */ (document.querySelector("body > sign-in"));
  if (state === "signed-out") {
    if (signIn) return;
    startLayers();
    // Nothing of this user stays for the next one. A visitor who followed a link to a person signs in first.
    closeLayers();
    if (conversationOf(listAddress())?.startsWith("g:")) setListAddress("");
    takeBotLink();
    delete document.documentElement.dataset.ready;
    app.remove();
    forgetSmallAvatars();
    ({ list, place, lines, app } = layout());
    view = undefined;
    document.body.prepend(Object.assign(new SignIn(), { chat }));
  } else if (chat.me.value && !app.isConnected) {
    signIn?.remove();
    document.body.prepend(app);
    startLayers();
    takeBotLink();
    followAddress();
    loadRest();
    void markReady(signIn?.attempt);
  }
});

/**
 * Sets `data-ready` on `<html>` when all modules are loaded, and the account has its name and keys.
 *
 * @param {Promise<unknown>} [signingIn]
 */
async function markReady(signingIn) {
  const shown = app;
  const [hasModules, hasLines] = await Promise.all([modules, lines, viewing, signingIn]);
  if (!hasModules || !hasLines || !View) return;
  const { keysSetUp } = await import("./encryption/encryption.js");
  if ((await keysSetUp()) && shown.isConnected) document.documentElement.dataset.ready = "";
}

/** Shows a failure above the list, and returns the function that removes it. @param {unknown} error */
function showFailure(error) {
  console.warn("cannot load a part of the page:", error);
  if (failedStart.hasChildNodes()) return () => {};
  failedStart.append(
    el("span", {}, t("The page was not loaded completely."), " ", bdi(String(error))),
    el("button", { type: "button", text: t("Reload"), onclick: () => location.reload() }),
  );
  document.body.classList.add("incomplete");
  return () => {
    failedStart.replaceChildren();
    document.body.classList.remove("incomplete");
  };
}

/** Handles a module that has not arrived. The page works without it, as far as it can. @param {unknown} error */
function notLoaded(error) {
  showFailure(error);
  return false;
}

/**
 * Some programs write the colon of a copied address as `%3A`.
 *
 * @param {string} hash
 */
function conversationOf(hash) {
  const name = hash.slice(1).replace(/%3a/i, ":");
  return /^[ug]:[\w.-]+$/.test(name) ? /** @type {Conv} */ (name) : undefined;
}

/** Shows the open conversation, or the place where one would be. */
function show() {
  const conv = talking?.conv;
  app.classList.toggle("talking", conv !== undefined);
  list.current = conv;
  if (view?.isConnected && view.conv === conv) return;
  sideColumn()?.close();
  if (conv && !View) {
    place.replaceChildren(skeleton("bubbles", 9));
    return void viewing.then(() => (View ? show() : place.replaceChildren()));
  }
  if (!conv && view && matchMedia("(width < 700px)").matches) {
    // On a phone, the conversation moves out first.
    const old = view;
    view = undefined;
    setTimeout(() => old.remove(), 250);
    return;
  }
  view = conv && View && Object.assign(new View(), { chat, conv });
  const shortcut = /Mac/.test(navigator.userAgent) ? "⌘K" : t("Ctrl+K");
  place.replaceChildren(
    view ??
      el(
        "div",
        { class: "empty" },
        el("img", { src: "icon.svg", alt: "", width: 88, height: 88 }),
        el("b", { text: t("Select a chat") }),
        el("span", { text: t("{shortcut} finds people and groups.", { shortcut }) }),
        document.createElement("first-steps"),
      ),
  );
  // A phone would cover half of the messages with its keyboard.
  if (matchMedia("(hover: hover)").matches) view?.focus();
}

/** Shows the conversation that the address names, or else the list. */
function followAddress() {
  const conv = conversationOf(listAddress());
  if (!conv) return show();
  setListAddress("");
  open(conv);
}
window.addEventListener("open-address", () => {
  // The next conversation takes the place of the open one without a movement.
  const isConversation = !!conversationOf(listAddress());
  closeLayers(({ address }) => !(address && isConversation));
  takeBotLink();
  if (app.isConnected) followAddress();
});

/** Explains the link of a bot, and removes its secret from the address. */
function takeBotLink() {
  if (!listAddress().startsWith("#bot/")) return;
  const address = new URL(listAddress(), location.href).href;
  setListAddress("");
  firstPage
    .then(() => import("./people/bot-link.js"))
    .then(({ explainBotLink }) => explainBotLink(address))
    .catch(toastError);
}

/** Opens a conversation in the place of the open one, so Back leads to the list. @param {Conv} conv */
function open(conv) {
  if (talking?.conv === conv || !app.isConnected) return;
  talking?.release();
  const close = () => {
    talking = undefined;
    show();
  };
  talking = { conv, release: openLayer({ address: `#${conv}`, element: place, close }) };
  show();
}

/** On a phone, the conversation can take the focus only after it has moved in. */
async function focusInput() {
  await viewing;
  await Promise.allSettled(place.getAnimations().map(({ finished }) => finished));
  view?.focus();
}

window.addEventListener("unhandledrejection", ({ reason }) => {
  if (isMissingModule(reason)) offerReload();
});

document.addEventListener("open-sheet", (event) => {
  const { detail } = /** @type {CustomEvent} */ (event);
  Promise.all([import("./ui/sheet.js"), SHEETS[detail.name]()])
    .then(([{ openSheet }]) => openSheet(chat, detail))
    .catch(toastError);
});
document.addEventListener("leave-group", (event) => {
  const { detail: talk } = /** @type {CustomEvent} */ (event);
  import("./people/group-exit.js").then(({ confirmLeaveGroup }) => confirmLeaveGroup(chat, talk)).catch(toastError);
});
document.addEventListener("load-avatar", (event) => {
  const { avatar, large, show } = /** @type {CustomEvent} */ (event).detail;
  import("./ui/avatar-cache.js")
    .then(({ loadAvatar }) => loadAvatar(chat, avatar, large))
    .then(show, () => {
      // Without the picture, the initials stay.
    });
});
document.addEventListener("open-talk", (event) => {
  const { conv, mid, focusesInput, shared } = /** @type {CustomEvent} */ (event).detail;
  open(conv);
  if (shared) viewing.then(() => view?.receive(shared)).catch(toastError);
  if (focusesInput) void focusInput();
  if (mid) setTimeout(() => void view?.reveal(mid), 0);
});
document.addEventListener("new-story", () => {
  import("./stories/editor.js").then(({ openEditor }) => openEditor(chat)).catch(toastError);
});
document.addEventListener("close-talk", () => closeLayers(({ isList }) => !isList));

document.addEventListener("click", (event) => {
  // Links of the list open like any other conversation, so that the history stays short.
  const link = /** @type {Element} */ (event.target).closest("talk-list a");
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  const conv = conversationOf(/** @type {HTMLAnchorElement} */ (link).hash);
  if (conv) open(conv);
});

followKeyboard();
fitTextAreas();
hideComposingKeys(window);
document.addEventListener("keydown", (event) => {
  if (!app.isConnected || document.querySelector("dialog:modal")) return;
  const { key, altKey, shiftKey } = event;
  const command = event.ctrlKey || event.metaKey;
  if (command && !altKey && shortcutOf(event) === "k") list.search();
  else if (altKey && !command && (key === "ArrowUp" || key === "ArrowDown")) {
    const next = list.neighbour(key === "ArrowUp" ? -1 : 1, shiftKey);
    if (next) open(next);
  } else if (key === "Escape" && sideColumn() && !view?.needsEscape) cancelColumn();
  else if (key === "Escape") view?.escape();
  else return;
  event.preventDefault();
});

async function loadModules() {
  const stories = import("./stories/strip.js").catch(notLoaded);
  void encryption();
  const [{ startNotifications }, { followInvites }, { registerServiceWorker }, { receiveCalls }, { shareChoices }] =
    await Promise.all([
      import("./notifications/notifications.js"),
      import("./people/invite-links.js"),
      import("./updates.js"),
      import("./calls/loader.js"),
      import("./messages/disappearing.js"),
    ]);
  startNotifications(chat);
  receiveCalls(chat);
  followInvites(chat);
  shareChoices(chat);
  // The options have the operator's name and the erase time, which error messages and menus need at once.
  chat.link.subscribe(({ state }) => state === "live" && void signInOptions());
  if (sharedId) (await import("./shares/shared-content.js")).receiveShared(chat, sharedId);
  await registerServiceWorker(chat).catch((error) => console.warn("cannot register the service worker:", error));
  await Promise.all([
    stories,
    import("./list/first-steps.js"),
    import("./ui/focus-keeper.js").then(({ keepFocus }) => keepFocus()),
    // Deletes the opened files of erased messages, even if the user opens no other file.
    loadFiles().then(({ filesOf }) =>
      chat.me.subscribe((me) => {
        if (me) filesOf(chat);
      }),
    ),
    // With these in memory, the first menu opens at once.
    import("./conversation/message-menu.js"),
    import("./conversation/compose-menu.js"),
    import("./media/voice-recorder.js"),
  ]);
}
