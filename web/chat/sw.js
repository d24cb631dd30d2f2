// Service worker: serves the files of the page without a network. Requests below `/v1` are never stored.

import { ADDRESSES } from "./i18n/language.js";
import { reportFirstLook } from "./notifications/look.js";
import { showPush } from "./notifications/push-notification.js";
import { renewSubscription } from "./notifications/subscription-renewal.js";
import { performAction } from "./notifications/worker-actions.js";
import { keepShared, SHARE_ADDRESS, takeShared } from "./shares/share-target.js";

/* Paths and hashes of the files. The node writes them above this script when it serves it, so each version of the page
   has a worker of its own. */
const { FILES } = /** @type {{ FILES: Record<string, string> }} */ (/** @type {unknown} */ (self));
const PAGE = "/chat/";
FILES[PAGE] = FILES["/chat/index.html"] ?? "";
delete FILES["/chat/index.html"];

/** Large files that few users need. The browser caches them with their first use. English emoji are the fallback. */
const ON_DEMAND = /\/(emoji-(?!en-).*\.json$|video-compression-|webm-index-|pdf-worker-)/;
for (const path of Object.keys(FILES)) if (ON_DEMAND.test(path)) delete FILES[path];

/** Folder of the bundled files. */
const ASSETS = "/chat/assets/";

/** Address of the cache entry with the tag of the language in use. Only its catalogue is stored. */
const LANGUAGE = "/chat/language";

/** Prefix of the addresses of videos. They exist only here. */
const VIDEOS = "/chat/film/";

/** Successive tags of the page that have the attribute `data-delayed`. */
const DELAYED_TAGS = /(?:<(?:link|script) [^>]*\bdata-delayed>(?:<\/script>)?\s*)+/g;

/** Each version has a cache, so that files of two versions never mix. */
const CACHE = `files ${checksum(JSON.stringify(FILES))}`;
/* The types of workers exclude those of pages, which all other files need. */
const worker = /** @type {{ addEventListener(name: string, listener: (event: any) => void): void, clients: any,
  registration: any, skipWaiting(): Promise<void> }} */ (/** @type {unknown} */ (self));

/** Time in which the page opens the chat or answers the call after a click on a notification, in milliseconds. */
const CLICK_WITHIN = 25_000;

/**
 * Last click on a notification, for a page that listens too late: one that the click opens, which has no `tab` yet, or that
 * of a closed app, which iOS starts first, and at times without the given address.
 *
 * @type {{ tab?: string, request: object } | undefined}
 */
let clicked;

worker.addEventListener("install", (event) => {
  // Browsers that can do this read the files from the cache without starting the worker.
  event
    .addRoutes?.(
      [PAGE, "/*.js", "/*.css", "/*.svg", `${ASSETS}*.json`].map((urlPattern) => ({
        condition: { urlPattern, requestMethod: "GET" },
        source: { cacheName: CACHE },
      })),
    )
    .catch(() => {
      // The handler of `fetch` serves the same files.
    });
  event.waitUntil(storeAllFiles());
});
// The tab of the first visit also loads its further screens from the cache, because its node can be gone by then.
worker.addEventListener("activate", (event) => event.waitUntil(deleteOtherCaches().then(() => worker.clients.claim())));
worker.addEventListener("message", (event) => {
  const { data } = event;
  if (data === "activate") void worker.skipWaiting();
  // Its policy names the nodes, and these change without a new version.
  if (data === "refresh")
    event.waitUntil(
      storeFile(PAGE).catch(() => {
        // The device is offline, or the node has another version. The stored page stays until the next visit.
      }),
    );
  if (data.language)
    event.waitUntil(
      storeLanguage(data.language).catch(() => {
        // The device is offline, or the node has another version. The next visit tries again.
      }),
    );
  if (data.subscribed)
    event.waitUntil(
      reportFirstLook(data.subscribed).catch(() => {
        // The device is offline. The next push reports.
      }),
    );
  if (data.isStarted && clicked && (clicked.tab ?? event.source.id) === event.source.id) {
    event.source.postMessage(clicked.request);
    clicked = undefined;
  }
  if (data === "films") event.ports[0].postMessage(VIDEOS);
  if (data.shared) event.ports[0].postMessage(takeShared(data.shared));
});
worker.addEventListener("fetch", (event) => {
  const { origin, pathname } = new URL(event.request.url);
  if (origin === location.origin && pathname.startsWith(VIDEOS))
    return event.respondWith(streamVideo(event, pathname.slice(VIDEOS.length)));
  if (origin === location.origin && pathname === SHARE_ADDRESS) return event.respondWith(keepShared(event));
  if (event.request.method !== "GET" || origin !== location.origin || !FILES[pathname]) return;
  event.respondWith(serveFile(pathname, event.request));
});

/** @param {string} text */
function checksum(text) {
  let sum = 0;
  for (let index = 0; index < text.length; index++) sum = (sum * 31 + text.charCodeAt(index)) % 0xffff_ffff_ffff;
  return sum.toString(36);
}

/** Stores the app, in the language of the earlier version. The installation fails unless all files arrive. */
async function storeAllFiles() {
  const catalogues = Object.values(ADDRESSES);
  await Promise.all(
    Object.keys(FILES)
      .filter((path) => !catalogues.includes(path))
      .map(copyOrStoreFile),
  );
  const language = await caches.match(LANGUAGE);
  if (language) await storeLanguage(await language.text());
}

/** Stores the catalogue of a language in the place of any other. @param {string} language */
async function storeLanguage(language) {
  const cache = await caches.open(CACHE);
  await cache.put(LANGUAGE, new Response(language));
  const wanted = ADDRESSES[language];
  if (wanted && !(await caches.match(wanted, { cacheName: CACHE }))) await copyOrStoreFile(wanted);
  for (const path of Object.values(ADDRESSES)) if (path !== wanted) await cache.delete(path);
}

/** Takes an unchanged file from the cache of an earlier version, and gets any other. @param {string} path */
async function copyOrStoreFile(path) {
  const known = await caches.match(path);
  if (known && (path.startsWith(ASSETS) || hasTag(path, known))) await (await caches.open(CACHE)).put(path, known);
  // The next chance after a failure is the next visit, so a broken connection gets a second try.
  else await storeFile(path).catch(() => storeFile(path));
}

/** @param {string} path @param {Response} answer */
const hasTag = (path, answer) => !!answer.headers.get("etag")?.includes(FILES[path]);

/**
 * Whether an answer belongs to this version. Proxies can remove or change the `ETag`, so the page also contains its hash, and
 * names each bundled script by its own. Other files hardly differ between versions. Any other HTML is the page of a proxy or of a captive portal.
 *
 * @param {string} path @param {Response} answer
 */
async function isPresent(path, answer) {
  if (!answer.ok || hasTag(path, answer)) return answer.ok;
  if (path === PAGE) return (await answer.clone().text()).includes(FILES[path]);
  return !answer.headers.get("content-type")?.includes("html");
}

/**
 * Stores the present answer for a file.
 *
 * @param {string} path
 */
async function storeFile(path) {
  // The name of an asset changes with its content, so the copy that the page has loaded is good.
  const answer = await fetch(path, { cache: path.startsWith(ASSETS) ? "default" : "no-cache" });
  // During an upgrade, some nodes still have the files of another version.
  if (!(await isPresent(path, answer))) throw new Error(`${path} has another version`);
  await (await caches.open(CACHE)).put(path, path === PAGE ? await withDelayedTags(answer) : answer);
}

/**
 * Returns the page with its delayed tags in a `<template>`. Their loading would delay the first paint, so
 * first-paint.js adds them later. The first visit has no service worker, and loads everything at once.
 *
 * @param {Response} answer
 */
async function withDelayedTags(answer) {
  const text = await answer.text();
  return new Response(text.replace(DELAYED_TAGS, "<template>$&</template>"), answer);
}

async function deleteOtherCaches() {
  for (const name of await caches.keys()) if (name !== CACHE) await caches.delete(name);
}

/**
 * @param {string} path
 * @param {Request} request
 */
async function serveFile(path, request) {
  return (await caches.match(path, { cacheName: CACHE })) ?? fetch(request);
}

/**
 * Answers the request of a player. The page loads the video and decrypts it, part by part as the player needs it.
 *
 * @param {{ clientId: string, request: Request }} event
 * @param {string} video
 */
async function streamVideo({ clientId, request }, video) {
  const page = await worker.clients.get(clientId);
  if (!page) return Response.error();
  const { port1: port, port2 } = new MessageChannel();
  const next = () =>
    new Promise((resolve) => {
      port.onmessage = ({ data }) => resolve(data);
    });
  const answer = next();
  const range = request.headers.get("range");
  page.postMessage({ film: video, range }, [port2]);
  const { size, type, from, to } = await answer;
  if (!size) return Response.error();
  if (from >= to) return new Response(null, { status: 416, headers: { "content-range": `bytes */${size}` } });
  const body = new ReadableStream(
    {
      async pull(controller) {
        const heard = next();
        port.postMessage("next");
        const { part, error } = await heard;
        if (part) controller.enqueue(part);
        else if (error) controller.error(new Error(error));
        else controller.close();
      },
      cancel: () => port.postMessage("stop"),
    },
    { highWaterMark: 0 },
  );
  const headers = {
    "content-type": type,
    "content-length": `${to - from}`,
    "accept-ranges": "bytes",
    "x-content-type-options": "nosniff",
  };
  if (!range) return new Response(body, { headers });
  return new Response(body, {
    status: 206,
    headers: { ...headers, "content-range": `bytes ${from}-${to - 1}/${size}` },
  });
}

// Notifications. `notifications/tray-rules.js` describes their `data`.

worker.addEventListener("push", (event) => event.waitUntil(handlePush(event.data.json())));

worker.addEventListener("pushsubscriptionchange", (event) =>
  event.waitUntil(chatWindows().then(([tab]) => renewSubscription(worker.registration, tab))),
);

worker.addEventListener("notificationclick", (event) => {
  const { action, notification } = event;
  notification.close();
  event.waitUntil(
    action === "read" || action === "decline"
      ? performAction(worker.registration, action, notification, chatWindows)
      : showConversation(notification.data ?? {}, action === "answer"),
  );
});

/** An open tab may be frozen, so the push never waits for it. @param {import("./notifications/push-notification.js").Push} push */
async function handlePush(push) {
  const tabs = await chatWindows();
  await showPush(worker.registration, push, tabs.length > 0);
  // The user may have read the message in a tab meanwhile.
  for (const tab of tabs) tab.postMessage({ isPushed: true });
}

/**
 * Shows a conversation in an open window, or else in another one. The wish to answer is no part of the address, because a
 * link must not turn the microphone on.
 *
 * @param {import("./notifications/tray-rules.js").TrayData} data @param {boolean} answers Whether to answer its call.
 */
async function showConversation({ user, conv, isVideo }, answers) {
  const until = Date.now() + CLICK_WITHIN;
  const answer = answers ? { user, withCamera: !!isVideo, until } : undefined;
  const request = { open: conv, answer, until };
  const [chat] = await chatWindows();
  clicked = { tab: chat?.id, request };
  if (!chat) return void (await worker.clients.openWindow(`/chat/#${conv ?? ""}`));
  chat.postMessage(request);
  // iOS refuses this for an app that it has just started.
  await chat.focus().catch(console.warn);
}

/** Returns the open windows of the chat, the last used one first. */
async function chatWindows() {
  const windows = await worker.clients.matchAll({ type: "window", includeUncontrolled: true });
  return windows.filter((/** @type {{ url: string }} */ { url }) => new URL(url).pathname === "/chat/");
}
