// Window of a call: rings in a corner, then fills the page, and can be small while the user reads and writes.

import { avatar } from "../ui/avatar.js";
import { chooseDevice } from "./device-menu.js";
import { play as playTone } from "./sounds.js";
import { StreamPlayer } from "./stream-player.js";
import { CallTiles } from "./tiles.js";
import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { lengthOf } from "../messages/message-text.js";
import { toastError } from "../ui/toast.js";
import { t } from "../i18n/translation.js";
import { fullName } from "../ui/names.js";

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
  answered: t("Call ended"),
  missed: t("No answer"),
  declined: t("Declined"),
  busy: t("In another call"),
  lost: t("Connection lost"),
  elsewhere: t("Answered on another device"),
  refused: t("Call failed"),
  full: t("This call is full"),
  insecure: t("The call was not secure and has ended. Its encryption was changed on the way"),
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

/** @param {boolean} video @param {string} [name] Caller of a group's call. */
function incomingText(video, name) {
  if (!name) return video ? t("Incoming video call") : t("Incoming voice call");
  return video ? t("Incoming video call from {name}", { name }) : t("Incoming voice call from {name}", { name });
}

export class CallView {
  #call;
  #dialog;
  #avatar = el("div", { class: "call-avatar" });
  #name = el("bdi");
  #status = el("span", { role: "status" });
  #time = el("time");
  #lock = el("small", { class: "call-lock" });
  #theirs = new StreamPlayer();
  #own = el("video", { class: "own", autoplay: true, playsInline: true, muted: true });
  /** @type {CallTiles | undefined} */
  #tiles;
  #ring = el("div", { class: "call-controls ringing" });
  #controls = el("div", { class: "call-controls" });
  #mute = button("mic", t("Mute", {}, "microphone"), () => this.#call.mute(!this.#call.shown.peek().muted));
  #camera = button("video", t("Camera"), () => this.#toggleCamera());
  #turn = button("camera-turn", t("Switch camera"), () => void this.#call.media.turnCamera().catch(toastError));
  #screen = button("screen", t("Share screen"), () => this.#toggleScreenShare());
  #resize = button("collapse", t("Minimise the call"), () => this.#place(!this.#isSmall), "quiet");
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
      this.#turn,
      ...(canShare ? [this.#screen] : []),
      button("settings", t("Microphone, camera and speaker"), () => void this.#openDeviceMenu().catch(toastError)),
      button("phone", t("Hang up"), () => call.hangUp(), "end"),
    );
    const accept = button(
      call.video ? "video" : "phone",
      t("Accept", {}, "call"),
      () => void call.accept().catch(toastError),
      "accept",
    );
    this.#ring.append(
      button("phone", t("Decline"), () => call.hangUp(), "end"),
      accept,
    );
    if (call.isGroup) this.#tiles = new CallTiles(call);
    this.#dialog = el(
      "dialog",
      { class: call.isGroup ? "call group" : "call", tabIndex: -1 },
      this.#theirs.video,
      this.#theirs.audio,
      el(
        "div",
        { class: "call-head" },
        this.#avatar,
        el(
          "div",
          { class: "call-names" },
          el("b", {}, this.#name),
          el("small", {}, this.#status, this.#time),
          this.#lock,
        ),
      ),
      this.#tiles?.element,
      this.#own,
      this.#resize,
      this.#controls,
      this.#ring,
    );
    // Escape, Back and a change of the conversation leave the call running.
    this.#dialog.addEventListener("close", () => {
      if (!this.#dialog.open && this.#dialog.isConnected) this.#place(true);
    });
    this.#theirs.video.className = "theirs";
    this.#theirs.video.addEventListener("click", () => {
      if (this.#isSmall) this.#place(false);
    });
    void loadStyles().then(() => this.#show());
  }

  #show() {
    const { chat, conv, shown, isGroup, from } = this.#call;
    if (shown.peek().phase === "ended") return;
    document.body.prepend(this.#dialog);
    const isRing = shown.peek().phase === "incoming";
    // A ring must not take the focus, unless another dialog would make its buttons useless.
    this.#place(isRing, !isRing || !!document.querySelector("dialog:modal"));
    const timer = setInterval(() => this.#tick(), 1_000);
    this.#ends.push(
      () => clearInterval(timer),
      isGroup
        ? /** @type {GroupTalk} */ (chat.talk(conv)).group.subscribe(({ title, icon: picture }) =>
            this.#showName(title, picture),
          )
        : chat
            .person(conv.slice(2))
            .subscribe(({ user, name, avatar: picture }) => this.#showName(fullName(chat, user, name), picture)),
      shown.subscribe((next) => this.#update(next)),
    );
    // The profile of a group's caller can arrive after the ring.
    const showCaller = () => {
      if (shown.peek().phase === "incoming") this.#update(shown.peek());
    };
    if (from) this.#ends.push(chat.person(from).subscribe(showCaller));
    if (shown.peek().phase === "incoming") this.#takeFocus();
  }

  /** Takes the focus from buttons, but not from a text that the user writes. */
  #takeFocus() {
    const { activeElement } = document;
    const isWriting = activeElement?.matches("input, textarea, [contenteditable]");
    if (!isWriting) this.#dialog.focus({ preventScroll: true });
  }

  /** @param {string} title @param {string} [picture] */
  #showName(title, picture) {
    const { conv, video, isGroup } = this.#call;
    this.#name.textContent = title;
    this.#dialog.ariaLabel = video
      ? t("Video call with {name}", { name: title })
      : t("Voice call with {name}", { name: title });
    this.#avatar.replaceChildren(avatar({ title, id: conv.slice(2), avatar: picture, size: 128, group: isGroup }));
  }

  /** Shows the call in the whole window. */
  enlarge() {
    this.#place(false);
  }

  /** Shows the call in a corner, beside the conversations, or in the whole window. @param {boolean} isSmall */
  #place(isSmall, isModal = !isSmall) {
    const dialog = this.#dialog;
    this.#isSmall = isSmall;
    if (dialog.open) dialog.close();
    dialog.classList.toggle("small", isSmall);
    if (isModal) dialog.showModal();
    else dialog.setAttribute("open", "");
    const label = isSmall ? t("Expand the call") : t("Minimise the call");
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
  #statusOf(shown) {
    const { phase, since, outcome } = shown;
    const [other, ...more] = shown.others;
    const { video, isGroup, chat, from, media } = this.#call;
    if (media.lacksMicrophone && phase !== "ended") return t("No microphone was found.");
    const caller = isGroup && from ? fullName(chat, from) : undefined;
    const count = t("{count, plural, other {# people}}", { count: more.length + 2 });
    return {
      calling: callingText(shown, this.#call.isQuiet),
      incoming: incomingText(video, caller),
      connecting: t("Connecting…"),
      talking: isGroup ? count : other?.muted ? t("Microphone off") : "",
      reconnecting: t("Reconnecting…"),
      ended: outcome === "lost" && !since ? t("Could not connect") : outcome ? ENDS[outcome] : "",
    }[phase];
  }

  /** @param {Shown} shown */
  #showLock({ phase, isEncrypted }) {
    const text =
      isEncrypted === undefined || phase === "ended"
        ? ""
        : isEncrypted
          ? t("End-to-end encrypted")
          : t("Not end-to-end encrypted");
    if (this.#lock.textContent !== text)
      this.#lock.replaceChildren(...(text ? [icon(isEncrypted ? "lock" : "lock-open"), text] : []));
  }

  /** @param {Shown} shown */
  #showControls({ muted }) {
    const { media } = this.#call;
    this.#press(this.#mute, muted, muted ? "mic-off" : "mic");
    const { isCameraOn } = media;
    this.#press(this.#camera, !isCameraOn, isCameraOn ? "video" : "video-off");
    this.#camera.ariaLabel = this.#camera.title = isCameraOn ? t("Turn off camera") : t("Turn on camera");
    this.#camera.removeAttribute("aria-pressed");
    this.#turn.hidden = !isCameraOn || media.cameras < 2;
    this.#press(this.#screen, media.isSharing, "screen");
  }

  /** The picture of the other person fills the window. @param {Shown} shown */
  #showPictures({ phase, camera, others: [other] }) {
    const { media } = this.#call;
    if (other?.stream) this.#theirs.play(other.stream);
    this.#dialog.classList.toggle("with-picture", other?.camera === true && phase !== "ended");
    this.#dialog.classList.toggle("with-screen", other?.screen === true);
    this.#own.hidden = !camera;
    this.#own.classList.toggle("mirrored", media.isMirrored);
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
      this.#controls.replaceChildren(button("close", t("Close"), () => this.remove()));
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

  #toggleCamera() {
    const { media } = this.#call;
    media.setCamera(!media.isCameraOn).catch(() => toastError(new Error(t("The browser does not allow the camera."))));
  }

  #toggleScreenShare() {
    const { media } = this.#call;
    if (media.isSharing) return media.stopSharing();
    media.share().catch(() => {
      // The browser also rejects when the user closes its question.
    });
  }

  #openDeviceMenu() {
    return chooseDevice(this.#controls, this.#call.media, () => this.#useSpeaker());
  }

  #useSpeaker() {
    const { speaker } = this.#call.media;
    if (!speaker) return;
    for (const audio of this.#dialog.querySelectorAll("audio")) {
      if (audio.sinkId !== speaker) audio.setSinkId?.(speaker).catch(console.warn);
    }
  }
}

/** @param {Shown} shown @param {boolean} isQuiet */
function callingText({ isRinging, mayNotRing }, isQuiet) {
  if (isQuiet) return t("Waiting for others to join…");
  if (mayNotRing) return t("Calling… It may not ring until this person accepts your messages.");
  return isRinging ? t("Ringing…") : t("Calling…");
}
