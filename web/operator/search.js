// Finds the shard and the sockets of a user or group.

import { el } from "./element.js";
import { list } from "./format.js";
import { replicas } from "./shards.js";

/** @import { Cluster, Place } from "./cluster.js" */

/**
 * Returns the parameter of `/admin/where`. Names with capital letters, and those after `g:`, are groups.
 *
 * @param {string} name
 */
export function query(name) {
  const [, kind, id] = /^(?:([ug]):)?(.*)$/.exec(name.trim()) ?? [];
  const isGroup = kind === "g" || (!kind && /[A-Z]/.test(id));
  return { parameter: `${isGroup ? "group" : "user"}=${encodeURIComponent(id)}`, isGroup, id };
}

/**
 * Describes the sockets of a user.
 *
 * @param {Place} place
 */
function sockets({ sessions }) {
  if (sessions.length === 0) return "No device is connected.";
  return `Connected: ${list(sessions.map(({ device, node }) => `${device} to node ${node}`))}.`;
}

/**
 * Shows the result of a search.
 *
 * @param {HTMLElement} element
 * @param {Cluster} cluster
 * @param {string} name
 * @param {Place | string} answer a text is an error
 */
export function showPlace(element, cluster, name, answer) {
  const { isGroup, id } = query(name);
  const close = el("button", {
    type: "button",
    class: "close",
    "aria-label": "Close",
    text: "×",
    onclick: () => {
      element.hidden = true;
    },
  });
  const title = el("h2", { text: `${isGroup ? "Group" : "User"} ${id}` });
  const body =
    typeof answer === "string"
      ? [el("p", { text: answer })]
      : [
          el("p", { text: `Stored in shard ${answer.shard}.${isGroup ? "" : ` ${sockets(answer)}`}` }),
          replicas(cluster, answer),
        ];
  element.replaceChildren(close, title, ...body);
  element.hidden = false;
}
