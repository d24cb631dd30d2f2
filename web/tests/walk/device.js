// Device in a walk: a browser profile with tabs, each of which runs the library as the web chat does.

import { Disk } from "./disk.js";
import { Locks } from "./locks.js";
import { globalsOf } from "./page.js";
import { Proxy } from "./proxy.js";
import { Scope } from "./scope.js";

export const PASSWORD = "correct horse";

export class Device {
  disk = new Disk();
  locks = new Locks();
  proxy = new Proxy();
  channels = new Set();
  tabs = [];
  /** Ids of the messages that a tab has decrypted. */
  decrypted = new Set();
  /** Number of times that the disk has become full. */
  fillings = 0;
  isOffline = false;
  isLost = false;
  /** Real time of its first start. */
  createdAt = Date.now();

  constructor(world, user, load) {
    Object.assign(this, { world, user, load });
    this.name = `${user}${world.devices.filter((other) => other.user === user).length + 1}`;
    world.devices.push(this);
  }

  get login() {
    return { user: this.user, password: PASSWORD };
  }

  get subtle() {
    return this.world.subtle;
  }

  /** A tab reports that it waits for its storage. */
  blocked() {
    this.world.errors.push(new Error(`another tab blocks ${this.name}`));
  }

  /** Opens another tab. Returns it when it knows the state of its keys, or has had time to. */
  async open() {
    const tab = new Tab(this);
    this.tabs.push(tab);
    await this.world.clock.until(() => !tab.isOpen || (tab.chat.me.value && tab.keys !== "starting"), 4);
    this.id ??= tab.chat.me.value?.device;
    return tab;
  }

  close() {
    for (const tab of [...this.tabs]) tab.close();
  }

  lose() {
    this.isLost = true;
    this.close();
  }

  setOffline(isOffline) {
    this.isOffline = isOffline;
    for (const tab of this.tabs) {
      if (isOffline) for (const socket of tab.sockets) socket.terminate();
      else tab.deliver(() => tab.chat.reconnect());
    }
  }

  /** Ends all troubles of this device, and returns a tab that has had time to connect. */
  async repair() {
    Object.assign(this.disk, { delay: 0, isFull: false });
    this.proxy.repair();
    for (const tab of this.tabs) {
      tab.writesLeft = tab.writesUntilFreeze = Infinity;
      tab.resume();
    }
    this.setOffline(false);
    const tab = this.tabs[0] ?? (await this.open());
    await this.world.clock.until(() => tab.isLive && tab.chat.storage.value === "ok");
    return tab;
  }
}

export class Tab extends Scope {
  #watched = new Set();

  constructor(device) {
    super(device);
    const { world, login } = device;
    this.modules = device.load(globalsOf(this));
    const seal = {
      close: async (conv, content, cid) => {
        const sealed = content.kind === ".state" ? content : await this.seal.close(conv, content, cid);
        world.model.sealed(sealed.body, content, device);
        return sealed;
      },
      open: async (message) => {
        const content = await this.seal.open(message).catch(() => ({ kind: message.kind, body: "" }));
        if (content?.body) device.decrypted.add(message.mid);
        return content;
      },
    };
    this.chat = this.modules.openChat({ url: world.url, login, seal, keepOrder: true, requests: world.hasRequests });
    this.chat.storage.subscribe((state) => {
      if (state === "blocked") device.blocked();
    });
    this.seal = this.modules.openSeal(this.chat);
    this.seal.device.subscribe(({ state }) => {
      if (state !== "active" || device.isAnnounced) return;
      device.isAnnounced = true;
      void this.modules.announce(this.chat, this.seal);
    });
  }

  get keys() {
    return this.seal.device.value.state;
  }

  get isLive() {
    return this.isOpen && this.chat.link.value.state === "live";
  }

  get isActive() {
    return this.isOpen && this.keys === "active";
  }

  /** Runs an action while time passes. Returns whether it has succeeded. */
  async tries(action, jumps) {
    let hasSucceeded;
    void (async () => this.isOpen && action())().then(
      () => (hasSucceeded = this.isOpen),
      (error) => {
        hasSucceeded = false;
        this.world.log(`${this.device.name} fails: ${error.message}`);
      },
    );
    await this.world.clock.until(() => hasSucceeded !== undefined || !this.isOpen, jumps);
    return !!hasSucceeded;
  }

  /** Opens a conversation for the life of this tab, and returns the messages on the screen. */
  screen(conv) {
    const { messages } = this.chat.talk(conv);
    if (!this.#watched.has(conv)) messages.subscribe(() => {});
    this.#watched.add(conv);
    return messages.value.filter(({ change }) => !change);
  }

  /** Opens conversations, and scrolls each to its start. */
  scroll(convs, jumps) {
    const toStart = async (conv) => {
      this.screen(conv);
      while (await this.chat.talk(conv).earlier());
    };
    return this.tries(() => Promise.all(convs.map(toStart)), jumps);
  }
}
