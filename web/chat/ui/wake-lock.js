// Wake lock: keeps the screen on. A phone whose screen goes out can stop the microphone.

/** Returns the function that ends it. */
export function keepScreenAwake() {
  const end = new AbortController();
  const request = async () => {
    if (document.hidden) return;
    const lock = await navigator.wakeLock?.request("screen").catch(() => {
      // The browser refuses it to save the battery.
    });
    if (end.signal.aborted) await lock?.release();
    else end.signal.addEventListener("abort", () => void lock?.release());
  };
  // A hidden page loses its lock.
  document.addEventListener("visibilitychange", request, { signal: end.signal });
  void request();
  return () => end.abort();
}
