// Invite link page: the one link of a group with its QR code, whom it admits and until when, and the admins' open invitations.

import { encryption } from "../encryption/encryption.js";
import { t, tNodes } from "../i18n/translation.js";
import { fullDate } from "../ui/dates.js";
import { bdi, el, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { fullName } from "../ui/names.js";
import { skeleton } from "../ui/placeholders.js";
import { qrPicture } from "../ui/qr-code.js";
import { ask } from "../ui/sheet.js";
import { refill } from "../ui/sheet-page.js";
import { signInOptions } from "../ui/sign-in-options.js";
import { reasonOf } from "../ui/toast.js";
import { toastGroupError } from "./blocks.js";
import { forgetInvite, inviteAddress, linkButtons, storedInvite, storeInvite } from "./invite-links.js";

/** @import { Calls, Chat, GroupTalk } from "../../client/rookery.js" */
/** @typedef {Calls["GET /v1/groups/{group}/links"]["ok"]} Links */

/** Times for which a link can work, and the usual one. */
const [DAYS, USUAL_DAYS] = [[1, 7, 30, 90], 30];
const DAY = 86_400_000;
/** Number of members from which on an encrypted group can come near the limit of its devices. */
const LARGE = 300;
/** Shortest time between two loads, in milliseconds. Each join changes the group. */
const LOAD_EVERY = 1_000;

/** Returns the ways into a group. @param {Chat} chat @param {GroupTalk} talk @returns {Promise<Links>} */
export function loadLinks(chat, talk) {
  return chat.call("GET /v1/groups/{group}/links", { group: talk.conv.slice(2) });
}

/** Creates or replaces the link, and keeps its secret on this device. @param {Chat} chat @param {GroupTalk} talk @param {number} [days] */
async function createLink(chat, talk, days) {
  const link = await talk.link(true, { days });
  storeInvite(chat, talk.conv, link?.secret);
}

/** Replaces the link with one that admits the same people, for about the same time. @param {Chat} chat @param {GroupTalk} talk */
export async function replaceLink(chat, talk) {
  const until = (await loadLinks(chat, talk)).link?.expires_at;
  await createLink(
    chat,
    talk,
    until && Math.min(Math.max(Math.round((until - Date.now()) / DAY), 1), Math.max(...DAYS)),
  );
}

export class InviteLinkPage extends LiveElement {
  /** Set before the element is connected. @type {Chat} */
  chat = /** @type {any} */ (undefined);
  /** Set before the element is connected. @type {GroupTalk} */
  talk = /** @type {any} */ (undefined);
  #days = el(
    "select",
    { "data-for": "days" },
    ...DAYS.map((count) =>
      el("option", {
        value: count,
        selected: count === USUAL_DAYS,
        text: t("{count, plural, one {# day} other {# days}}", { count }),
      }),
    ),
  );
  /** State on the screen, as a text. */
  #shown = "";
  /** Number of the newest load. */
  #loads = 0;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  connectedCallback() {
    this.replaceChildren(skeleton());
    this.watch(this.talk.group, () => {
      if (!this.#loads) void this.#load();
      else this.#timer ??= setTimeout(() => void this.#load(), LOAD_EVERY);
    });
    this.onDisconnect(() => clearTimeout(this.#timer));
  }

  async #load() {
    const { chat, talk } = this;
    const number = ++this.#loads;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    try {
      const found = await Promise.all([loadLinks(chat, talk), storedInvite(chat, talk.conv), signInOptions()]);
      const [links, secret, { registration }] = found;
      if (number !== this.#loads || this.#shown === JSON.stringify(found)) return;
      this.#shown = JSON.stringify(found);
      const part = links.link ? this.#linkPart(links.link, secret, !!registration) : this.#offPart();
      refill(this, el("div", { class: "inset" }, ...part), this.#invitationsCard(links));
    } catch (error) {
      if (number !== this.#loads) return;
      this.#shown = "";
      refill(this, el("p", { class: "note padded", role: "alert", text: reasonOf(error) }));
    }
  }

  #offPart() {
    return [
      el("p", { text: t("With an invite link, people can join the group by themselves.") }),
      ...this.#creation(t("Create invite link"), "button primary"),
    ];
  }

  /** @param {NonNullable<Links["link"]>} link @param {string | undefined} secret @param {boolean} isOpenServer */
  #linkPart({ by, expires_at: until, creates_accounts: createsAccounts }, secret, isOpenServer) {
    const { chat, talk } = this;
    const address = secret && inviteAddress(secret);
    const isLarge =
      talk.group.value.members.length >= LARGE && encryption.value?.state(talk.conv).value.state === "encrypted";
    const note = (/** @type {(Node | string)[]} */ ...parts) => el("p", { class: "note" }, ...parts);
    const turnOff = async () => {
      await talk.link(false);
      forgetInvite(chat, talk.conv);
    };
    return [
      el("p", {
        text:
          createsAccounts || isOpenServer
            ? t("Anyone who has this link can join the group, with or without an account.")
            : t("This link works only for people who have an account here."),
      }),
      el("p", { text: until ? t("It works until {date}.", { date: fullDate(until) }) : t("It does not expire.") }),
      ...(address
        ? [
            qrPicture(address, t("QR code of the invitation")),
            el("output", { class: "address", dir: "ltr", text: address }),
            linkButtons(address),
          ]
        : [note(t("The current link can only be seen where it was created. Another link replaces it."))]),
      !!by &&
        by.user !== chat.me.value?.user &&
        note(...tNodes("Created by {name}", { name: bdi(fullName(chat, by.user, by.name ?? undefined)) })),
      isLarge &&
        note(
          t(
            "A link does not limit the size of the group. Above 2,048 devices, nobody can send encrypted messages in it.",
          ),
        ),
      this.#button(t("Turn off link"), "button danger plain", turnOff),
      ...this.#creation(t("Create another link"), "button"),
    ];
  }

  /** @param {string} label @param {string} look */
  #creation(label, look) {
    const button = this.#button(label, look, () => createLink(this.chat, this.talk, Number(this.#days.value)));
    button.dataset.for = "create";
    return [el("label", { class: "field" }, el("span", { text: t("Valid for") }), this.#days), button];
  }

  /** @param {Links} links */
  #invitationsCard({ invitations }) {
    const rows = invitations.map(({ id, by, uses_left: count, expires_at: until }) => {
      const revoke = this.#button(t("Revoke"), "button small danger", () => this.#revoke(id));
      revoke.dataset.for = id;
      const name = by === this.chat.me.value?.user ? t("You") : fullName(this.chat, by);
      const date = fullDate(until);
      const text = count
        ? t("{count, plural, one {# person can join until {date}.} other {# people can join until {date}.}}", {
            count,
            date,
          })
        : t("Used. People who have left can return with it until {date}.", { date });
      const facts = el("span", { class: "item-text wrap" }, el("b", {}, bdi(name)), el("small", { text }));
      return el("div", { class: "item", role: "group", "aria-label": name }, icon("link"), facts, revoke);
    });
    return rows.length > 0 && el("section", { class: "card" }, el("h3", { text: t("Open invitations") }), ...rows);
  }

  /** @param {string} id */
  async #revoke(id) {
    const text = t("The link stops working. People who have joined keep their accounts.");
    const choices = [{ value: "revoke", label: t("Revoke"), danger: true }];
    if (await ask({ title: t("Revoke this invitation?"), text, choices }))
      await this.chat.call("DELETE /v1/groups/{group}/invitations/{id}", { group: this.talk.conv.slice(2), id });
  }

  /** Returns a button that runs one change at a time. @param {string} text @param {string} look @param {() => Promise<unknown>} change */
  #button(text, look, change) {
    const run = async () => {
      if (this.ariaBusy) return;
      this.ariaBusy = "true";
      await change().catch((error) => toastGroupError(this.chat, error));
      await this.#load();
      this.ariaBusy = null;
    };
    return el("button", { type: "button", class: look, text, onclick: () => void run() });
  }
}
customElements.define("invite-link-page", InviteLinkPage);
