// Platform: facts about the device and its browser.

/** Whether the page runs as an installed app. On iOS, the media query can be false there (webkit.org/b/264218). */
export const isInstalled = () =>
  Object(navigator).standalone === true || matchMedia("(display-mode: standalone)").matches;

/** Whether this is an iPhone or an iPad. An iPad calls itself a Mac. */
export function isIos() {
  const { userAgent, maxTouchPoints } = navigator;
  return /iPhone|iPad/.test(userAgent) || (/Macintosh/.test(userAgent) && maxTouchPoints > 1);
}

/** Whether the user looks at this page. iOS returns to an installed app without giving it the focus. */
export const isInFront = () => !document.hidden && (document.hasFocus() || isIos());

/** Whether this browser can make calls. Pages without encryption get no microphone, and some browsers turn WebRTC off. */
export const canCall = () => !!navigator.mediaDevices && "RTCPeerConnection" in window;
