// Sounds of calls: ringing, the ringing tone for the caller, and the end of a call.

/**
 * Notes with pitch in Hz, start and length in seconds.
 *
 * @typedef {{ every: number, volume: number, notes: [pitch: number, start: number, length: number][] }} Melody
 */

/** @type {Record<"ring" | "calling" | "end", Melody>} */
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

/**
 * Repeats a melody until the returned function is called. Browsers allow sounds once the user has clicked or typed on the
 * page.
 *
 * @param {keyof typeof MELODIES} name
 * @returns {() => void}
 */
export function play(name) {
  if (!navigator.userActivation?.hasBeenActive) return () => {};
  const { every, volume, notes } = MELODIES[name];
  const audio = new AudioContext();
  const once = () => {
    for (const [pitch, start, length] of notes) {
      const at = audio.currentTime + 0.03 + start;
      const gain = new GainNode(audio, { gain: 0 });
      gain.gain.setValueAtTime(0, at);
      gain.gain.linearRampToValueAtTime(volume, at + 0.02);
      gain.gain.exponentialRampToValueAtTime(0.0005, at + length);
      const tone = new OscillatorNode(audio, { frequency: pitch });
      tone.connect(gain).connect(audio.destination);
      tone.start(at);
      tone.stop(at + length);
    }
  };
  once();
  const timer = every ? setInterval(once, every * 1_000) : 0;
  const stop = () => {
    clearInterval(timer);
    if (audio.state === "closed") return;
    audio.close().catch(() => {
      // Without a sound device, the browser may have closed it.
    });
  };
  if (!every) setTimeout(stop, 1_000);
  return stop;
}

/** Rings in one tab of the browser. The returned function ends the ringing. */
export function ring() {
  let stop = () => {};
  const end = new Promise((resolve) => {
    stop = () => resolve(undefined);
  });
  const sound = async () => {
    const quiet = play("ring");
    await end;
    quiet();
  };
  if (navigator.locks)
    void navigator.locks.request("rookery ring", { ifAvailable: true }, (lock) => (lock ? sound() : undefined));
  else void sound();
  return stop;
}
