// Speaker: plays the tones of messages and calls, all through one audio context.
//
// Safari starts an audio context only during a tap, but resumes one at any time that has run before. So the first tap starts it.

/** Notes with pitch in Hz, start and length in seconds. @typedef {{ volume: number, notes: [pitch: number, start: number, length: number][] }} Melody */

/** Time for the browser to start the context. A browser that forbids sounds does not answer. All times are in milliseconds. */
const START_WITHIN = 1_000;
/** Time after the last start at which the context is suspended, to save the battery. Longer than each melody. */
const SUSPEND_AFTER = 5_000;

/** @type {AudioContext | undefined} */
let context;
/** Whether the last start has succeeded. iOS can forbid sounds again after a phone call. */
let isAllowed = false;
/** @type {ReturnType<typeof setTimeout> | undefined} */
let suspension;

/** Uses the user's taps and keys to get the permission for sounds. */
export function unlockSpeakerByTaps() {
  for (const event of ["click", "touchend", "keyup"]) {
    addEventListener(event, () => isAllowed || void startSpeaker(), { capture: true });
  }
}

/** Resolves with whether the page can make a sound now. */
export async function startSpeaker() {
  const audio = (context ??= new AudioContext());
  clearTimeout(suspension);
  suspension = setTimeout(() => void audio.suspend().catch(warn), SUSPEND_AFTER);
  await Promise.race([audio.resume().catch(warn), new Promise((resolve) => setTimeout(resolve, START_WITHIN))]);
  return (isAllowed = audio.state === "running");
}

/** Resolves with whether the melody sounds. @param {Melody} melody @param {AbortSignal} [signal] Ends the sound. */
export async function playMelody({ volume, notes }, signal) {
  if (!(await startSpeaker()) || !context || signal?.aborted) return false;
  for (const [pitch, start, length] of notes) {
    const at = context.currentTime + 0.03 + start;
    const envelope = new GainNode(context, { gain: 0 });
    envelope.gain.setValueAtTime(0, at);
    envelope.gain.linearRampToValueAtTime(volume, at + 0.015);
    envelope.gain.exponentialRampToValueAtTime(0.0005, at + length);
    const tone = new OscillatorNode(context, { frequency: pitch });
    tone.connect(envelope).connect(context.destination);
    tone.start(at);
    tone.stop(at + length);
    signal?.addEventListener("abort", () => envelope.disconnect());
  }
  return true;
}

/** @param {unknown} error */
function warn(error) {
  console.warn("cannot use the speaker:", error);
}
