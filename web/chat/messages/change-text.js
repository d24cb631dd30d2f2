// Change text: tells a change of a group or of the timer in one sentence.

import { listNodes, t, tNodes } from "../i18n/translation.js";
import { duration } from "./duration.js";
import { countsOf } from "./member-runs.js";

/** @import { Part } from "../i18n/translation.js" */
/** @typedef {NonNullable<import("../../client/rookery.js").Message["change"]>} Change */
/** Author of a change, as values of a phrase. @typedef {{ isMe: boolean, name: Part }} Author */

/** Returns the sentence as plain text. @param {Change} change @param {(user: string) => string} nameOf @param {string} me */
export const changeText = (change, nameOf, me) => changeNodes(change, nameOf, me).join("");

/** Returns the parts of the sentence. Names can be elements. @param {Change} change @param {(user: string) => Part} nameOf @param {string} me */
export function changeNodes(change, nameOf, me) {
  const isMe = change.by === me;
  const author = { isMe, name: isMe ? "" : nameOf(change.by) };
  const listOf = (/** @type {readonly string[]} */ users) =>
    listNodes(
      users.map((user) => (user === me ? t("you", {}, "object") : nameOf(user))),
      "conjunction",
    );
  // Many languages put the pronoun elsewhere than a name, so changes of the user alone have their own phrases.
  const isOnlyMe = (/** @type {readonly string[]} */ users) => !isMe && users.length === 1 && users[0] === me;
  switch (change.change) {
    case "created":
      return tNodes("{isMe, select, true {You created the group} other {{name} created the group}}", author);
    case "added":
      if (isOnlyMe(change.users)) return tNodes("{name} added you", author);
      return change.users.length === 1 && change.users[0] === change.by
        ? tNodes("{isMe, select, true {You joined by the group link} other {{name} joined by the group link}}", author)
        : tNodes("{isMe, select, true {You added {members}} other {{name} added {members}}}", {
            ...author,
            members: listOf(change.users),
          });
    case "removed":
      if (isOnlyMe(change.users)) return tNodes("{name} removed you", author);
      return tNodes("{isMe, select, true {You removed {members}} other {{name} removed {members}}}", {
        ...author,
        members: listOf(change.users),
      });
    case "left":
      return tNodes("{isMe, select, true {You left the group} other {{name} left the group}}", author);
    case "role":
      // The node names the successor of the last admin as the author.
      if (change.user === change.by) {
        return change.role === "admin"
          ? tNodes("{isMe, select, true {You are now an admin} other {{name} is now an admin}}", author)
          : tNodes("{isMe, select, true {You are no longer an admin} other {{name} is no longer an admin}}", author);
      }
      if (!isOnlyMe([change.user])) return roleNodes(author, listOf([change.user]), change.role === "admin");
      return change.role === "admin"
        ? tNodes("{name} made you an admin", author)
        : tNodes("{name} removed you as admin", author);
    case "timer":
      return timerNodes(author, change);
    case "history":
      return change.on
        ? tNodes(
            "{isMe, select, true {You turned on history for new members} other {{name} turned on history for new members}}",
            author,
          )
        : tNodes(
            "{isMe, select, true {You turned off history for new members} other {{name} turned off history for new members}}",
            author,
          );
    case "reader":
      return readerNodes(change);
    case "keys":
      return tNodes("An unknown device can read this chat in the name of {members}. Compare safety numbers.", {
        members: listNodes(change.users.map(nameOf), "conjunction"),
      });
    case "gap":
      return tNodes(
        "Some messages are missing here. They appear if your backup or another device of yours has them.",
        {},
      );
    case "call":
      return [t("Missed call")];
    case "updated":
      return updateNodes(author, change);
    default:
      return updateNodes(author, {});
  }
}

/** Returns the text for many joins and leaves. @param {Parameters<typeof countsOf>[0]} run */
export function runText(run) {
  const { joined, left } = countsOf(run);
  const parts = [
    joined && t("{count, plural, one {# person joined} other {# people joined}}", { count: joined }),
    left && t("{count, plural, one {# person left} other {# people left}}", { count: left }),
  ];
  return parts.filter(Boolean).join(" · ");
}

/** @param {{ users: readonly string[], whileAway?: boolean }} change */
function readerNodes({ users, whileAway }) {
  // The list of members has only the user name, and a node chooses the other one.
  const members = listNodes(
    users.map((user) => `@${user}`),
    "conjunction",
  );
  return whileAway
    ? tNodes("{members} joined while this device was away.", { members })
    : tNodes("Warning: this chat can be read by {members}, although nobody has added them.", { members });
}

/** @param {Author} author @param {Part[]} member @param {boolean} isAdmin */
function roleNodes(author, member, isAdmin) {
  return isAdmin
    ? tNodes("{isMe, select, true {You made {member} an admin} other {{name} made {member} an admin}}", {
        ...author,
        member,
      })
    : tNodes("{isMe, select, true {You removed {member} as admin} other {{name} removed {member} as admin}}", {
        ...author,
        member,
      });
}

/** @param {Author} author @param {{ ttl_s?: number, repeated?: boolean }} change */
function timerNodes(author, { ttl_s: seconds, repeated }) {
  if (!seconds)
    return repeated
      ? tNodes(
          "{isMe, select, true {You shared this chat’s setting: disappearing messages are off} other {{name} shared this chat’s setting: disappearing messages are off}}",
          author,
        )
      : tNodes(
          "{isMe, select, true {You turned off disappearing messages} other {{name} turned off disappearing messages}}",
          author,
        );
  const time = duration(seconds);
  return repeated
    ? tNodes(
        "{isMe, select, true {You shared this chat’s setting: messages disappear after {time}} other {{name} shared this chat’s setting: messages disappear after {time}}}",
        { ...author, time },
      )
    : tNodes(
        "{isMe, select, true {You set messages to disappear after {time}} other {{name} set messages to disappear after {time}}}",
        { ...author, time },
      );
}

/** @param {Author} author @param {{ title?: string, status?: string, icon?: string, post?: string, control?: string, link?: boolean }} change */
function updateNodes(author, { title, status, icon, post, control, link }) {
  if (title !== undefined)
    return tNodes("{isMe, select, true {You named the group “{title}”} other {{name} named the group “{title}”}}", {
      ...author,
      title,
    });
  if (status !== undefined)
    return tNodes("{isMe, select, true {You changed the description} other {{name} changed the description}}", author);
  if (icon !== undefined)
    return tNodes("{isMe, select, true {You changed the picture} other {{name} changed the picture}}", author);
  if (post === "admins")
    return tNodes(
      "{isMe, select, true {You allowed only admins to send messages} other {{name} allowed only admins to send messages}}",
      author,
    );
  if (post === "all")
    return tNodes(
      "{isMe, select, true {You allowed everyone to send messages} other {{name} allowed everyone to send messages}}",
      author,
    );
  if (control === "admins")
    return tNodes(
      "{isMe, select, true {You allowed only admins to call, pin and set timers} other {{name} allowed only admins to call, pin and set timers}}",
      author,
    );
  if (control === "all")
    return tNodes(
      "{isMe, select, true {You allowed everyone to call, pin and set timers} other {{name} allowed everyone to call, pin and set timers}}",
      author,
    );
  if (link !== undefined)
    return link
      ? tNodes("{isMe, select, true {You turned on the invite link} other {{name} turned on the invite link}}", author)
      : tNodes(
          "{isMe, select, true {You turned off the invite link} other {{name} turned off the invite link}}",
          author,
        );
  return tNodes("{isMe, select, true {You changed the group} other {{name} changed the group}}", author);
}
