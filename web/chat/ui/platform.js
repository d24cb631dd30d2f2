// Platform: facts about the device that no test of a feature gives.

/** Whether the page runs as an installed app. */
export const isInstalled = () => matchMedia("(display-mode: standalone)").matches;

/** Whether this is an iPhone or an iPad. An iPad calls itself a Mac. */
export function isIos() {
  const { userAgent, maxTouchPoints } = navigator;
  return /iPhone|iPad/.test(userAgent) || (/Macintosh/.test(userAgent) && maxTouchPoints > 1);
}
