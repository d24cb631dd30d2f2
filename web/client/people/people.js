// People: profiles, nicknames and presence.

import { Refusal } from "../network/http.js";
import { live } from "../live.js";
import { nicknameField, readNickname } from "../model/nickname.js";

/** @import { Person } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/** @import { Live } from "../live.js" */
/** @import { Frame } from "../rules/effects.js" */
/**
 * Part of the chat that this module uses.
 *
 * @typedef {Pick<Client, "call" | "data" | "emit" | "link" | "me" | "privacyState" | "profile" | "ready" | "request"
 *   | "signedIn" | "tables" | "talk">} Host
 */

/** Time for which a profile without a current tag is not loaded again, in milliseconds. */
const PROFILE_FOR = 600_000;
/** Interval for the renewal of watches. A watch ends after 10 minutes. */
const WATCH_EVERY = 540_000;

export class People {
  #chat;
  /** @type {Map<string, Live<Person>>} */
  #people = new Map();
  /** Users whose profiles were requested without an answer so far. `watchAll` allows another attempt. @type {Set<string>} */
  #requested = new Set();
  /** Tags of the profiles, as the watches have reported them. @type {Map<string, string>} */
  #tags = new Map();
  /** Calls of `load` that wait for a login, by their arguments. @type {Set<string>} */
  #deferred = new Set();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /** @param {Host} chat */
  constructor(chat) {
    this.#chat = chat;
  }

  /** @param {string} user @returns {Live<Person>} */
  person = (user) => {
    let person = this.#people.get(user);
    if (!person) {
      person = live(/** @type {Person} */ ({ user, online: false }), (isWatched) => {
        if (isWatched) this.#watch(user);
        // A view reads a person just before it subscribes.
        queueMicrotask(() => {
          const isFollowed = person?.isWatched && this.#chat.tables.people.get(user)?.tag;
          void this.load(user, isFollowed ? Infinity : PROFILE_FOR);
        });
      });
      this.#people.set(user, person);
      this.show(user);
    }
    return person;
  };

  /** Shows changes of a person. @param {string} user @param {Partial<Person>} [presence] */
  show(user, presence) {
    const person = this.#people.get(user);
    if (!person) return;
    const { people, nicknames } = this.#chat.tables;
    const { nickname, ...shown } = person.peek();
    person.set({ ...shown, ...people.get(user), ...nicknameField(nicknames, user), ...presence });
  }

  /** Shows the nicknames that were read again, or those of another account. */
  showNicknames() {
    const { nicknames } = this.#chat.tables;
    for (const [user, person] of this.#people)
      if (person.peek().nickname !== nicknameField(nicknames, user).nickname) this.show(user);
  }

  /** Stores a nickname. The encryption tells the user's other devices. @param {string} user @param {string} name */
  async setNickname(user, name) {
    await this.#chat.signedIn;
    const { data } = this.#chat;
    const old = data.tables.nicknames.get(user);
    // The change must win over the shown one, whatever the clock says.
    const at = Math.max(Math.round(Date.now() - data.clockAhead), (old?.at ?? 0) + 1);
    const row = readNickname({ user, name, at });
    if (!row) throw new Refusal({ code: "bad_request", message: "`setNickname` needs a user name and a text" });
    if (row.name !== (old?.name ?? ""))
      await data.commit([{ table: "nicknames", key: user, row: { ...row, isLocal: true } }]);
  }

  /** Loads a profile that is missing, is older than `maxAge`, or has another tag. @param {string} user @param {number} maxAge @returns {Promise<void>} */
  async load(user, maxAge) {
    const chat = this.#chat;
    // A view reads a person often. Before a login, only one of these calls has to wait.
    const key = `${maxAge} ${user}`;
    if (this.#deferred.has(key)) return;
    if (!chat.me.value) this.#deferred.add(key);
    await chat.ready;
    this.#deferred.delete(key);
    const known = chat.tables.people.get(user);
    const tag = this.#tags.get(user);
    // The tag does not cover the commands of a bot.
    const oldest = Date.now() - (known?.bot ? Math.min(maxAge, PROFILE_FOR) : maxAge);
    const isCurrent = known && known.at > oldest && (tag ?? known.tag) === known.tag;
    if (this.#requested.has(user) || isCurrent) return;
    this.#requested.add(user);
    const loaded = await chat.call("GET /v1/users/{user}/profile", { user }).catch(() => {
      // The user name stands in for the profile, until `watchAll` repeats the request.
    });
    if (!loaded) return;
    const { name, about, avatar, bot } = loaded;
    await chat.data.commit([{ table: "people", key: user, row: { name, about, avatar, bot, tag, at: Date.now() } }]);
    this.#requested.delete(user);
    // The profile can have changed during the request.
    if (this.#tags.get(user) !== tag) await this.load(user, Infinity);
  }

  /** Watches all people with a subscriber, on a new connection and from time to time. Repeats failed requests for profiles. */
  watchAll() {
    this.stop();
    this.#timer = setTimeout(() => this.watchAll(), WATCH_EVERY);
    for (const [user, person] of this.#people) {
      if (person.isWatched) this.#watch(user);
      // Only a tag reports a changed profile.
      const lacksTag = person.isWatched && !this.#tags.has(user);
      if (this.#requested.delete(user) || lacksTag) this.load(user, PROFILE_FOR);
    }
  }

  /** @param {string} user */
  #watch(user) {
    if (this.#chat.link.value.state !== "live") return;
    this.#chat.request("watch", { users: [user], profiles: true }).then(
      ({ presence }) => this.#showPresence(presence[0]),
      () => {
        // The next connection or renewal repeats the watch.
        void this.load(user, PROFILE_FOR);
      },
    );
  }

  stop() {
    clearTimeout(this.#timer);
  }

  /** @param {{ user: string, online: boolean, last_seen_ms?: number | null }} presence */
  #showPresence({ user, online, last_seen_ms }) {
    this.show(user, { online, lastSeen: last_seen_ms ?? undefined });
  }

  /** @param {{ user: string, tag: string }} version */
  #followProfile({ user, tag }) {
    this.#tags.set(user, tag);
    if (this.#people.has(user)) void this.load(user, Infinity);
  }

  /** Handles an event without a number. @param {Frame} frame */
  handleEvent(frame) {
    const { ev, d } = frame;
    if (ev === "signal") this.#chat.emit(ev, d);
    else if (ev === "typing") this.#chat.talk(d.conv).setTyping(d.from, d.on);
    else if (ev === "presence") this.#showPresence(d);
    else if (ev === "profile") this.#followProfile(d);
    else if (ev === "changed") {
      if (d.what === "blocked" || d.what === "settings") this.#chat.privacyState.refresh();
      if (d.what === "profile")
        this.#chat.profile().catch(() => {
          // `load` renews a profile that is too old.
        });
    } else this.#chat.emit("other", frame);
  }
}
