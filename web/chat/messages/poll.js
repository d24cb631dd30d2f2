// Poll: the question, the options and their votes, inside a message.

import { formatList, formatNumber, t } from "../i18n/translation.js";
import { avatar } from "../ui/avatar.js";
import { el } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { canSend } from "./permissions.js";

/** @import { Message } from "../../client/rookery.js" */

/** Number of voters whose pictures stand beside an option. */
const FACES_MAX = 3;
/** Number of voters whom the tooltip of an option names. Each name can cause a request for a profile. */
const NAMES_MAX = 20;

/**
 * Creates the element of a poll.
 *
 * @param {NonNullable<Message["poll"]> & { unnamed?: import("../archive/archive.js").UnnamedVotes }} poll
 * @param {import("./message-row.js").Context} context
 * @param {(options: number[]) => void} vote
 * @param {() => void} showVotes
 */
export function pollNode({ question, options, many, closed, unencrypted, unnamed }, context, vote, showVotes) {
  const { talk, me, nameOf, avatarOf, request } = context;
  const faceOf = (/** @type {string} */ id) =>
    avatar({ title: nameOf(id), id, avatar: request ? undefined : avatarOf?.(id), size: 22 });
  const namesOf = (/** @type {readonly string[]} */ users) => {
    const names = users.slice(0, NAMES_MAX).map((user) => (user === me ? t("You") : nameOf(user)));
    return formatList(users.length > NAMES_MAX ? [...names, "…"] : names);
  };
  const voters = new Set(options.flatMap(({ users }) => users));
  const total = voters.size + (unnamed?.voters ?? 0);
  const mine = options.flatMap(({ users }, index) => (users.includes(me) ? [index] : []));
  const votes = t("{count, plural, =0 {No votes yet} one {# vote} other {{count, number, ::group-off} votes}}", {
    count: total,
  });
  const choose = (/** @type {number} */ index) => {
    const others = many ? mine.filter((each) => each !== index) : [];
    vote(mine.includes(index) ? others : [...others, index].sort((a, b) => a - b));
  };
  return el(
    "div",
    { class: closed ? "poll closed" : "poll", role: "group", "aria-label": question },
    el("b", { text: question, dir: "auto" }),
    el("small", { text: closed ? t("Poll closed") : many ? t("Choose one or more") : t("Choose one", {}, "poll") }),
    ...options.map(({ text, users }, index) => {
      const bar = el("i");
      const count = users.length + (unnamed?.counts[index] ?? 0);
      bar.style.width = `${total ? Math.min(1, count / total) * 100 : 0}%`;
      const chosen = mine.includes(index);
      return el(
        "button",
        {
          type: "button",
          class: "option",
          "aria-pressed": chosen,
          disabled: !!closed || !canSend(talk, ".vote"),
          title: namesOf(users),
          "data-for": `option ${index}`,
          onclick: () => choose(index),
        },
        el("span", { class: `mark${many ? " many" : ""}` }, chosen && icon("check")),
        el("span", { text, dir: "auto" }),
        el("span", { class: "voters" }, ...users.slice(-FACES_MAX).map(faceOf)),
        el("span", { class: "count", text: count ? formatNumber(count) : "" }),
        el("span", { class: "track" }, bar),
      );
    }),
    voters.size > 0 &&
      el("button", {
        type: "button",
        class: "view-votes",
        "data-for": "votes",
        text: t("View votes"),
        onclick: showVotes,
      }),
    el("small", { text: unencrypted ? t("{votes}, not all encrypted", { votes }) : votes }),
  );
}
