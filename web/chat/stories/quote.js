// Quote of a story above an answer. It has the content of the story only as long as the story itself can be seen.

import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { thumbAddress } from "../messages/thumbnail.js";
import { formOf } from "../messages/message-text.js";
import { stories } from "./inbox.js";
import { contentOf } from "./rules.js";
import { toast } from "../ui/toast.js";
import { t } from "../i18n/translation.js";

/** Shows the story whose id is in the attribute `data-mid`, below the name in `data-name`. */
export class StoryQuote extends LiveElement {
  /** @type {import("./inbox.js").Story | undefined} */
  #story;

  connectedCallback() {
    const { mid = "" } = this.dataset;
    this.#show(stories.value.get(mid));
    this.watch(stories, (all) => {
      if (all.get(mid)?.body !== this.#story?.body) this.#show(all.get(mid));
    });
  }

  /** @param {import("./inbox.js").Story | undefined} story */
  #show(story) {
    this.#story = story;
    const content = story && contentOf(story);
    const thumb = content?.file && thumbAddress(content.file);
    const text = !content
      ? t("No longer available")
      : content.file
        ? content.file.text || (formOf(content.file) === "video" ? t("Video") : t("Photo"))
        : content.text.slice(0, 200);
    this.replaceChildren(
      el(
        "button",
        {
          type: "button",
          class: thumb ? "quote with-thumbnail" : "quote",
          "data-for": "quote",
          onclick: () =>
            story
              ? emit(this, "open-story", { user: story.from, mid: story.mid })
              : toast(t("This story is no longer available.")),
        },
        el("b", {}, icon("story"), bdi(this.dataset.name ?? t("Story"))),
        el("span", { dir: "auto", text }),
        thumb ? el("img", { class: "thumbnail", alt: "", src: thumb }) : null,
      ),
    );
  }
}
customElements.define("story-quote", StoryQuote);
