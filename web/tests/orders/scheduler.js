// Scheduler of an order: everything that a tab waits for is a task here, and a seeded choice runs one task at a time.

import { browserDelay } from "../support/browser-delay.js";

/** Returns a function with random numbers from 0 to 1. */
export function randomOf(seed) {
  let state = Math.imul(seed + 1, 0x9e3779b1);
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

/** Resolves after all continuations of settled promises. A tick that a microtask asks for runs when none is left. */
const afterMicrotasks = () => new Promise((resolve) => process.nextTick(resolve));

/** Number of tasks after which the tabs count as busy for ever. */
const TASKS_MAX = 50_000;

/** Returns the start of a seed's order. The dates cover the 49.7 days after which a wrapped delay like `0 - Date.now()` repeats. */
export const dateOf = (seed) => Date.UTC(2030, 0, 1, seed % 1_200);

export class Scheduler {
  random = randomOf(0);
  /** Tasks by their channel, such as a socket. Those of one channel keep their order. */
  #queues = new Map();
  #timers = new Set();

  constructor(date) {
    this.now = date;
  }

  post(channel, task) {
    const queue = this.#queues.get(channel);
    if (queue) queue.push(task);
    else this.#queues.set(channel, [task]);
  }

  /** Rounds up, because no time passes during a task. A timer that is early by a fraction would repeat for ever. */
  startTimer(call, ms) {
    const timer = { call, due: this.now + browserDelay(Math.ceil(ms)) };
    this.#timers.add(timer);
    return timer;
  }

  cancelTimer(timer) {
    this.#timers.delete(timer);
  }

  /** Runs some tasks. Returns whether any is left. Channels that `isHeld` wait. */
  async run(count, isHeld = () => false) {
    await undefined;
    for (await afterMicrotasks(); ; await afterMicrotasks()) {
      const ready = [...this.#queues.keys()].filter((channel) => !isHeld(channel));
      if (!ready.length || !count--) return ready.length > 0;
      const channel = ready[Math.floor(this.random() * ready.length)];
      const queue = this.#queues.get(channel);
      const task = queue.shift();
      if (!queue.length) this.#queues.delete(channel);
      task();
    }
  }

  /** Runs all tasks, and the timers of a span of time. */
  async pass(ms) {
    for (const end = this.now + ms; ;) {
      if (await this.run(TASKS_MAX)) throw new Error("the tabs never come to rest");
      let next;
      for (const timer of this.#timers) if (timer.due <= end && timer.due < (next?.due ?? Infinity)) next = timer;
      this.now = Math.max(this.now, next?.due ?? end);
      if (!next) return;
      this.#timers.delete(next);
      next.call();
    }
  }
}
