// Line of stories above the conversation list: one button for each person, and one for a further story.
// Without stories it is empty, and the first one begins in *New chat*.

import { avatar } from "../ui/avatar.js";
import { isPublicAccount } from "../demo/demo.js";
import { loadStories } from "./demo-stories.js";
import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { ownStories, people } from "./actions.js";
import { stories, unseen } from "./inbox.js";
import { toastError } from "../ui/toast.js";
import { t } from "../i18n/translation.js";
import { fullName, shortName } from "../ui/names.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */

export class StoryStrip extends LiveElement {
  /** @type {Chat | undefined} */
  #chat;
  #shown = "";

  connectedCallback() {
    // The stored list of the first paint has no chat.
    const { chat } = /** @type {{ chat?: Chat }} */ (this.closest("talk-list") ?? {});
    this.#chat = chat;
    if (!chat) return;
    this.watch(stories, () => this.#show(chat));
    // Names, muted people, and stories that wait for a connection.
    this.watch(chat.conversations, () => this.#show(chat));
    this.watch(chat.blocked, () => this.#show(chat));
    this.listen(document, "open-story", ({ detail }) => this.#open(detail.user, detail.mid));
    if (isPublicAccount(chat.me.value?.user ?? "")) {
      loadStories(chat).catch((error) => console.warn("cannot load the stories of the demonstration:", error));
    }
  }

  /** @param {Chat} chat */
  #show(chat) {
    const own = ownStories(chat).length > 0;
    const others = people(chat).map((person) => {
      const { title = person.user, avatar: picture } =
        chat.conversations.value.find(({ conv }) => conv === `u:${person.user}`) ?? {};
      const label = shortName(chat, person.user, title);
      return { ...person, stories: [], title: fullName(chat, person.user, title), label, picture };
    });
    const shown = JSON.stringify([own, others]);
    if (shown === this.#shown) return;
    this.#shown = shown;
    const news = others.filter(({ isUnseen, isMuted }) => isUnseen && !isMuted).map(({ user }) => user);
    if (news.join() !== [...unseen.value].join()) unseen.set(new Set(news));
    if (!own && !others.length) return this.replaceChildren();
    const me = chat.me.value?.user ?? "";
    const { name, avatar: picture } = chat.person(me).value;
    const focused =
      this.contains(document.activeElement) && /** @type {HTMLElement} */ (document.activeElement).dataset.for;
    this.replaceChildren(
      el(
        "ul",
        { "aria-label": t("Stories") },
        entry(el("span", { class: "round-icon" }, icon("add")), t("New story"), t("New story"), "new", () =>
          emit(document.body, "new-story"),
        ),
        own &&
          entry(ringedAvatar(name || me, me, picture, "seen"), t("You"), t("Your story"), me, () => this.#open(me)),
        ...others.map(({ user, title, label, picture: image, isUnseen, isMuted }) =>
          entry(
            ringedAvatar(title, user, image, isMuted ? "muted" : isUnseen ? "story" : "seen"),
            label,
            isMuted
              ? t("{name}, muted story", { name: title })
              : isUnseen
                ? t("{name}, new story", { name: title })
                : t("{name}, seen story", { name: title }),
            user,
            () => this.#open(user),
          ),
        ),
      ),
    );
    if (focused) /** @type {HTMLElement | null} */ (this.querySelector(`[data-for="${CSS.escape(focused)}"]`))?.focus();
  }

  /** @param {string} user @param {string} [mid] */
  #open(user, mid) {
    const chat = this.#chat;
    if (chat) import("./viewer.js").then(({ openStories }) => openStories(chat, user, mid)).catch(toastError);
  }
}
customElements.define("story-strip", StoryStrip);

/**
 * @param {string} title
 * @param {string} id
 * @param {string | undefined} picture
 * @param {"story" | "seen" | "muted"} state
 */
function ringedAvatar(title, id, picture, state) {
  const node = avatar({ title, id, avatar: picture, size: 52 });
  node.classList.add(state);
  return node;
}

/**
 * @param {Node} picture
 * @param {string} text
 * @param {string} label
 * @param {string} purpose
 * @param {() => void} run
 */
function entry(picture, text, label, purpose, run) {
  return el(
    "li",
    {},
    el(
      "button",
      { type: "button", title: label, "data-for": purpose, onclick: run },
      picture,
      el("span", { class: "unseen", text: label }),
      el("span", { "aria-hidden": "true", dir: "auto" }, bdi(text)),
    ),
  );
}
