// Shows a grid of all shards, coloured by leader, and the replicas of the chosen one.

import { el, setText } from "./element.js";
import { list, number, plural } from "./format.js";

/** @import { Cluster, Replica, Shard } from "./cluster.js" */

/** Number of log entries that an up-to-date replica may lack: reports are up to a second old. */
const CAUGHT_UP = 64;

/**
 * Returns the state of a replica as text, and whether it counts as a complete copy.
 *
 * @param {Cluster} cluster
 * @param {Replica} replica
 * @returns {[text: string, isComplete: boolean]}
 */
export function stateOf(cluster, { node, applied, behind, joining }) {
  if (cluster.nodes.some(({ name, state }) => name === node && state === "down")) return ["no connection", false];
  if (joining) return ["copying data", false];
  if (behind === null) return ["connected", true];
  return behind > CAUGHT_UP
    ? [`${number(behind)} entries behind`, false]
    : [`up to date, entry ${number(applied ?? 0)}`, true];
}

/**
 * @param {Cluster} cluster
 * @param {Shard} shard
 * @returns {"lost" | "short" | "good"}
 */
function health(cluster, shard) {
  if (!shard.leader) return "lost";
  return shard.replicas.every((replica) => stateOf(cluster, replica)[1]) ? "good" : "short";
}

/**
 * Lists the replicas of a shard.
 *
 * @param {Cluster} cluster
 * @param {{ leader: string | null, replicas: readonly Replica[] }} shard
 */
export function replicas(cluster, { leader, replicas }) {
  return el(
    "ul",
    { class: "replicas" },
    ...replicas.map((replica) => {
      const [text, isComplete] = stateOf(cluster, replica);
      const index = cluster.nodes.findIndex(({ name }) => name === replica.node);
      return el(
        "li",
        { "data-node": index % 8, class: isComplete ? undefined : "trouble" },
        el("strong", { text: replica.node }),
        ` ${replica.node === leader ? "leader, " : ""}${text}`,
      );
    }),
  );
}

/** Grid of shards. One shard is chosen; arrow keys choose another. */
export class Shards {
  #grid = el("div", { role: "listbox", "aria-label": "Shards", class: "grid" });
  #legend = el("ul", { class: "legend" });
  #details = el("div", { class: "details" });
  /** @type {Cluster | undefined} */
  #cluster;
  #chosen = 0;
  #shown = "";

  /** @param {HTMLElement} element */
  constructor(element) {
    element.append(this.#legend, this.#grid, this.#details);
    const cell = (/** @type {Event} */ event) => /** @type {Element} */ (event.target).closest("[role=option]");
    for (const event of ["click", "focusin", "pointerover"]) {
      this.#grid.addEventListener(event, (event) => {
        const at = [...this.#grid.children].indexOf(/** @type {Element} */ (cell(event)));
        if (at >= 0) this.#choose(at);
      });
    }
    this.#grid.addEventListener("keydown", (event) => this.#key(event));
  }

  /** @param {KeyboardEvent} event */
  #key(event) {
    const columns = getComputedStyle(this.#grid).gridTemplateColumns.split(" ").length;
    const last = this.#grid.children.length - 1;
    const steps = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -columns, ArrowDown: columns, Home: -last, End: last };
    const step = steps[/** @type {keyof typeof steps} */ (event.key)];
    if (!step) return;
    event.preventDefault();
    const next = this.#chosen + step;
    const isPage = event.key === "Home" || event.key === "End";
    if (!isPage && (next < 0 || next > last)) return;
    /** @type {HTMLElement} */ (this.#grid.children[Math.min(last, Math.max(0, next))]).focus();
  }

  /** @param {number} at */
  #choose(at) {
    this.#chosen = at;
    [...this.#grid.children].forEach((cell, index) => {
      cell.setAttribute("aria-selected", String(index === at));
      /** @type {HTMLElement} */ (cell).tabIndex = index === at ? 0 : -1;
    });
    this.#describe();
  }

  /** @param {Cluster} cluster */
  show(cluster) {
    this.#cluster = cluster;
    while (this.#grid.children.length > cluster.shards.length) this.#grid.lastChild?.remove();
    while (this.#grid.children.length < cluster.shards.length) {
      const { shard } = cluster.shards[this.#grid.children.length];
      this.#grid.append(el("div", { role: "option", text: String(shard), tabindex: -1, "aria-selected": false }));
    }
    cluster.shards.forEach((shard, index) => {
      const cell = /** @type {HTMLElement} */ (this.#grid.children[index]);
      const leader = cluster.nodes.findIndex(({ name }) => name === shard.leader);
      const state = health(cluster, shard);
      const label =
        `Shard ${shard.shard}, ${shard.leader ? `leader ${shard.leader}` : "no leader"}` +
        (state === "short" ? ", too few replicas" : "");
      if (cell.getAttribute("aria-label") !== label) cell.setAttribute("aria-label", label);
      cell.dataset.node = leader < 0 ? "" : String(leader % 8);
      cell.dataset.state = state;
    });
    this.#explain(cluster);
    if (this.#grid.querySelector("[aria-selected=true]")) this.#describe();
    else this.#choose(0);
  }

  /** @param {Cluster} cluster */
  #explain(cluster) {
    const lost = cluster.shards.filter((shard) => health(cluster, shard) === "lost").length;
    const short = cluster.shards.filter((shard) => health(cluster, shard) === "short").length;
    const text = JSON.stringify([cluster.nodes.map(({ name, leads }) => [name, leads]), lost, short]);
    if (text === this.#shown) return;
    this.#shown = text;
    this.#legend.replaceChildren(
      ...cluster.nodes.map(({ name, leads }, index) =>
        el(
          "li",
          { "data-node": index % 8 },
          el("span", { text: `led by ${name}` }),
          el("strong", { text: String(leads) }),
        ),
      ),
      ...(short > 0
        ? [
            el(
              "li",
              { class: "short" },
              el("span", { text: "too few replicas" }),
              el("strong", { text: String(short) }),
            ),
          ]
        : []),
      ...(lost > 0
        ? [el("li", { class: "lost" }, el("span", { text: "no leader" }), el("strong", { text: String(lost) }))]
        : []),
    );
  }

  #describe() {
    const cluster = this.#cluster,
      shard = cluster?.shards[this.#chosen];
    if (!cluster || !shard) return;
    const title = `Shard ${shard.shard}`;
    const term = shard.leader
      ? `Leader ${shard.leader}, Raft term ${shard.term}.`
      : `No leader: ${
          shard.replicas.length > 1
            ? `${Math.floor(shard.replicas.length / 2) + 1} of ${plural(shard.replicas.length, "replica")} must be up.`
            : `node ${list(shard.replicas.map(({ node }) => node))} must be up.`
        }`;
    const next = [el("h3", { text: title }), el("p", { text: term }), replicas(cluster, shard)];
    next.forEach((element, index) => {
      const known = this.#details.children[index];
      if (!known) this.#details.append(element);
      else if (known.children.length === 0 && element.children.length === 0) setText(known, element.textContent ?? "");
      else if (!known.isEqualNode(element)) known.replaceWith(element);
    });
  }
}
