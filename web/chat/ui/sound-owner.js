// Owner of sound and microphone: one recorder, player, video or call of the page has them, and a new owner pauses the last one.

/** @type {{ pause(): void } | undefined} */
let owner;
let calls = 0;

/** @param {{ pause(): void }} next */
export function takeSound(next) {
  const last = owner;
  owner = next;
  if (last !== next) last?.pause();
}

/** Gives both to a call, which nothing pauses. Returns the function that ends this. */
export function takeSoundForCall() {
  takeSound({ pause() {} });
  calls++;
  return () => void calls--;
}

/** Whether a call has the microphone. A recording would contain the call. */
export const isInCall = () => calls > 0;

// Streams are the pictures of calls and of the scanner.
document.addEventListener(
  "play",
  ({ target }) => {
    if (target instanceof HTMLVideoElement && !target.srcObject && !target.muted) takeSound(target);
  },
  { capture: true },
);
