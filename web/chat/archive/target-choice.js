// Target of an import, in its preview: a new chat with its name, or an earlier import with its news and its readers.

import { listNodes, t, tNodes } from "../i18n/translation.js";
import { bdi, el } from "../ui/element.js";
import { factItem } from "./fact-item.js";

/** @import { EarlierImport } from "./earlier-imports.js" */

/** Most readers that are named. */
const NAMES_MAX = 5;

/**
 * @param {HTMLInputElement} name Field for the name of a new chat.
 * @param {EarlierImport | undefined} earlier
 * @param {{ user: string, addsToEarlier: boolean, choose: (addsToEarlier: boolean) => void }} choice
 */
export function targetChoice(name, earlier, { user, addsToEarlier, choose }) {
  const ofNew = el(
    "div",
    { class: "inset" },
    el("label", { class: "field" }, el("span", { text: t("Chat name") }), name),
    el("p", { class: "note", text: t("Only you see the imported chat. You can invite others to it later.") }),
  );
  if (!earlier) return ofNew;
  const ofEarlier = el("ul", { class: "import-news" }, ...newsItems(earlier.news), readersItem(earlier.info, user));
  const show = (/** @type {boolean} */ adds) => {
    [add.ariaPressed, create.ariaPressed] = [`${adds}`, `${!adds}`];
    [ofEarlier.hidden, ofNew.hidden] = [!adds, adds];
  };
  const select = (/** @type {boolean} */ adds) => {
    show(adds);
    choose(adds);
  };
  const button = (/** @type {boolean} */ adds, /** @type {(Node | string)[]} */ ...label) =>
    el("button", { type: "button", onclick: () => select(adds) }, ...label);
  const add = button(true, ...tNodes("Add to “{title}”", { title: bdi(earlier.info.title) }));
  const create = button(false, t("Make a new chat instead"));
  show(addsToEarlier);
  return el(
    "div",
    { role: "group", "aria-label": t("Chat for the import") },
    el("div", { class: "inset" }, el("div", { class: "segments stacked" }, add, create)),
    ofEarlier,
    ofNew,
  );
}

/** @param {EarlierImport["news"]} news */
function newsItems({ messages, files, older }) {
  if (!messages && !files) return [factItem("check", t("Nothing is new"), t("This chat has all of these messages."))];
  const lateText = t("Older than the chat’s newest message: {count, number}. They are added at the end, too.", {
    count: older,
  });
  return [
    messages > 0 &&
      factItem("add", t("New messages: {count, number}", { count: messages }), older ? lateText : undefined),
    files > 0 &&
      factItem(
        "photo",
        t("New files: {count, number}", { count: files }),
        t("They take the place of their placeholders."),
      ),
  ];
}

/** @param {EarlierImport["info"]} info @param {string} me */
function readersItem({ members }, me) {
  const others = members.filter(({ user }) => user !== me);
  if (!others.length) return factItem("lock", t("Only you can read this chat"));
  const names = others.slice(0, NAMES_MAX).map(({ user, name }) => bdi(name ? `${name} (@${user})` : `@${user}`));
  const title = t("Others who can read this chat: {count, number}", { count: others.length });
  return factItem("group", title, ...listNodes(names, "unit"), others.length > NAMES_MAX ? " …" : undefined);
}
