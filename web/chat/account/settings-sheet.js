// Sheet with the user's own settings: profile, notifications, privacy, devices, appearance and password.

import { avatar } from "../ui/avatar.js";
import { pictureButton } from "../people/picture-button.js";
import { presence } from "../ui/dates.js";
import { DeviceApproval } from "../encryption/device-approval.js";
import { el, LiveElement } from "../ui/element.js";
import { checkRequests, encryption } from "../encryption/encryption.js";
import { icon } from "../ui/icon.js";
import { forgetInvites } from "../people/invite-links.js";
import { ring, setSound, setTextShown, soundIsOn, textIsShown } from "../notifications/notifications.js";
import { profileHead } from "../people/profile-head.js";
import { ask, closeSheet, isFilled, sheetBar } from "../ui/sheet.js";
import { refill, showPage } from "../ui/sheet-page.js";
import { SignIn } from "./sign-in.js";
import { setTheme, theme } from "../ui/theme.js";
import { toast, toastError } from "../ui/toast.js";

/** @typedef {import("../../client/rookery.js").Profile} Profile */
/** @typedef {import("../../client/rookery.js").Refusal} Refusal */
/** @typedef {import("../../client/rookery.js").Settings["lastSeen"]} Audience */

/** @type {readonly [Audience, string, string][]} */
const AUDIENCES = [
  ["everyone", "Everyone", ""],
  ["contacts", "My contacts", "People to whom you have written"],
  ["nobody", "Nobody", "You then cannot see it of others either"],
];

/** End of the questions about a logout that deletes nothing. */
const KEPT = "They keep their messages. If one is lost or stolen, use “Log out” beside its name instead.";

export class SettingsSheet extends LiveElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {{ page?: "devices" }} */
  detail = {};
  #body = el("div", { class: "sheet-body" });

  connectedCallback() {
    this.#home();
    const { chat } = this;
    const user = chat.me.value?.user;
    if (user) this.watch(chat.person(user), () => this.#show());
    this.watch(chat.blocked, () => this.#show());
    if (this.detail.page === "devices") this.#devices();
  }

  #home() {
    this.replaceChildren(sheetBar("Settings"), this.#body);
  }

  #show() {
    const { chat } = this;
    const user = chat.me.value?.user ?? "";
    const { name, about, avatar: image } = chat.person(user).value;
    const blocked = chat.blocked.value.size;
    refill(
      this.#body,
      el(
        "button",
        { type: "button", class: "item own-profile", "data-for": "profile", onclick: () => this.#profile() },
        avatar({ title: name || user, id: user, avatar: image, size: 68 }),
        el(
          "span",
          { class: "item-text" },
          el("b", { text: name || user, dir: "auto" }),
          el("small", { text: `@${user}` }),
          about ? el("small", { text: about, dir: "auto" }) : null,
        ),
        icon("edit"),
      ),
      el(
        "section",
        { class: "card" },
        entry("bell", "Notifications", soundIsOn() ? "" : "Sound is off", () => this.#notifications()),
        entry("lock", "Privacy", blocked ? `${blocked} blocked` : "", () => void this.#privacy()),
        entry("device", "Devices", "", () => this.#devices()),
        entry("key", "Account", "", () => this.#account()),
      ),
      el("section", { class: "card" }, el("h3", { text: "Appearance" }), this.#appearance()),
      el(
        "section",
        { class: "card" },
        entry("person", "Another account", "in this window", () => this.#anotherAccount()),
        leaving("Log out", () => void this.#signOut()),
      ),
    );
  }

  /**
   * @param {string} title
   * @param {(Node | false | undefined)[]} content
   */
  #page(title, ...content) {
    return showPage(
      this,
      title,
      () => {
        this.#home();
        this.#show();
      },
      ...content,
    );
  }

  #profile() {
    const { chat } = this;
    const user = chat.me.value?.user ?? "";
    const now = chat.person(user).value;
    const name = el("input", { value: now.name ?? "", autocomplete: "name", maxLength: 60, required: true });
    const about = el("textarea", {
      value: now.about ?? "",
      rows: 2,
      maxLength: 140,
      placeholder: "At work, On holiday …",
    });
    const back = this.#page(
      "Your profile",
      profileHead({
        title: now.name || user,
        id: user,
        lines: [`@${user}`],
        picture: pictureButton({
          chat,
          title: now.name || user,
          id: user,
          avatar: now.avatar,
          save: (picture) => chat.profile({ avatar: picture }),
        }),
      }),
      el(
        "form",
        {
          onsubmit: async (/** @type {Event} */ event) => {
            event.preventDefault();
            if (isFilled(name) && (await attempt(() => chat.profile({ name: name.value, about: about.value.trim() }))))
              back();
          },
        },
        el("label", { class: "field" }, el("span", { text: "Name" }), name),
        el("label", { class: "field" }, el("span", { text: "About" }), about),
        el("button", { class: "button primary wide", text: "Save" }),
      ),
    );
  }

  #notifications() {
    const page = el("div", {});
    const show = () => {
      const state = "Notification" in window ? Notification.permission : "denied";
      const texts = {
        granted: "On for this browser. Its settings turn them off.",
        denied: "This browser does not allow them. Change this in its settings for this page.",
        default: "Messages show up while Rookery is in the background.",
      };
      const allowed = toggle(
        "bell",
        "Notifications",
        texts[state],
        state === "granted",
        () => void Notification.requestPermission().then(show, show),
      );
      const box = /** @type {HTMLInputElement} */ (allowed.querySelector("input"));
      box.disabled = state !== "default";
      const text = toggle(
        "eye",
        "Show message text",
        "When off, notifications show only the name of the conversation.",
        textIsShown(this.chat),
        (on) => void setTextShown(this.chat, on),
      );
      refill(
        page,
        allowed,
        text,
        toggle("sound", "Sound", "", soundIsOn(), (on) => {
          setSound(on);
          if (on) void ring();
        }),
        el("p", { class: "note padded", text: "To mute one conversation, open its menu." }),
      );
    };
    show();
    this.#page("Notifications", page);
  }

  async #privacy() {
    const { chat } = this;
    const page = el("div", {});
    this.#page("Privacy", page);
    let { lastSeen } = await chat.settings().catch(() => ({ lastSeen: undefined }));
    const show = () =>
      refill(
        page,
        el("h3", { class: "heading", text: "Who can see when you are online" }),
        lastSeen
          ? el(
              "div",
              { role: "radiogroup", "aria-label": "Who can see when you are online" },
              ...AUDIENCES.map(([value, label, text]) =>
                choice("last-seen", value, label, text, value === lastSeen, () =>
                  attempt(async () => {
                    ({ lastSeen } = await chat.settings({ lastSeen: value }));
                  }).then(show),
                ),
              ),
            )
          : el("p", { class: "note padded", text: "This setting needs a connection." }),
        el("h3", { class: "heading", text: "Blocked people" }),
        ...blockedRows(),
      );
    const blockedRows = () =>
      chat.blocked.value.size
        ? [...chat.blocked.value].map((user) => {
            const title = chat.person(user).value.name || user;
            return el(
              "div",
              { class: "item" },
              avatar({ title, id: user, size: 40 }),
              el("span", { class: "item-text" }, el("b", { text: title }), el("small", { text: `@${user}` })),
              el("button", {
                type: "button",
                class: "button small",
                text: "Unblock",
                "aria-label": `Unblock ${title}`,
                onclick: () => void attempt(() => chat.block(user, false)),
              }),
            );
          })
        : [el("p", { class: "note padded", text: "Nobody. To block somebody, open their profile." })];
    this.watch(chat.blocked, show);
  }

  #devices() {
    const page = el("div", {}, el("p", { class: "note padded", text: "Loading …" }));
    const show = async () => {
      const devices = [...(await this.chat.devices().catch(() => []))];
      if (!devices.length)
        return refill(page, el("p", { class: "note padded", text: "This list needs a connection." }));
      devices.sort((a, b) => Number(b.current) - Number(a.current) || b.lastSeen - a.lastSeen);
      refill(
        page,
        ...devices.map((device) =>
          el(
            "div",
            { class: "item" },
            el("span", { class: "round-icon" }, icon("device")),
            el(
              "span",
              { class: "item-text" },
              el("b", { text: device.label || device.device }),
              el("small", {
                class: device.current ? "online" : "",
                text: device.current ? "This device" : presence({ ...device, online: device.connected }),
              }),
            ),
            device.current
              ? null
              : el("button", {
                  type: "button",
                  class: "button small danger",
                  text: "Log out",
                  "aria-label": `Log out ${device.label || device.device}`,
                  onclick: () => void this.#remove(device).then(show),
                }),
          ),
        ),
        // A login of a program may be missing in the list.
        el(
          "section",
          { class: "card" },
          leaving("Log out all other devices", () => void this.#signOutOthers().then(show)),
          leaving("Log out on all devices", () => void this.#signOutEverywhere()),
        ),
        el("p", { class: "note padded", text: "You can use up to 8 devices." }),
      );
    };
    this.#page("Devices", Object.assign(new DeviceApproval(), { chat: this.chat }), page);
    void show();
    // A device that has logged out waits no longer.
    void checkRequests(this.chat);
    let before = this.chat.link.value.state;
    this.watch(this.chat.link, ({ state }) => {
      // A device without a place is in the list once it has connected.
      if (state === "live" && before !== state && page.isConnected) void show();
      before = state;
    });
  }

  /** Removes another device, after a warning. @param {import("../../client/rookery.js").Device} device */
  async #remove({ device, label }) {
    const text =
      "If it is online, it deletes its messages and keys. Messages that only it has are then lost. " +
      "It needs your password and your approval to read new ones.";
    const choices = [{ value: "out", label: "Log out", danger: true }];
    if (!(await ask({ title: `Log out ${label || device}?`, text, choices }))) return;
    await attempt(async () => {
      await this.chat.removeDevice(device);
      await encryption.value?.remove(device);
    });
    // This device may have waited for the place.
    if (this.chat.link.value.state === "connecting") this.chat.reconnect();
  }

  #account() {
    const field = (/** @type {string} */ label, /** @type {"current-password" | "new-password"} */ autocomplete) => {
      const input = el("input", {
        type: "password",
        autocomplete,
        required: true,
        minLength: autocomplete === "new-password" ? 8 : 1,
      });
      return { input, row: el("label", { class: "field" }, el("span", { text: label }), input) };
    };
    const old = field("Current password", "current-password");
    const next = field("New password", "new-password");
    const error = el("p", { class: "error", role: "alert" });
    const user = this.chat.me.value?.user ?? "";
    const back = this.#page(
      "Account",
      el(
        "form",
        {
          onsubmit: async (/** @type {Event} */ event) => {
            event.preventDefault();
            error.textContent = "";
            try {
              await this.chat.changePassword(old.input.value, next.input.value);
              toast("Password changed. Other devices must sign in again.");
              back();
            } catch (problem) {
              const { code, message } = /** @type {Refusal} */ (problem);
              error.textContent = code === "forbidden" ? "The current password is wrong." : message;
              old.input.select();
            }
          },
        },
        // Password managers need the name of the account.
        el("input", {
          type: "text",
          name: "user",
          autocomplete: "username",
          value: user,
          readOnly: true,
          hidden: true,
        }),
        old.row,
        next.row,
        el("p", { class: "note", text: "At least 8 characters." }),
        error,
        el("button", { class: "button primary wide", text: "Change password" }),
      ),
      el(
        "section",
        { class: "card" },
        el(
          "button",
          { type: "button", class: "item danger", onclick: () => void this.#deleteAccount(user) },
          icon("trash"),
          el("span", { class: "item-text" }, el("b", { text: "Delete account" })),
        ),
      ),
    );
    old.input.focus();
  }

  /** @param {string} user */
  async #deleteAccount(user) {
    const name = el("input", { autocomplete: "off", autocapitalize: "none", "aria-label": "Your user name" });
    const answer = await ask({
      title: "Delete your account?",
      text:
        "Your messages are deleted from the server and from your connected devices. A device that is offline or logged out " +
        "may keep its copy. You leave all groups, and nobody can write to you " +
        `any more. This cannot be undone. Enter “${user}” to go on.`,
      content: el("div", { class: "field" }, name),
      ready: () => name.value.trim() === user,
      choices: [{ value: "delete", label: "Delete for ever", danger: true }],
    });
    if (!answer || !(await attempt(() => this.chat.call("DELETE /v1/account", { confirm: user })))) return;
    await attempt(() => this.chat.signOut({ evenUnsent: true }));
    forgetInvites();
    closeSheet(this);
  }

  #appearance() {
    const now = theme();
    return el(
      "div",
      { class: "inset" },
      el(
        "div",
        { class: "segments", role: "group", "aria-label": "Appearance" },
        .../** @type {const} */ ([
          ["", "Automatic"],
          ["light", "Light"],
          ["dark", "Dark"],
        ]).map(([value, text]) =>
          el("button", {
            type: "button",
            text,
            "data-for": `theme-${value}`,
            "aria-pressed": String(value === now),
            onclick: () => {
              setTheme(value);
              this.#show();
            },
          }),
        ),
      ),
    );
  }

  /** Other windows stay signed in as this user, so that one browser can have several. */
  #anotherAccount() {
    const signIn = Object.assign(new SignIn(), { chat: this.chat });
    signIn.addEventListener("signed-in", () => {
      history.replaceState(null, "", location.pathname);
      location.reload();
    });
    this.#page("Another account", signIn);
  }

  async #signOut() {
    const choices = [{ value: "out", label: "Log out", danger: true }];
    const isLast =
      encryption.value?.device.value.state === "active" && (await this.chat.devices().catch(() => [])).length === 1;
    // A device in the list can be lost, or lack messages.
    const loss = isLast
      ? "This is your only device, so you lose your encrypted messages."
      : "You lose each encrypted message that no other device of yours has.";
    const text = `Your messages and keys are deleted from this device. ${loss} To keep a chat, export it first.`;
    if (!(await ask({ title: "Log out?", text, choices }))) return;
    try {
      await this.chat.signOut();
    } catch {
      // Refused while messages wait for a connection.
      const question = { title: "Some messages were not sent yet", text: "They are lost if you log out now.", choices };
      if (!(await ask(question))) return;
      if (!(await attempt(() => this.chat.signOut({ evenUnsent: true })))) return;
    }
    forgetInvites();
    closeSheet(this);
  }

  async #signOutOthers() {
    const choices = [{ value: "out", label: "Log out others", danger: true }];
    const text = `All other devices must sign in again with your password. ${KEPT}`;
    if (!(await ask({ title: "Log out all other devices?", text, choices }))) return;
    if (await attempt(() => this.chat.logoutOthers())) toast("All other devices are logged out.");
  }

  async #signOutEverywhere() {
    const choices = [{ value: "out", label: "Log out everywhere", danger: true }];
    const text = `All devices, also this one, must sign in again with your password. ${KEPT}`;
    if (!(await ask({ title: "Log out on all devices?", text, choices }))) return;
    if (!(await attempt(() => this.chat.logoutEverywhere({ keepData: true })))) return;
    closeSheet(this);
  }
}
customElements.define("settings-sheet", SettingsSheet);

/**
 * Carries out a change, and shows why it failed.
 *
 * @param {() => Promise<unknown>} change
 */
async function attempt(change) {
  try {
    await change();
    return true;
  } catch (error) {
    toastError(error);
    return false;
  }
}

/**
 * @param {string} image
 * @param {string} label
 * @param {string} text
 * @param {() => void} run
 */
function entry(image, label, text, run) {
  return el(
    "button",
    { type: "button", class: "item", "data-for": label, onclick: run },
    icon(image),
    el("span", { class: "item-text" }, el("b", { text: label })),
    el("small", { class: "value", text }),
    icon("forward"),
  );
}

/** Returns an entry that logs out. @param {string} label @param {() => void} run */
function leaving(label, run) {
  return el(
    "button",
    { type: "button", class: "item danger", "data-for": label, onclick: run },
    icon("leave"),
    el("span", { class: "item-text" }, el("b", { text: label })),
  );
}

/**
 * @param {string} image
 * @param {string} label
 * @param {string} text
 * @param {boolean} checked
 * @param {(on: boolean) => void} change
 */
function toggle(image, label, text, checked, change) {
  const box = el("input", { type: "checkbox", class: "switch", checked, "data-for": label });
  box.addEventListener("change", () => change(box.checked));
  return el(
    "label",
    { class: "item" },
    icon(image),
    el("span", { class: "item-text wrap" }, el("b", { text: label }), text ? el("small", { text }) : null),
    box,
  );
}

/**
 * @param {string} name
 * @param {string} value
 * @param {string} label
 * @param {string} text
 * @param {boolean} checked
 * @param {() => void} choose
 */
function choice(name, value, label, text, checked, choose) {
  const box = el("input", { type: "radio", class: "pick", name, value, checked, "data-for": value });
  box.addEventListener("change", choose);
  return el(
    "label",
    { class: "item" },
    box,
    el("span", { class: "item-text" }, el("b", { text: label }), text ? el("small", { text }) : null),
  );
}
