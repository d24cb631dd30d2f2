// Clock of all devices in a walk, which can jump ahead, and the record of their running work.

import { setTimeout as sleep } from "node:timers/promises";
import { browserDelay } from "../support/browser-delay.js";

/** Shortest time between two looks at the timers, or at the work. All times are in milliseconds. */
const TICK = 5;
/** Time without work after which no further event is expected. */
const CALM = 25;
/** Longest wait for calm. A device can be busy for good, for example while a node is down. */
const CALM_WAIT = 10_000;

export class Clock {
  #ahead;
  #timers = new Set();
  #work = new Set();
  #changes = 0;
  #jumped;
  /** Real timer for the next look at the timers, and its time on this clock. */
  #alarm;
  #alarmAt = Infinity;
  /** Ends the waits for the running work. */
  #waits = new Set();

  /** The clock begins with a `lead` over real time. `jumped` gets the whole lead and the length of each jump, before any timer fires. */
  constructor(lead = 0, jumped = undefined) {
    this.#ahead = lead;
    this.#jumped = jumped;
  }

  now = () => Date.now() + this.#ahead;
  elapsed = () => performance.now() + this.#ahead;

  /** Starts a timer, which ends with its owner. */
  start(owner, call, delay, repeats) {
    const ms = browserDelay(delay);
    const timer = { owner, call, ms, repeats, due: this.now() + ms };
    this.#timers.add(timer);
    this.#wakeAt(timer.due);
    return timer;
  }

  #wakeAt(due) {
    if (due >= this.#alarmAt) return;
    this.#alarmAt = due;
    clearTimeout(this.#alarm);
    this.#alarm = setTimeout(() => this.#fire(), Math.min(Math.max(due - this.now(), TICK), CALM_WAIT));
  }

  cancel = (timer) => void this.#timers.delete(timer);

  /** Records work. Returns the function that ends it. */
  begin(owner) {
    const work = { owner };
    this.#work.add(work);
    return () => {
      this.#changes++;
      this.#work.delete(work);
      this.#endWaits();
    };
  }

  /** Drops the timers and the work of an owner. */
  forget(owner) {
    for (const set of [this.#timers, this.#work]) for (const each of set) if (each.owner === owner) set.delete(each);
    this.#endWaits();
  }

  #endWaits() {
    if (!this.#work.size) for (const end of this.#waits) end();
  }

  /** Waits until the running work ends, at most until a real time. */
  #endOfWork(deadline) {
    return new Promise((resolve) => {
      const end = () => {
        clearTimeout(late);
        this.#waits.delete(end);
        resolve();
      };
      const late = setTimeout(end, deadline - Date.now());
      this.#waits.add(end);
    });
  }

  #fire() {
    const now = this.now();
    for (const timer of [...this.#timers].filter(({ due }) => due <= now).sort((a, b) => a.due - b.due)) {
      if (!this.#timers.has(timer) || timer.owner.isFrozen) continue;
      if (timer.repeats) timer.due = now + timer.ms;
      else this.#timers.delete(timer);
      timer.call();
    }
    this.#alarmAt = Infinity;
    this.#wakeAt(Math.min(...[...this.#timers].map(({ due }) => due)));
  }

  /** Waits until no device works. */
  async calm() {
    for (let idle = 0, end = Date.now() + CALM_WAIT; idle < CALM && Date.now() < end;) {
      if (this.#work.size) await this.#endOfWork(end);
      const changes = this.#changes;
      await sleep(TICK);
      idle = this.#work.size || changes !== this.#changes ? 0 : idle + TICK;
    }
  }

  /** Jumps ahead by each span in turn, and lets the devices do their work. */
  async pass(...spans) {
    for (const ms of spans) {
      this.#ahead += ms;
      this.#jumped?.(this.#ahead, ms);
      this.#fire();
      await this.calm();
    }
  }

  /** Lets time pass in growing jumps until a condition holds. Returns whether it does. */
  async until(isMet, jumps = 12) {
    if (!(await isMet())) await this.calm();
    for (let jump = 0; jump < jumps && !(await isMet()); jump++) await this.pass(Math.min(150 * 2 ** jump, 4_000));
    return !!(await isMet());
  }

  stop() {
    this.#timers.clear();
    clearTimeout(this.#alarm);
  }
}
