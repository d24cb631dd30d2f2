// Sheet about a group: title, description, members and their roles, invite link, and leaving.

import { avatar } from "../ui/avatar.js";
import { pictureButton } from "./picture-button.js";
import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { EncryptionCard } from "../encryption/encryption-card.js";
import { HistoryCard } from "../encryption/group-history.js";
import { addMembers } from "../encryption/large-groups.js";
import { GalleryCard } from "../media/gallery.js";
import { icon } from "../ui/icon.js";
import { forgetInvite, inviteAddress, linkButtons, storedInvite, storeInvite } from "./invite-links.js";
import { signInOptions } from "../ui/sign-in-options.js";
import { openMenu } from "../ui/menu.js";
import { PeoplePicker } from "./people-picker.js";
import { largeButton, muteButton, profileHead } from "./profile-head.js";
import { reportButton } from "./report-button.js";
import { ask, closeSheet, isFilled, sheetBar } from "../ui/sheet.js";
import { refill, showPage } from "../ui/sheet-page.js";
import { t } from "../i18n/translation.js";
import { fullName, plainName } from "../ui/names.js";
import { toastGroupError } from "./blocks.js";
import { ACCESS, loadOutdated, outdatedWarning } from "./bot-access.js";
import { botMark } from "../ui/bot-mark.js";
import { encryptionOf } from "../encryption/encryption.js";

/** @typedef {import("../../client/rookery.js").Group} Group */
/** @typedef {Group["members"][number]} Member */

/** Members that are shown before the user asks for all. */
const MEMBERS = 30;

export class GroupSheet extends LiveElement {
  /** @type {import("../../client/rookery.js").Chat} */
  chat = /** @type {any} */ (undefined);
  /** @type {{ conv: `g:${string}`, page?: "encryption" }} */
  detail = { conv: "g:" };
  #body = el("div", { class: "sheet-body" });
  /** Secret of the invite link, if it is known here and still valid. @type {string | undefined} */
  #invite;
  /** Whether all members are shown. */
  #all = false;
  /** Access of the bots, by their device chains. Undefined until these are checked. @type {Map<string, "write" | "read"> | undefined} */
  #bots;
  #isEncrypted = false;
  /** Members whose clients encrypt for a bot that only writes. @type {string[]} */
  #outdated = [];
  #canAddBots = false;
  #gallery = new GalleryCard();
  #encryption = new EncryptionCard();
  #history = new HistoryCard();

  connectedCallback() {
    const { chat } = this;
    const members = () => this.#talk.group.value.members;
    const nameOf = (/** @type {string} */ user) =>
      fullName(chat, user, members().find((member) => member.user === user)?.name || user);
    this.#gallery.context = { chat, talk: this.#talk, me: chat.me.value?.user ?? "", group: true, nameOf };
    this.#gallery.back = () => this.#showHome();
    Object.assign(this.#history, { chat, conv: this.detail.conv });
    Object.assign(this.#encryption, { conv: this.detail.conv, talk: this.#talk, back: () => this.#showHome() });
    this.#showHome();
    const show = () => this.#show();
    this.watch(this.#talk.group, show);
    this.watch(this.chat.conversations, show);
    if (this.detail.page === "encryption" && this.#encryption.isConnected) this.#encryption.open();
    storedInvite(this.chat, this.detail.conv).then((secret) => {
      this.#invite = secret;
      show();
    });
    this.#watchBots();
  }

  #watchBots() {
    const { chat, detail } = this;
    void signInOptions().then(({ bots = false }) => {
      this.#canAddBots = bots;
      this.#show();
    });
    this.watch(encryptionOf(detail.conv), async ({ state, bots = {} }) => {
      if (state === "checking") return;
      this.#bots = new Map(Object.entries(bots));
      this.#isEncrypted = state === "encrypted";
      this.#show();
      const hasWriter = Object.values(bots).includes("write");
      // Without a connection, the last warning stays.
      this.#outdated = hasWriter ? await loadOutdated(chat, detail.conv).catch(() => this.#outdated) : [];
      this.#show();
    });
  }

  get #talk() {
    return this.chat.talk(this.detail.conv);
  }

  #showHome() {
    this.replaceChildren(sheetBar(t("Group info")), this.#body);
  }

  #show() {
    const { conv } = this.detail;
    const group = this.#talk.group.value;
    const admin = group.myRole === "admin";
    const count = group.members.length;
    const lines = [
      group.myRole === "gone"
        ? t("You are not a member of this group")
        : t("{count, plural, one {Group · {count} member} other {Group · {count} members}}", { count }),
    ];
    const head = profileHead(
      { title: group.title, id: conv.slice(2), avatar: group.icon, group: true, lines },
      muteButton(this.chat, conv),
      largeButton("search", t("Search"), () => {
        closeSheet(this);
        emit(document.body, "open-sheet", { name: "search", conv });
      }),
      admin && largeButton("edit", t("Edit"), () => this.#openEdit()),
    );
    if (group.myRole === "gone")
      return refill(this.#body, head, this.#gallery, el("section", { class: "card" }, reportButton(this, conv)));
    refill(
      this.#body,
      head,
      group.status
        ? el(
            "section",
            { class: "card" },
            el("h4", { text: t("Description") }),
            el("p", { text: group.status, dir: "auto" }),
          )
        : null,
      this.#gallery,
      this.#encryption,
      this.#history,
      admin
        ? this.#settingsCard(group)
        : group.post === "admins"
          ? el(
              "section",
              { class: "card" },
              el("p", { class: "hint" }, icon("megaphone"), t("Only admins can send messages in this group.")),
            )
          : null,
      this.#membersCard(group, admin),
      el(
        "section",
        { class: "card" },
        el(
          "button",
          {
            type: "button",
            class: "item danger",
            "data-for": "leave",
            onclick: () => this.#leave(group),
          },
          icon("leave"),
          el("span", { class: "item-text" }, el("b", { text: t("Leave group") })),
        ),
        reportButton(this, conv),
      ),
    );
  }

  /** @param {Group} group */
  #settingsCard(group) {
    const post = el("input", {
      type: "checkbox",
      class: "switch",
      checked: group.post === "admins",
      "data-for": "post",
    });
    post.addEventListener("change", () =>
      this.#attempt(() => this.#talk.update({ post: post.checked ? "admins" : "all" })),
    );
    return el(
      "section",
      { class: "card" },
      el(
        "label",
        { class: "item" },
        icon("megaphone"),
        el(
          "span",
          { class: "item-text wrap" },
          el("b", { text: t("Only admins can send messages") }),
          el("small", { text: t("Everyone can still react and vote.") }),
        ),
        post,
      ),
      el(
        "button",
        { type: "button", class: "item", "data-for": "invite", onclick: () => this.#openInvite() },
        icon("link"),
        el(
          "span",
          { class: "item-text wrap" },
          el("b", { text: t("Invite link") }),
          el("small", { text: group.link ? t("Everyone with the link can join.") : t("Off") }),
        ),
        icon("forward"),
      ),
    );
  }

  /**
   * @param {Group} group
   * @param {boolean} admin
   */
  #membersCard({ members }, admin) {
    const me = this.chat.me.value?.user;
    const rank = (/** @type {Member} */ { user, role }) =>
      user === me ? 0 : role === "admin" ? 1 : this.#bots?.has(user) ? 2 : 3;
    const sorted = [...members].sort((a, b) => rank(a) - rank(b) || plainName(a).localeCompare(plainName(b)));
    return el(
      "section",
      { class: "card" },
      el("h4", { text: t("{count, plural, one {{count} member} other {{count} members}}", { count: members.length }) }),
      this.#outdated.length > 0 && outdatedWarning(this.#outdated, (user) => fullName(this.chat, user)),
      el(
        "ul",
        { class: "list" },
        admin &&
          el(
            "li",
            {},
            el(
              "button",
              { type: "button", class: "item", "data-for": "add", onclick: () => this.#openAddPeople(members) },
              el("span", { class: "round-icon" }, icon("add")),
              el("span", { class: "item-text" }, el("b", { text: t("Add people") })),
            ),
          ),
        admin && this.#canAddBots && el("li", {}, this.#addBotButton()),
        ...sorted.slice(0, this.#all ? Infinity : MEMBERS).map((member) => {
          const title = plainName(member);
          const { avatar: picture, bot } = this.chat.person(member.user).value;
          const isBot = !!bot || !!this.#bots?.has(member.user);
          // Nodes can invent a profile. Without the chain of a writer, a member gets all keys.
          const checked = this.#bots?.get(member.user) ?? (isBot && this.#isEncrypted && "read");
          const access = checked && ACCESS[checked][0];
          return el(
            "li",
            {},
            el(
              "button",
              {
                type: "button",
                class: "item",
                "data-for": member.user,
                onclick: (/** @type {Event} */ event) =>
                  this.#openMember(/** @type {Element} */ (event.currentTarget), member, admin),
              },
              avatar({ title, id: member.user, size: 44, avatar: picture }),
              el(
                "span",
                { class: "item-text" },
                el("b", {}, member.user === me ? t("You") : bdi(title)),
                el("small", {}, bdi(`@${member.user}`)),
                access && el("small", { text: access }),
                member.unlisted && el("small", { text: t("Can read, but is not listed by the server") }),
              ),
              isBot && botMark(),
              member.role === "admin" && el("span", { class: "role", text: t("Admin") }),
            ),
          );
        }),
        !this.#all &&
          sorted.length > MEMBERS &&
          el(
            "li",
            {},
            el(
              "button",
              {
                type: "button",
                class: "item accent",
                "data-for": "all",
                onclick: () => {
                  this.#all = true;
                  this.#show();
                },
              },
              icon("down"),
              el("span", {
                class: "item-text",
                text: t("{count, plural, other {Show all {count} members}}", { count: sorted.length }),
              }),
            ),
          ),
      ),
    );
  }

  #addBotButton() {
    const open = () => emit(this, "open-sheet", { name: "bots", conv: this.detail.conv });
    return el(
      "button",
      { type: "button", class: "item", "data-for": "add a bot", onclick: open },
      el("span", { class: "round-icon" }, icon("bot")),
      el("span", { class: "item-text" }, el("b", { text: t("Add a bot") })),
    );
  }

  /**
   * @param {Element} row
   * @param {Member} member
   * @param {boolean} admin
   */
  #openMember(row, { user, name, role }, admin) {
    const title = fullName(this.chat, user, name || user);
    const info = () => {
      closeSheet(this);
      emit(document.body, "open-sheet", { name: "person", user });
    };
    if (user === this.chat.me.value?.user) return info();
    openMenu(row, [
      {
        label: t("Message {name}", { name: title }, "verb"),
        icon: "message",
        run: () => {
          closeSheet(this);
          emit(document.body, "open-talk", { conv: `u:${user}` });
        },
      },
      { label: t("Info"), icon: "person", run: info },
      admin && "-",
      admin && {
        label: role === "admin" ? t("Remove as admin") : t("Make admin"),
        icon: "key",
        run: () => this.#attempt(() => this.#talk.role(user, role === "admin" ? "member" : "admin")),
      },
      admin && {
        label: t("Remove from group"),
        icon: "leave",
        danger: true,
        run: async () => {
          const choices = [{ value: "remove", label: t("Remove", {}, "member"), danger: true }];
          const answer = await ask({ title: t("Remove {name} from the group?", { name: title }), choices });
          if (answer) await this.#attempt(() => this.#talk.remove(user));
        },
      },
    ]);
  }

  /** @param {readonly Member[]} members */
  #openAddPeople(members) {
    const picker = Object.assign(new PeoplePicker(), {
      chat: this.chat,
      many: true,
      without: new Set(members.map(({ user }) => user)),
    });
    const add = el("button", { type: "button", class: "button primary wide", text: t("Add"), disabled: true });
    picker.addEventListener("choose", () => {
      add.disabled = !picker.chosen.size;
      add.textContent =
        picker.chosen.size > 1 ? t("{count, plural, other {Add # people}}", { count: picker.chosen.size }) : t("Add");
    });
    const back = showPage(this, t("Add people"), () => this.#showHome(), picker);
    this.append(el("footer", { class: "sheet-foot" }, add));
    add.addEventListener("click", async () => {
      add.disabled = true;
      await this.#attempt(async () => (await addMembers(this.#talk, [...picker.chosen.keys()])) && back());
      add.disabled = false;
    });
  }

  #openEdit() {
    const group = this.#talk.group.value;
    const title = el("input", { value: group.title, required: true, maxLength: 80 });
    const status = el("textarea", { value: group.status ?? "", rows: 3, maxLength: 300 });
    const picture = pictureButton({
      chat: this.chat,
      title: group.title,
      id: this.detail.conv.slice(2),
      group: true,
      avatar: group.icon,
      save: (next) => this.#talk.update({ icon: next }),
    });
    const back = showPage(
      this,
      t("Edit group"),
      () => this.#showHome(),
      el("div", { class: "profile-head" }, picture),
      el(
        "form",
        {
          onsubmit: async (/** @type {Event} */ event) => {
            event.preventDefault();
            if (!isFilled(title)) return;
            const next = { title: title.value, status: status.value.trim() };
            // Members see a line for each change.
            const changes = {
              ...(next.title !== group.title && { title: next.title }),
              ...(next.status !== (group.status ?? "") && { status: next.status }),
            };
            if (!Object.keys(changes).length || (await this.#attempt(() => this.#talk.update(changes)))) back();
          },
        },
        el("label", { class: "field" }, el("span", { text: t("Group name") }), title),
        el("label", { class: "field" }, el("span", { text: t("Description") }), status),
        el("button", { class: "button primary wide", text: t("Save") }),
      ),
    );
    title.focus();
  }

  #openInvite() {
    const page = el("div", { class: "inset" });
    const { conv } = this.detail;
    const create = async () => {
      await this.#attempt(async () => {
        const link = await this.#talk.link(true);
        this.#invite = link?.secret;
        storeInvite(this.chat, conv, link?.secret);
      });
      show();
    };
    const show = () => {
      const on = this.#talk.group.value.link;
      const address = this.#invite && inviteAddress(this.#invite);
      refill(
        page,
        el("p", {
          text:
            on || address
              ? t("Everyone who has this link can join the group and read messages from then on.")
              : t("With an invite link, people can join the group by themselves."),
        }),
        address ? el("output", { class: "address", dir: "ltr", text: address }) : null,
        address
          ? linkButtons(address)
          : el("button", {
              type: "button",
              class: "button primary",
              "data-for": "create",
              onclick: create,
              text: on ? t("Create another link") : t("Create invite link"),
            }),
        this.#isEncrypted
          ? el("p", {
              class: "note",
              text: t(
                "A link does not limit the size of the group. Above 2,048 devices, nobody can send encrypted messages in it.",
              ),
            })
          : null,
        on && !address
          ? el("p", {
              class: "note",
              text: t("The current link can only be seen where it was created. Another link replaces it."),
            })
          : null,
        on
          ? el("button", {
              type: "button",
              class: "button danger plain",
              text: t("Turn off link"),
              onclick: async () => {
                await this.#attempt(() => this.#talk.link(false));
                forgetInvite(this.chat, conv);
                this.#invite = undefined;
                show();
              },
            })
          : null,
      );
    };
    show();
    showPage(this, t("Invite link"), () => this.#showHome(), page);
    void this.#offerInvitation(page);
  }

  /** The link of a group creates no account on a closed server. @param {HTMLElement} page */
  async #offerInvitation(page) {
    const { registration, invite } = await signInOptions();
    if (registration) return;
    const open = () => emit(this, "open-sheet", { name: "invitations", conv: this.detail.conv });
    page.after(
      el(
        "div",
        { class: "inset" },
        el("p", { class: "note", text: t("This link works only for people who have an account here.") }),
        invite === "users" &&
          el("button", { type: "button", class: "button", text: t("Invite new people"), onclick: open }),
      ),
    );
  }

  /** @param {Group} group */
  async #leave(group) {
    const choices = [{ value: "leave", label: t("Leave"), danger: true }];
    const text = t("You keep the messages that you have received. Others see that you left.");
    if (!(await ask({ title: t("Leave “{title}”?", { title: group.title }), text, choices }))) return;
    if (await this.#attempt(() => this.#talk.leave())) closeSheet(this);
  }

  /**
   * Carries out a change, and shows why it failed.
   *
   * @param {() => Promise<unknown>} change
   */
  async #attempt(change) {
    try {
      await change();
      return true;
    } catch (error) {
      toastGroupError(this.chat, error);
      this.#show();
      return false;
    }
  }
}
customElements.define("group-sheet", GroupSheet);
