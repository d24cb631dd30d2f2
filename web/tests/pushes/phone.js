// Phone: a browser profile that runs the web chat's service worker, and the notification code of its tab, without a screen.

import { WEB } from "../../bundler/bundle.js";
import { Disk } from "../walk/disk.js";
import { libraryOf } from "../walk/library.js";
import { Locks } from "../walk/locks.js";
import { globalsOf } from "../walk/page.js";
import { Proxy } from "../walk/proxy.js";
import { Scope } from "../walk/scope.js";

const TAB = `
  export { openChat } from "./client/rookery.js";
  export { attention } from "./chat/ui/attention.js";
  export { setTextShown, startNotifications } from "./chat/notifications/notifications.js";`;

const nothing = (...names) => names.map((name) => `export const ${name} = () => {};`).join("\n");

/** The page has no elements, and has had no tap that would allow it a sound of its own. */
const STUBS = {
  "chat/ui/speaker.js": `export const playMelody = async () => false; ${nothing("unlockSpeakerByTaps")}`,
  "chat/ui/avatar.js": "export const smallAvatars = {};",
  "chat/ui/avatar-cache.js": nothing("loadAvatar"),
  "chat/ui/busy-tabs.js": nothing("isBusy"),
  "chat/ui/layers.js": nothing("openAddress"),
  "chat/ui/toast.js": nothing("toast", "toastError"),
};

const GLOBALS = ["addEventListener", "document", "location", "Notification", "PointerEvent", "self", "window"];

/** Returns the scripts of the worker and of the tab, with a planted bug if one is given. */
export async function scriptsOf(bug = undefined) {
  const build = (entry) => libraryOf(WEB, bug, entry, { globals: GLOBALS, stubs: STUBS });
  const [worker, tab] = await Promise.all([build('import "./chat/sw.js";'), build(TAB)]);
  return { worker, tab };
}

export class Phone {
  name = "phone";
  disk = new Disk();
  locks = new Locks();
  proxy = new Proxy();
  channels = new Set();
  /** Running scopes. */
  tabs = [];
  /** Whether the nodes are out of reach. The push service may still get through. */
  isOffline = false;
  #worker;
  #page;

  constructor(world, scripts, tray) {
    Object.assign(this, { world, scripts, tray, subtle: {} });
  }

  /** The open tab, if there is one. */
  get page() {
    return this.#page?.isOpen ? this.#page : undefined;
  }

  /** Hands an event to the service worker, which starts if necessary. Resolves at the end of the event. */
  async tellWorker(type, event) {
    if (!this.#worker?.isOpen) this.#worker = new Worker(this);
    const waits = [];
    this.#worker.listeners[type]({ ...event, waitUntil: (wait) => waits.push(wait) });
    await Promise.all(waits);
  }

  endWorker() {
    this.#worker?.close();
  }

  /** Opens the tab in front. */
  open() {
    this.#page = new Page(this);
    return this.#page;
  }

  close() {
    for (const scope of [...this.tabs]) scope.close();
  }
}

/** Scope with the globals that a worker and a page share. */
class PhoneScope extends Scope {
  constructor(phone) {
    super(phone);
    phone.tabs.push(this);
    this.registration = phone.tray.registrationFor(this);
    this.globals = { ...globalsOf(this), location: new URL(phone.world.url) };
    Object.assign(this.globals.navigator, { userAgent: phone.tray.platform.userAgent, languages: ["en"] });
  }
}

class Worker extends PhoneScope {
  listeners = {};

  constructor(phone) {
    super(phone);
    const windows = () => (phone.page ? [phone.page.asClient] : []);
    const self = {
      FILES: {},
      registration: this.registration,
      clients: { matchAll: async () => windows() },
      addEventListener: (type, listener) => (this.listeners[type] = listener),
    };
    phone.scripts.worker({ ...this.globals, self });
  }
}

class Page extends PhoneScope {
  #document = Object.assign(new EventTarget(), { hidden: false, querySelector() {} });
  #serviceWorker = new EventTarget();

  constructor(phone) {
    super(phone);
    const { url, login, subscription } = phone.world;
    this.#document.hasFocus = () => !this.#document.hidden;
    const registration = {
      ...this.registration,
      active: { postMessage: (data) => void this.work(phone.tellWorker("message", { data })) },
      pushManager: { subscribe: async () => subscription, getSubscription: async () => null },
    };
    const getRegistration = async () => registration;
    this.globals.navigator.serviceWorker = Object.assign(this.#serviceWorker, {
      getRegistration,
      ready: getRegistration(),
    });
    const window = { ...this.globals, document: this.#document, Notification: { permission: "granted" } };
    this.modules = phone.scripts.tab({ ...window, window, PointerEvent: class {} });
    // A stored session needs no login.
    const given = phone.disk.valuesOf("self").length ? {} : { login };
    this.chat = this.modules.openChat({ url, ...given, requests: true, attention: this.modules.attention });
    this.modules.startNotifications(this.chat);
  }

  get isHidden() {
    return this.#document.hidden;
  }

  setHidden(isHidden) {
    this.#document.hidden = isHidden;
    this.#document.dispatchEvent(new Event("visibilitychange"));
  }

  /** The page as the worker sees it. */
  get asClient() {
    const postMessage = (data) =>
      this.deliver(() => this.#serviceWorker.dispatchEvent(new MessageEvent("message", { data })));
    return { url: `${this.world.url}/chat/`, postMessage };
  }
}
