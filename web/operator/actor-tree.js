// Actor tree: the supervision tree of each node, with the numbers of running and restarted actors.

import { el, setText } from "./element.js";
import { number } from "./format.js";

/** @import { ActorBranch, NodeActors } from "./cluster.js" */

/**
 * @param {HTMLElement} element
 * @param {NodeActors[]} nodes
 */
export function showActors(element, nodes) {
  const known = new Map([...element.children].map((panel) => [panel.getAttribute("data-node"), panel]));
  for (const { name, state, actors } of nodes) {
    const panel = known.get(name) ?? element.appendChild(newPanel(name));
    known.delete(name);
    const rows = [...flatten(actors, 0)];
    const body = /** @type {HTMLTableSectionElement} */ (panel.querySelector("tbody"));
    if (body.rows.length !== rows.length) body.replaceChildren(...rows.map(newRow));
    rows.forEach(({ running, restarts }, at) => {
      const { cells } = body.rows[at];
      setText(cells[1], number(running));
      setText(cells[2], number(restarts));
      cells[2].classList.toggle("restarted", restarts > 0);
    });
    const reason = state === "down" ? "The node is down." : "The node reports no actors.";
    setText(panel.children[1], rows.length > 0 ? "" : reason);
  }
  for (const gone of known.values()) gone.remove();
}

/**
 * @param {ActorBranch[]} branches
 * @param {number} depth
 * @returns {Generator<ActorBranch & { depth: number }>}
 */
function* flatten(branches, depth) {
  for (const branch of branches) {
    yield { ...branch, depth };
    yield* flatten(branch.children, depth + 1);
  }
}

/** @param {string} name */
function newPanel(name) {
  const titles = ["Actor", "Running", "Restarts"].map((text) => el("th", { scope: "col", text }));
  const head = el("thead", {}, el("tr", {}, ...titles));
  const table = el("table", {}, el("caption", { text: `Node ${name}` }), head, el("tbody"));
  return el("div", { class: "panel", "data-node": name }, table, el("p", { class: "quiet" }));
}

/** @param {{ kind: string, depth: number }} branch */
function newRow({ kind, depth }) {
  const title = el("th", { scope: "row", text: kind.replaceAll("_", " ") });
  title.style.paddingInlineStart = `${depth}em`;
  return el("tr", {}, title, el("td"), el("td"));
}
