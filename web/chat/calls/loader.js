// Loader of calls: imports the other modules with the first call or ring.

import { mayCall } from "../../client/internal.js";
import { CallJournal, clusterTime } from "./journal.js";
import { LateRings } from "./late-rings.js";
import { followCallButtons } from "./notification-buttons.js";
import { follow } from "./running-calls.js";
import { t } from "../i18n/translation.js";
import { canCall } from "../ui/platform.js";
import { toast, toastError } from "../ui/toast.js";

/** @typedef {import("../../client/internal.js").Client} Client */
/** @typedef {import("../../client/rookery.js").Chat} Chat */
/** @typedef {import("../../client/rookery.js").Conv} Conv */
/** @typedef {import("./call.js").CallSignal} CallSignal */
/** @typedef {import("./current-call.js").CallControl} CallControl */

/** Maximum length of the ids in a signal. The journal stores them. */
const ID_MAX = 64;

/** Handles calls of the user, and rings of others. @param {Chat} chat */
export function receiveCalls(chat) {
  // The line of a missed call still has its button.
  if (!canCall()) return document.addEventListener("start-call", () => toast(t("This browser cannot make calls.")));
  const journal = new CallJournal(chat, (record) =>
    load()
      .then((control) => control.reportMissed(record))
      .catch(console.warn),
  );
  /** @type {Promise<CallControl> | undefined} */
  let loading;
  const load = () => {
    loading ??= import("./current-call.js").then(({ CallControl }) => new CallControl(chat, journal));
    loading.catch(() => {
      // The callers report the failure. The next call tries again.
      loading = undefined;
    });
    return loading;
  };
  const { requests } = /** @type {Client} */ (chat);
  document.addEventListener("start-call", (event) => {
    const { conv, video } = /** @type {CustomEvent} */ (event).detail;
    // A call answers a message request.
    if (requests.has(conv)) requests.accept(conv).catch(toastError);
    load()
      .then((control) => control.start(conv, video))
      .catch(toastError);
  });
  const followWishes = followCallButtons(chat, () => loading);
  /** Running checks of callers. Later signals wait for them, so that an end cannot overtake its ring. @type {Map<Conv, Promise<boolean>>} */
  const checks = new Map();
  const lateRings = new LateRings();
  document.addEventListener("resume", () => lateRings.resumed(clusterTime(chat)));
  chat.on("signal", async ({ conv: name, from, body }) => {
    const conv = /** @type {Conv} */ (name);
    const signal = parseSignal(body);
    if (!signal || (signal.type === "ring" && lateRings.isLate(conv, signal, clusterTime(chat)))) return;
    if (signal.type === "ring" && !mayRing(chat, conv, from)) return;
    if (conv.startsWith("g:")) follow(conv, signal);
    if (signal.type === "ring" && !checks.has(conv))
      checks.set(
        conv,
        requests.isWithStranger(conv).finally(() => checks.delete(conv)),
      );
    const isStranger = await checks.get(conv);
    if (signal.type === "ring" && (isStranger || chat.blocked.value.has(from))) return;
    // The first call or ring needs the rest.
    if (loading || signal.type === "ring")
      load()
        .then((control) => control.hear(conv, from, signal))
        .then(followWishes)
        .catch(console.warn);
  });
}

/** Whether the roles of a group let a member start a call. Unknown roles do. @param {Chat} chat @param {Conv} conv @param {string} user */
function mayRing(chat, conv, user) {
  const { roles } = /** @type {Client} */ (chat).messages.summary(conv);
  return !roles?.admins || mayCall(roles.admins.includes(user) ? "admin" : "member", roles);
}

/** Returns the signal of a call. Other programs can send signals of their own. @param {string} body @returns {CallSignal | undefined} */
function parseSignal(body) {
  try {
    const signal = Object(JSON.parse(body));
    const { call, leg, type, people = {} } = signal;
    const isCall =
      [call, leg, type].every((text) => typeof text === "string" && text.length <= ID_MAX) &&
      Object.values(Object(people)).every((user) => typeof user === "string");
    return isCall ? signal : undefined;
  } catch {
    // The body is no JSON, so the signal belongs to another program.
    return undefined;
  }
}
