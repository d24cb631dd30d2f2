// Sounds of calls: ringing, the ringing tone for the caller, and the end of a call.

import { timerDelay } from "../../client/internal.js";
import { playMelody, startSpeaker } from "../ui/speaker.js";

/** `every`: seconds between two starts, or 0 for a single one. @type {Record<"ring" | "calling" | "end", import("../ui/speaker.js").Melody & { every: number }>} */
const MELODIES = {
  ring: {
    every: 3,
    volume: 0.14,
    notes: [
      [659, 0, 0.5],
      [784, 0.2, 0.5],
      [988, 0.4, 0.9],
      [784, 0.9, 0.5],
      [988, 1.1, 0.5],
      [1_175, 1.3, 1.1],
    ],
  },
  calling: {
    every: 4,
    volume: 0.05,
    notes: [
      [440, 0, 1.2],
      [554, 0, 1.2],
    ],
  },
  end: {
    every: 0,
    volume: 0.08,
    notes: [
      [587, 0, 0.25],
      [440, 0.16, 0.4],
    ],
  },
};

/** Repeats a melody until the returned function is called. @param {keyof typeof MELODIES} name @returns {() => void} */
export function play(name) {
  const melody = MELODIES[name];
  const end = new AbortController();
  const once = () => void playMelody(melody, end.signal);
  once();
  const timer = melody.every ? setInterval(once, timerDelay(melody.every * 1_000)) : 0;
  return () => {
    clearInterval(timer);
    end.abort();
  };
}

/** Rings in one tab of the browser. Resolves with whether this tab may make sounds. @param {AbortSignal} signal Ends the ringing. */
export async function ring(signal) {
  // A tab without sound must leave the lock to the others.
  if (!(await startSpeaker())) return false;
  const sound = async () => {
    if (signal.aborted) return;
    const quiet = play("ring");
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
    quiet();
  };
  if (navigator.locks) void navigator.locks.request("rookery ring", { ifAvailable: true }, (lock) => lock && sound());
  else void sound();
  return true;
}
