// Added nodes: the policy of a page names the nodes at the time of its loading, and forbids connections to later ones.

import { reloadWhenIdle } from "./ui/busy-tabs.js";

/** @import { Client } from "../client/internal.js" */

/**
 * Keeps the policy of the stored page current. Changes to that page when this one is kept from a node that it needs.
 *
 * @param {Client} chat
 */
export function followAddedNodes(chat) {
  const { nodes } = chat;
  const list = () => `${[...nodes.urls].sort()}`;
  let known = list();
  nodes.listeners.add(() => {
    if (known === list()) return;
    known = list();
    void navigator.serviceWorker.ready.then(({ active }) => active?.postMessage("refresh"));
  });
  document.addEventListener("securitypolicyviolation", async ({ blockedURI }) => {
    if (!/^wss?:/.test(blockedURI)) return;
    const { origin } = new URL(blockedURI);
    if (!nodes.urls.some((url) => new URL(url).origin === origin.replace("ws", "http"))) return;
    const policy = (await caches.match("/chat/"))?.headers.get("content-security-policy");
    if (policy?.split(" ").includes(origin)) await reloadWhenIdle(chat);
  });
}
