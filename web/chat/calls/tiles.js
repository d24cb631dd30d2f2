// Tiles of a group's call: one for each person, with the video or the avatar, the name and the state.

import { avatar } from "../ui/avatar.js";
import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { t } from "../i18n/translation.js";
import { fullName, plainName } from "../ui/names.js";
import { StreamPlayer } from "./stream-player.js";

/** @import { Person } from "../../client/rookery.js" */
/** @import { Call, Other, Shown } from "./call.js" */

/** @type {Record<Other["state"], string>} */
const STATES = {
  connecting: t("Connecting…"),
  connected: "",
  reconnecting: t("Reconnecting…"),
  failed: t("No connection"),
  insecure: t("Not secure: not connected"),
};

class Tile {
  #player = new StreamPlayer();
  #avatar = el("div", { class: "tile-avatar" });
  #name = el("bdi");
  #state = el("small", { role: "status" });
  #muted = icon("mic-off");
  element = el(
    "li",
    { class: "tile" },
    this.#player.video,
    this.#player.audio,
    this.#avatar,
    el("div", { class: "tile-name" }, this.#muted, el("b", {}, this.#name)),
    this.#state,
  );

  /** @param {Call} call @param {string} user @param {boolean} [isOwn] */
  constructor(call, user, isOwn) {
    this.end = call.chat.person(user).subscribe((/** @type {Person} */ person) => {
      this.#name.textContent = isOwn ? t("You") : fullName(call.chat, user, person.name);
      this.#avatar.replaceChildren(avatar({ title: plainName(person), id: user, avatar: person.avatar, size: 96 }));
    });
  }

  /** @param {Omit<Other, "leg" | "user"> & { isMirrored?: boolean }} shown */
  update({ state, stream, camera, screen, muted, isMirrored = false }) {
    const { element } = this;
    this.#player.play(stream);
    element.classList.toggle("with-picture", camera && state === "connected");
    element.classList.toggle("with-screen", screen);
    element.classList.toggle("mirrored", isMirrored);
    this.#muted.toggleAttribute("hidden", !muted);
    element.ariaLabel = muted ? t("{name}, microphone off", { name: this.#name.textContent }) : this.#name.textContent;
    if (this.#state.textContent !== STATES[state]) this.#state.textContent = STATES[state];
  }

  remove() {
    this.end();
    this.#player.play();
    this.element.remove();
  }
}

export class CallTiles {
  element = el("ul", { class: "tiles", "aria-label": t("People in the call") });
  #call;
  /** @type {Map<string, Tile>} */
  #tiles = new Map();
  #own;
  #ownStream = new MediaStream();

  /** @param {Call} call */
  constructor(call) {
    this.#call = call;
    this.#own = new Tile(call, call.chat.me.value?.user ?? "", true);
    this.element.append(this.#own.element);
  }

  /** @param {Shown} shown */
  update({ others, camera, muted }) {
    const { media } = this.#call;
    for (const [leg, tile] of this.#tiles) {
      if (others.some((other) => other.leg === leg)) continue;
      tile.remove();
      this.#tiles.delete(leg);
    }
    for (const { leg, user, ...state } of others) {
      let tile = this.#tiles.get(leg);
      if (!tile) {
        tile = new Tile(this.#call, user);
        this.#tiles.set(leg, tile);
        // The own tile is the last one.
        this.#own.element.before(tile.element);
      }
      tile.update(state);
    }
    const { video } = media.tracks;
    const [shown] = this.#ownStream.getTracks();
    if (shown !== video) this.#ownStream = new MediaStream(video ? [video] : []);
    this.#own.update({
      state: "connected",
      stream: this.#ownStream,
      camera,
      muted,
      screen: media.isSharing,
      isMirrored: media.isMirrored,
    });
    this.element.dataset.count = `${others.length + 1}`;
    this.element.classList.toggle(
      "sharing",
      others.some(({ screen }) => screen),
    );
  }

  remove() {
    for (const tile of [this.#own, ...this.#tiles.values()]) tile.remove();
  }
}
