// Clock of all devices in a walk, which can jump ahead, and the record of their running work.

import { setTimeout as sleep } from "node:timers/promises";

/** Interval in which due timers fire. All times are in milliseconds. */
const TICK = 5;
/** Time without work after which no further event is expected. */
const CALM = 25;
/** Longest wait for calm. A device can be busy for good, for example while a node is down. */
const CALM_WAIT = 10_000;

export class Clock {
  #ahead = 0;
  #timers = new Set();
  #work = new Set();
  #changes = 0;
  #ticker = setInterval(() => this.#fire(), TICK);

  now = () => Date.now() + this.#ahead;
  elapsed = () => performance.now() + this.#ahead;

  /** Starts a timer, which ends with its owner. */
  start(owner, call, ms, repeats) {
    const timer = { owner, call, ms, repeats, due: this.now() + ms };
    this.#timers.add(timer);
    return timer;
  }

  cancel = (timer) => void this.#timers.delete(timer);

  /** Records work. Returns the function that ends it. */
  begin(owner) {
    const work = { owner };
    this.#work.add(work);
    return () => {
      this.#changes++;
      this.#work.delete(work);
    };
  }

  /** Drops the timers and the work of an owner. */
  forget(owner) {
    for (const set of [this.#timers, this.#work]) for (const each of set) if (each.owner === owner) set.delete(each);
  }

  #fire() {
    const now = this.now();
    for (const timer of [...this.#timers].filter(({ due }) => due <= now).sort((a, b) => a.due - b.due)) {
      if (!this.#timers.has(timer) || timer.owner.isFrozen) continue;
      if (timer.repeats) timer.due = now + timer.ms;
      else this.#timers.delete(timer);
      timer.call();
    }
  }

  /** Waits until no device works. */
  async calm() {
    for (let idle = 0, end = Date.now() + CALM_WAIT; idle < CALM && Date.now() < end;) {
      const changes = this.#changes;
      await sleep(TICK);
      idle = this.#work.size || changes !== this.#changes ? 0 : idle + TICK;
    }
  }

  /** Jumps ahead by each span in turn, and lets the devices do their work. */
  async pass(...spans) {
    for (const ms of spans) {
      this.#ahead += ms;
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
    clearInterval(this.#ticker);
  }
}
