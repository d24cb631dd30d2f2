// Scope of a script on a device in a walk: a tab or a service worker, which can freeze or end at any moment.

import { Delays } from "./delays.js";

const never = () => new Promise(() => {});

export class Scope {
  isOpen = true;
  /** Number of writes after which this tab crashes. */
  writesLeft = Infinity;
  /** Number of writes after which the browser freezes this tab. */
  writesUntilFreeze = Infinity;
  sockets = new Set();
  events = new EventTarget();
  /** Tasks that wait for the end of a freeze. Undefined while the tab is awake. */
  #postponed;

  constructor(device) {
    Object.assign(this, { device, world: device.world });
    this.delays = new Delays(device.world.seed, device.name);
  }

  get isFrozen() {
    return !!this.#postponed;
  }

  freeze() {
    if (!this.isOpen || this.isFrozen) return;
    this.world.log(`${this.device.name} has a frozen tab`);
    this.events.dispatchEvent(new Event("freeze"));
    this.#postponed = new Set();
  }

  resume() {
    const tasks = this.#postponed;
    if (!tasks || !this.isOpen) return;
    this.#postponed = undefined;
    this.events.dispatchEvent(new Event("resume"));
    for (const task of tasks) this.deliver(task);
  }

  /** Runs a task of the page now, or after its freeze. */
  deliver(task) {
    if (this.#postponed) this.#postponed.add(task);
    else if (this.isOpen) task();
  }

  startTimer(call, ms, repeats) {
    return this.isOpen ? this.world.clock.start(this, call, ms, repeats) : undefined;
  }

  /** Returns a promise that counts as running work, and never ends in a closed tab. */
  async work(promise) {
    const end = this.isOpen && this.world.clock.begin(this);
    const [{ value, reason, status }] = await Promise.allSettled([promise]);
    if (!this.isOpen) return never();
    end();
    while (this.isFrozen) await new Promise((resolve) => this.deliver(resolve));
    if (status === "rejected") throw reason;
    return value;
  }

  mayWrite() {
    if (this.writesUntilFreeze-- === 0) setImmediate(() => this.freeze());
    if (this.isOpen && this.writesLeft-- <= 0) {
      this.world.log(`${this.device.name} crashes`);
      this.close();
    }
    return this.isOpen;
  }

  /** Ends the tab at once, as a crash does. */
  close() {
    if (!this.isOpen) return;
    const { device } = this;
    this.isOpen = false;
    device.tabs = device.tabs.filter((tab) => tab !== this);
    this.world.clock.forget(this);
    for (const socket of this.sockets) socket.terminate();
    for (const channel of device.channels) if (channel.tab === this) channel.close();
    device.locks.release(this);
  }
}
