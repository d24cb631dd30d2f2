// Groups: the conversation of a group, with its members and settings.

import { readersKey, withReaders } from "./group-readers.js";
import { live } from "../live.js";
import { newCid } from "../model/draft.js";
import { nicknameField } from "../model/nickname.js";
import { Talk } from "./talk.js";

/** @import * as rookery from "../rookery.js" */
/** @import { Group, Ops, Refusal } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/** @import { Live } from "../live.js" */
/** @import { Touched } from "../messages/notices.js" */
/** @import { Change } from "../storage/data.js" */
/**
 * Part of the chat that this module uses.
 *
 * @typedef {Pick<Client, "data" | "options" | "ready" | "requestPromptly" | "requestWithRetry" | "tables" | "talk" | "user">} Host
 */

/** @implements {rookery.GroupTalk} */
export class GroupTalk extends Talk {
  /** Number of changes of the group, and their number when the group was loaded. */
  changes = 1;
  loaded = 0;

  /** @type {Live<Group>} */
  group = live(/** @type {Group} */ ({ title: "", members: [], myRole: "member", post: "all", link: false }), () => {
    this.load();
  });

  /** @param {string[]} users */
  async add(...users) {
    const { chat, conv } = this;
    if (chat.options.seal) await (await import("../seal.js")).notify(chat, "adding", { conv, users });
    await requestAbout(this, "group.add", { users }).catch(rejectWithUser(users));
  }

  /** @param {string[]} users */
  async remove(...users) {
    const { chat, conv } = this;
    const since = Date.now();
    await requestAbout(this, "group.remove", { users });
    // A node can withhold the event.
    if (chat.options.seal) await (await import("../seal.js")).notify(chat, "removedMembers", { conv, users, since });
  }

  /** @param {string} user @param {"admin" | "member"} role */
  async role(user, role) {
    await requestAbout(this, "group.role", { user, role });
  }

  /** @param {Parameters<rookery.GroupTalk["update"]>[0]} changes */
  async update(changes) {
    await requestAbout(this, "group.update", changes);
  }

  /** @param {boolean} on @param {{ days?: number }} terms @returns {ReturnType<rookery.GroupTalk["link"]>} */
  async link(on = true, { days } = {}) {
    const link =
      on && days !== undefined
        ? await this.chat.call("POST /v1/groups/{group}/link", { group: this.conv.slice(2), days })
        : await requestAbout(this, "group.link", { on });
    // Below level 6, no event reports a change of the link.
    this.group.set({ ...this.group.value, link: on });
    return on ? link : undefined;
  }

  async leave() {
    await requestAbout(this, "group.leave", {});
  }

  /** Loads the group, if it has changed. @returns {Promise<void>} */
  async load() {
    const { chat, conv, group, changes } = this;
    if (this.loaded === changes) return;
    this.loaded = changes;
    await chat.ready;
    /** @type {any} */
    let next = chat.tables.people.get(conv);
    if (next) this.#show(next);
    try {
      next = await chat.requestWithRetry("group.info", { group: conv });
      const me = next.members.find((/** @type {{ user: string }} */ { user }) => user === chat.user);
      next = { ...next, myRole: me?.role ?? "gone" };
    } catch (error) {
      if (/** @type {Refusal} */ (error).retry) this.loaded = 0;
      else next = { ...group.peek(), myRole: "gone" };
    }
    // The group may have changed during the request.
    if (this.changes !== changes) return this.load();
    if (!next) return;
    this.#show(next);
    await chat.data.commit([{ table: "people", key: conv, row: next }]);
  }

  /** @override @param {Touched | undefined} touched @param {Change[]} changes */
  changed(touched, changes) {
    super.changed(touched, changes);
    if (touched?.isWhole || changes.some(({ key }) => key === readersKey(this.conv))) this.#show(this.group.peek());
    // A restore of the cluster can undo changes of the group.
    if (!touched?.hasGroupChange && !changes.some(({ key }) => key === "log")) return;
    this.changes++;
    if (this.group.isWatched) this.load();
  }

  /** Shows the name in a loaded profile. No event of a group reports it. @param {string} user @param {string} [name] */
  showName(user, name) {
    const group = this.group.peek();
    if (!group.members.some((member) => member.user === user && member.name !== name)) return;
    const members = group.members.map((member) => (member.user === user ? { ...member, name } : member));
    this.group.set({ ...group, members });
  }

  showNicknames() {
    this.#show(this.group.peek());
  }

  /** Shows a group with what only this device knows: unlisted readers, and nicknames. @param {Group} described */
  #show(described) {
    const { data } = this.chat;
    const group = withReaders(described, data, this.conv);
    const members = group.members.map(({ nickname, ...member }) => ({
      ...member,
      ...nicknameField(data.tables.nicknames, member.user),
    }));
    const isSame = members.every(({ nickname }, i) => nickname === group.members[i].nickname);
    this.group.set(isSame ? group : { ...group, members });
  }
}

/** @param {Host} chat @param {string} title @param {readonly string[]} members @returns {Promise<GroupTalk>} */
export async function createGroup(chat, title, members) {
  const d = { title, members: [...members], cid: newCid() };
  const { group } = await chat.requestWithRetry("group.create", d).catch(rejectWithUser(members));
  return chat.talk(`g:${group}`);
}

/** @param {Host} chat @param {string} secret @returns {Promise<GroupTalk>} */
export async function joinGroup(chat, secret) {
  const { group } = await chat.requestPromptly("group.join", { secret });
  return chat.talk(`g:${group}`);
}

/** Returns a handler that adds the user who cannot be added to a refusal. @param {readonly string[]} users */
function rejectWithUser(users) {
  return (/** @type {Refusal} */ error) => {
    throw Object.assign(error, { user: users.find((user) => error.message.startsWith(`${user}: `)) });
  };
}

/** Sends a change of a group. @param {GroupTalk} talk @param {keyof Ops} op @param {object} d @returns {Promise<any>} */
function requestAbout({ chat, conv }, op, d) {
  return chat.requestPromptly(op, /** @type {any} */ ({ group: conv, ...d }));
}
