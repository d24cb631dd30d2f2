// Control of calls: a tab has at most one. Starts and answers calls, and refuses others meanwhile.

import { isUnreachable, untilReachable } from "../../client/internal.js";
import { beginBusy } from "../ui/busy-tabs.js";
import { RING_EVERY, RING_FOR } from "./call.js";
import { fitsIntoCall, GroupCall, PEOPLE_MAX } from "./group-call.js";
import { HandledCalls } from "./handled-calls.js";
import { forget, running } from "./running-calls.js";
import { CallSession } from "./direct-call.js";
import { ring } from "./sounds.js";
import { isAttended } from "../ui/attention.js";
import { CallView } from "./view.js";
import { canStartCall } from "../messages/permissions.js";
import { soundIsOn } from "../notifications/notifications.js";
import { pictureOf } from "../notifications/tab-notification.js";
import { callActions, callTag, closeInTray, showInTray } from "../notifications/tray.js";
import { ask } from "../ui/sheet.js";
import { takeSoundForCall } from "../ui/sound-owner.js";
import { keepScreenAwake } from "../ui/wake-lock.js";
import { toast, toastError } from "../ui/toast.js";
import { bdi } from "../ui/element.js";
import { t, tNodes } from "../i18n/translation.js";
import { fullName } from "../ui/names.js";

/** @import { Chat, Conv } from "../../client/rookery.js" */
/** @import { CallRecord, Client } from "../../client/internal.js" */
/** @import { CallSignal } from "./call.js" */
/** @import { CallJournal } from "./journal.js" */

export class CallControl {
  #chat;
  /** @type {CallSession | GroupCall | undefined} */
  #call;
  /** @type {CallView | undefined} */
  #view;
  #handled;
  #journal;

  /** @param {Chat} chat @param {CallJournal} journal */
  constructor(chat, journal) {
    this.#chat = chat;
    this.#journal = journal;
    this.#handled = new HandledCalls(chat, () => {
      const call = this.#call;
      if (call?.phase === "incoming" && this.#handled.has(call.id)) call.finish("elsewhere", false);
    });
    const leave = () => {
      if (this.#call?.phase !== "incoming") this.#call?.hangUp();
    };
    window.addEventListener("beforeunload", (event) => {
      if (this.#call && this.#call.phase !== "incoming") event.preventDefault();
    });
    window.addEventListener("pagehide", () => {
      if (this.#call?.phase === "calling") this.#call.preparedLine.send();
      leave();
    });
    // The last signal of a closing page often gets lost, so its line ends the ringing, too.
    chat.conversations.subscribe((all) => {
      const call = this.#call;
      if (call?.phase !== "incoming") return;
      const { last } = all.find(({ conv }) => conv === call.conv) ?? {};
      if (last?.kind === "call" && last.body.includes(call.id)) call.finish("missed", false);
    });
    chat.link.subscribe(({ state }) => {
      if (state === "signed-out") leave();
    });
  }

  /**
   * Calls a user or a group, or joins the call of the group.
   *
   * @param {Conv} conv @param {boolean} video @param {boolean} [isQuiet] Whether the user has agreed to a call that rings nobody.
   * @returns {Promise<unknown>}
   */
  async start(conv, video, isQuiet = false) {
    const present = this.#call;
    if (present?.conv === conv) return present.phase === "incoming" ? present.accept() : this.#view?.enlarge();
    if (present) return toast(t("You are in a call."));
    if (isUnreachable(this.#chat.link.value))
      return untilReachable(/** @type {Client} */ (this.#chat)).then(() => this.start(conv, video, isQuiet));
    const journal = this.#journal;
    const known = running.value.get(conv);
    if (known) {
      return this.#open(
        new GroupCall(this.#chat, conv, { journal, video: known.video, id: known.call, people: known.people }),
      ).accept();
    }
    if (conv.startsWith("u:")) return this.#open(new CallSession(this.#chat, conv, { journal, video })).call();
    const talk = this.#chat.talk(/** @type {`g:${string}`} */ (conv));
    if (!canStartCall(talk)) return toast(t("Only admins can start calls in this group."));
    // Another call can begin during the question.
    if (!isQuiet && !fitsIntoCall(this.#chat, talk.group.value))
      return (await agreesToQuietCall(video)) && this.start(conv, video, true);
    await this.#open(new GroupCall(this.#chat, conv, { journal, video, isQuiet })).call();
  }

  /** Returns the call that rings in a conversation. @param {Conv} conv */
  ringingIn(conv) {
    return this.#call?.conv === conv && this.#call.phase === "incoming" ? this.#call : undefined;
  }

  /** @template {CallSession | GroupCall} T @param {T} call */
  #open(call) {
    this.#call = call;
    this.#view?.remove();
    this.#view = new CallView(call);
    const quiet = call.isCaller ? () => {} : this.#announce(call);
    const endBusy = beginBusy();
    this.#journal.holdUntil(call.conv, this.#record(call));
    /** Functions that give back the sound and the screen. @type {(() => void)[]} */
    const taken = [];
    call.shown.subscribe(({ phase, others }) => {
      if (phase === "ended") for (const end of [endBusy, ...taken.splice(0)]) end();
      else if (phase !== "incoming" && !taken.length) taken.push(takeSoundForCall(), keepScreenAwake());
      if (phase !== "incoming") {
        quiet();
        this.#handled.add(call.id);
      }
      // Its last participant has left.
      if (phase === "ended" && call.shown.peek().since && !others.length) forget(call.conv, call.id);
      if (phase === "ended" && this.#call === call) this.#call = undefined;
    });
    return call;
  }

  /** Notes the course of a call in the journal. Resolves at its end. @param {CallSession | GroupCall} call */
  async #record(call) {
    const journal = this.#journal;
    for await (const { phase, since } of call.shown) {
      if (phase === "ended") break;
      if (since) journal.update(call, { outcome: "started" });
    }
    const { since, outcome } = call.shown.peek();
    if (since && !call.isGroup) journal.update(call, { outcome: "answered", ms: Date.now() - since });
    else if (call.isCaller && (outcome === "elsewhere" || outcome === "refused")) journal.remove(call);
    else if (outcome === "elsewhere") journal.update(call, { outcome: "started" });
    else if (outcome === "declined") journal.update(call, { outcome });
  }

  /** @param {Conv} conv */
  #titleOf(conv) {
    return conv.startsWith("g:")
      ? this.#chat.talk(/** @type {`g:${string}`} */ (conv)).group.value.title
      : fullName(this.#chat, conv.slice(2));
  }

  /** Tells of a missed call whose caller has sent no message. @param {CallRecord} record */
  async reportMissed({ conv, video = false }) {
    const name = this.#titleOf(conv);
    const body = video ? t("Missed video call") : t("Missed voice call");
    const run = () => void this.start(conv, video).catch(toastError);
    toast(tNodes("{name}: {text}", { name: bdi(name), text: body }), { label: t("Call back"), run });
    const registration = await trayIfAway();
    if (registration) await showInTray(registration, name, { body, tag: conv, silent: !soundIsOn(), data: { conv } });
  }

  /** @param {Conv} conv @param {string} from @param {CallSignal} signal */
  hear(conv, from, signal) {
    const { call: id, leg, n, type, people } = signal;
    const isOwn = from === this.#chat.me.value?.user;
    const isGroup = conv.startsWith("g:");
    const current = this.#call;
    if (current?.id === id) {
      // Only the people of a conversation can change its call. Members of a group also write to each other.
      if (isOwn || conv === current.conv || (current.isGroup && !isGroup)) current.hear(signal, from);
      return;
    }
    // Both call each other at the same moment: both keep the call with the smaller id.
    const isMutual = current?.phase === "calling" && current.conv === conv;
    const isInvitation = type === "ring" || (type === "running" && isMutual && current.isQuiet);
    if (!isInvitation || isOwn || (!isGroup && conv.slice(2) !== from) || this.#handled.has(id)) return;
    if (isMutual && current.id < id) return;
    // A user in another call can still join the one of a group later.
    if (current && isGroup && !isMutual) return;
    const options = { journal: this.#journal, video: signal.video === true, id };
    const call = isGroup
      ? new GroupCall(this.#chat, conv, { ...options, from, people })
      : new CallSession(this.#chat, conv, { ...options, leg });
    // The ring of a call that has given way to the present one can still arrive. A slow caller rings less often.
    if (type === "ring" && (isMutual || current?.conv !== conv))
      this.#journal.add(call, from, n > 1 ? Math.min((n - 1) * RING_EVERY * 1.5, RING_FOR) : 0);
    if (!current) return void this.#open(call);
    if (!isMutual) {
      this.#handled.add(id);
      return /** @type {CallSession} */ (call).refuse();
    }
    current.drop();
    this.#open(call).accept().catch(toastError);
  }

  /** Rings, and shows a notification if the user does not look. Returns a function that ends both. @param {CallSession | GroupCall} call */
  #announce({ conv, video, isGroup }) {
    const isMuted = (this.#chat.conversations.value.find((each) => each.conv === conv)?.mutedUntil ?? 0) > Date.now();
    const end = new AbortController();
    const isSilent = !soundIsOn() || (isGroup && isMuted) || ring(end.signal);
    const title = this.#titleOf(conv);
    const tag = callTag(conv);
    const showing = trayIfAway()
      ?.then(async (registration) => {
        if (!registration) return;
        await showInTray(registration, title, {
          body: video ? t("Incoming video call") : t("Incoming voice call"),
          icon: pictureOf(this.#chat, conv),
          actions: callActions(),
          tag,
          silent: await isSilent,
          requireInteraction: true,
          data: { user: this.#chat.me.value?.user, conv, isVideo: video },
        });
      })
      .catch(console.warn);
    return () => {
      if (end.signal.aborted) return;
      end.abort();
      // A push can have shown the ring, too.
      void Promise.all([navigator.serviceWorker?.getRegistration(), showing]).then(([registration]) =>
        closeInTray(registration, (each) => each.tag === tag),
      );
    };
  }
}

/** Returns the registration for notifications, if they are allowed and the user does not look at the page. */
function trayIfAway() {
  const isWanted = !isAttended() && "Notification" in window && Notification.permission === "granted";
  return isWanted ? navigator.serviceWorker?.getRegistration() : undefined;
}

/** @param {boolean} video */
async function agreesToQuietCall(video) {
  return !!(await ask({
    title: video ? t("Start a video call?") : t("Start a voice call?"),
    text: t(
      "{limit, plural, other {A call has room for # people, so it rings nobody in a group of this size. Members can join it from the chat.}}",
      { limit: PEOPLE_MAX },
    ),
    choices: [{ value: "start", label: t("Start a call") }],
  }));
}
