// Window of a call: rings in a corner, then fills the page, and can be small while the user reads and writes.

import { avatar } from "../ui/avatar.js";
import { chooseDevice } from "./device-menu.js";
import { play as playTone } from "./sounds.js";
import { CallTiles, play } from "./tiles.js";
import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { lengthOf } from "../messages/message-text.js";
import { toastError } from "../ui/toast.js";

/** @import { GroupTalk } from "../../client/rookery.js" */
/** @import { Outcome, Shown } from "./call.js" */
/** @import { GroupCall } from "./group-call.js" */
/** @import { CallSession } from "./direct-call.js" */

/** Time for which the reason of the end is shown, in milliseconds. */
const END_SHOWN = 2_000;
/** The same for a reason that the user does not expect. */
const FAULT_SHOWN = 8_000;

/** @type {Record<Outcome, string>} */
const ENDS = {
  answered: "Call ended",
  missed: "No answer",
  declined: "Declined",
  busy: "In another call",
  lost: "Connection lost",
  elsewhere: "Answered on another device",
  refused: "Call not possible",
  full: "This call is full",
  insecure: "The call was not secure and has ended. Its encryption was changed on the way",
};

/** Styles, loaded with the first call. @type {Promise<unknown> | undefined} */
let styles;

function loadStyles() {
  styles ??= new Promise((resolve) => {
    document.head.append(
      el("link", {
        rel: "stylesheet",
        href: new URL("call.css", import.meta.url).href,
        onload: resolve,
        onerror: resolve,
      }),
    );
  });
  return styles;
}

/** @param {string} name @param {string} label @param {() => unknown} run */
function button(name, label, run, style = "") {
  return el(
    "button",
    { type: "button", class: `call-button ${style}`, title: label, "aria-label": label, onclick: run },
    icon(name),
  );
}

export class CallView {
  #call;
  #dialog;
  #face = el("div", { class: "call-face" });
  #name = el("b", { dir: "auto" });
  #status = el("span", { role: "status" });
  #time = el("time");
  #lock = el("small", { class: "call-lock" });
  #theirs = el("video", { class: "theirs", autoplay: true, playsInline: true });
  #own = el("video", { class: "own", autoplay: true, playsInline: true, muted: true });
  /** @type {CallTiles | undefined} */
  #tiles;
  #ring = el("div", { class: "call-controls ringing" });
  #controls = el("div", { class: "call-controls" });
  #mute = button("mic", "Mute", () => this.#call.mute(!this.#call.shown.peek().muted));
  #camera = button("video", "Camera", () => this.#film());
  #screen = button("screen", "Share the screen", () => this.#share());
  #resize = button("collapse", "Make the call small", () => this.#place(!this.#isSmall), "quiet");
  #isSmall = false;
  /** @type {(() => void)[]} */
  #ends = [];
  /** @type {(() => void) | undefined} */
  #stopTone;

  /** @param {CallSession | GroupCall} call */
  constructor(call) {
    this.#call = call;
    const canShare = "getDisplayMedia" in navigator.mediaDevices;
    this.#controls.append(
      this.#mute,
      this.#camera,
      ...(canShare ? [this.#screen] : []),
      button("settings", "Microphone, camera and loudspeaker", () => void this.#choose().catch(toastError)),
      button("phone", "Hang up", () => call.hangUp(), "end"),
    );
    const accept = button(
      call.video ? "video" : "phone",
      "Accept",
      () => void call.accept().catch(toastError),
      "accept",
    );
    this.#ring.append(
      button("phone", "Decline", () => call.hangUp(), "end"),
      accept,
    );
    if (call.isGroup) this.#tiles = new CallTiles(call);
    this.#dialog = el(
      "dialog",
      { class: call.isGroup ? "call group" : "call", tabIndex: -1 },
      this.#theirs,
      el(
        "div",
        { class: "call-head" },
        this.#face,
        el("div", { class: "call-names" }, this.#name, el("small", {}, this.#status, this.#time), this.#lock),
      ),
      this.#tiles?.element,
      this.#own,
      this.#resize,
      this.#controls,
      this.#ring,
    );
    // Escape, and a change of the conversation, leave the call running.
    this.#dialog.addEventListener("close", () => {
      if (!this.#dialog.open && this.#dialog.isConnected) this.#place(true);
    });
    this.#theirs.addEventListener("click", () => {
      if (this.#isSmall) this.#place(false);
    });
    void loadStyles().then(() => this.#show());
  }

  #show() {
    const { chat, conv, shown, isGroup } = this.#call;
    if (shown.peek().phase === "ended") return;
    document.body.prepend(this.#dialog);
    this.#place(shown.peek().phase === "incoming");
    const timer = setInterval(() => this.#tick(), 1_000);
    this.#ends.push(
      () => clearInterval(timer),
      isGroup
        ? /** @type {GroupTalk} */ (chat.talk(conv)).group.subscribe(({ title, icon: picture }) =>
            this.#identify(title, picture),
          )
        : chat
            .person(conv.slice(2))
            .subscribe(({ user, name, avatar: picture }) => this.#identify(name || user, picture)),
      shown.subscribe((next) => this.#update(next)),
    );
    if (shown.peek().phase === "incoming") this.#attract();
  }

  /** Takes the focus from buttons, but not from a text that the user writes. */
  #attract() {
    const { activeElement } = document;
    const isWriting = activeElement?.matches("input, textarea, [contenteditable]");
    if (!isWriting) this.#dialog.focus({ preventScroll: true });
  }

  /** @param {string} title @param {string} [picture] */
  #identify(title, picture) {
    const { conv, video, isGroup } = this.#call;
    this.#name.textContent = title;
    this.#dialog.ariaLabel = `${video ? "Video" : "Voice"} call with ${title}`;
    this.#face.replaceChildren(avatar({ title, id: conv.slice(2), avatar: picture, size: 128, group: isGroup }));
  }

  /** Shows the call in the whole window. */
  enlarge() {
    this.#place(false);
  }

  /** Shows the call in a corner, beside the conversations, or in the whole window. @param {boolean} isSmall */
  #place(isSmall) {
    const dialog = this.#dialog;
    this.#isSmall = isSmall;
    if (dialog.open) dialog.close();
    dialog.classList.toggle("small", isSmall);
    // A ring must not take the focus, unless another dialog would make its buttons useless.
    if (isSmall && !document.querySelector("dialog:modal")) dialog.setAttribute("open", "");
    else dialog.showModal();
    const label = isSmall ? "Show the call in the whole window" : "Make the call small";
    this.#resize.replaceChildren(icon(isSmall ? "expand" : "collapse"));
    this.#resize.title = this.#resize.ariaLabel = label;
    if (!isSmall) dialog.focus({ preventScroll: true });
  }

  /** @param {Shown} shown */
  #update(shown) {
    const { phase, outcome, others } = shown;
    const dialog = this.#dialog;
    const isIncoming = phase === "incoming";
    if (!isIncoming && dialog.dataset.phase === "incoming" && phase !== "ended") this.#place(false);
    dialog.dataset.phase = phase;
    this.#ring.hidden = !isIncoming;
    this.#controls.hidden = isIncoming || phase === "ended";
    this.#resize.hidden = isIncoming || phase === "ended";
    // Screen readers read out an alert although the focus stays in a text.
    this.#status.role = isIncoming ? "alert" : "status";
    const status = this.#statusOf(shown);
    if (this.#status.textContent !== status) this.#status.textContent = status;
    this.#showLock(shown);
    this.#showControls(shown);
    if (this.#tiles) this.#tiles.update(shown);
    else this.#showPictures(shown);
    this.#useSpeaker();
    const isToneWanted = phase === "calling" && shown.isRinging && !others.length;
    if (!isToneWanted) {
      this.#stopTone?.();
      this.#stopTone = undefined;
    } else this.#stopTone ??= playTone("calling");
    this.#tick();
    if (phase === "ended") this.#end(outcome);
  }

  /** @param {Shown} shown */
  #statusOf({ phase, isRinging, since, outcome, others: [other, ...more] }) {
    const { video, isGroup, chat, from } = this.#call;
    const caller = isGroup && from ? ` from ${chat.person(from).value.name || from}` : "";
    const count = `${more.length + 2} people`;
    return {
      calling: isRinging ? "Ringing…" : "Calling…",
      incoming: `Incoming ${video ? "video" : "voice"} call${caller}`,
      connecting: "Connecting…",
      talking: isGroup ? count : other?.muted ? "Microphone off" : "",
      reconnecting: "Reconnecting…",
      ended: outcome === "lost" && !since ? "No connection was possible" : outcome ? ENDS[outcome] : "",
    }[phase];
  }

  /** @param {Shown} shown */
  #showLock({ phase, isEncrypted }) {
    const text =
      isEncrypted === undefined || phase === "ended"
        ? ""
        : isEncrypted
          ? "End-to-end encrypted"
          : "Not end-to-end encrypted";
    if (this.#lock.textContent !== text)
      this.#lock.replaceChildren(...(text ? [icon(isEncrypted ? "lock" : "lock-open"), text] : []));
  }

  /** @param {Shown} shown */
  #showControls({ camera, muted }) {
    const { media } = this.#call;
    this.#press(this.#mute, muted, muted ? "mic-off" : "mic");
    const isFilming = camera && !media.isSharing;
    this.#press(this.#camera, !isFilming, isFilming ? "video" : "video-off");
    this.#camera.ariaLabel = this.#camera.title = isFilming ? "Camera off" : "Camera on";
    this.#camera.removeAttribute("aria-pressed");
    this.#press(this.#screen, media.isSharing, "screen");
  }

  /** The picture of the other person fills the window. @param {Shown} shown */
  #showPictures({ phase, camera, others: [other] }) {
    const { media } = this.#call;
    if (other?.stream) play(this.#theirs, other.stream);
    this.#dialog.classList.toggle("with-picture", other?.camera === true && phase !== "ended");
    this.#dialog.classList.toggle("with-screen", other?.screen === true);
    this.#own.hidden = !camera;
    this.#own.classList.toggle("mirrored", !media.isSharing);
    const { video: track } = media.tracks;
    const [shown] = /** @type {MediaStream | null} */ (this.#own.srcObject)?.getTracks() ?? [];
    if (shown !== track) this.#own.srcObject = track ? new MediaStream([track]) : null;
  }

  /** @param {HTMLElement} control @param {boolean} isPressed @param {string} name */
  #press(control, isPressed, name) {
    control.ariaPressed = `${isPressed}`;
    control.replaceChildren(icon(name));
  }

  #tick() {
    const { phase, since, outcome } = this.#call.shown.peek();
    const isShown = since && phase !== "reconnecting" && outcome !== "insecure";
    this.#time.textContent = isShown ? lengthOf(Date.now() - since) : "";
  }

  /** @param {Outcome} [outcome] */
  #end(outcome) {
    for (const end of this.#ends.splice(0)) end();
    const isFault = /^(lost|insecure|full)$/.test(outcome ?? "");
    const isQuiet = !this.#call.isCaller && !this.#call.shown.peek().since && !isFault;
    if (isQuiet || outcome === "refused" || outcome === "elsewhere") return this.remove();
    playTone("end");
    if (isFault) {
      this.#controls.replaceChildren(button("close", "Close", () => this.remove()));
      this.#controls.hidden = false;
    }
    setTimeout(() => this.remove(), isFault ? FAULT_SHOWN : END_SHOWN);
  }

  remove() {
    for (const end of this.#ends.splice(0)) end();
    this.#stopTone?.();
    this.#tiles?.remove();
    this.#dialog.close();
    this.#dialog.remove();
  }

  // Actions

  #film() {
    const { shown, media } = this.#call;
    media
      .film(!shown.peek().camera || media.isSharing)
      .catch(() => toastError(new Error("The browser does not allow the camera.")));
  }

  #share() {
    const { media } = this.#call;
    // The user can close the question of the browser.
    (media.isSharing ? media.film(false) : media.share()).catch(() => {});
  }

  #choose() {
    return chooseDevice(this.#controls, this.#call.media, () => this.#useSpeaker());
  }

  #useSpeaker() {
    const { speaker } = this.#call.media;
    if (!speaker) return;
    for (const video of this.#dialog.querySelectorAll("video")) {
      if (!video.muted && video.sinkId !== speaker) video.setSinkId(speaker).catch(console.warn);
    }
  }
}
