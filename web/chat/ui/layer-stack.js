// Layer stack: the open layers above the list, and the steps that give each of them one entry of the browser's history.
// Pure rules, without elements. The stack is the truth. The history follows it, because its traversals are asynchronous.

/**
 * @typedef {object} Layer
 * @property {string} [address] Fragment of the address while it is open. Only a conversation has one.
 * @property {boolean} [isList] Whether it is a state of the list, such as the archive. A conversation opens above those.
 * @property {Layer} [owner] Layer with which it closes.
 */

/**
 * Entry of the history. The list has the depth 0. An entry that the browser has created has no depth.
 *
 * @typedef {{ depth?: number, address: string }} Entry
 */

/** @typedef {{ type: "push" | "replace", depth: number, address: string } | { type: "go", delta: number }} Step */

/** @template {Layer} L */
export class LayerStack {
  /** From the bottom to the top. @type {L[]} */
  layers = [];
  /** Fragment of the address while no layer has one: empty, or a link that is not finished. */
  listAddress;
  /** Depth of the current entry. */
  #depth;
  /** Depth to which a traversal of the stack is under way. @type {number | undefined} */
  #target;
  /** Whether a link was opened during that traversal. Browsers may then cancel it. */
  #isInterrupted = false;

  /** @param {Entry} entry Entry with which the page was loaded. */
  constructor({ depth = 0, address }) {
    this.#depth = depth;
    this.listAddress = address;
  }

  get address() {
    return this.#addressAt(this.layers.length) ?? this.listAddress;
  }

  get isTraversing() {
    return this.#target !== undefined;
  }

  /** Adds a layer. A conversation stays below the dialogs that are open already. @param {L} layer */
  add(layer) {
    const { layers } = this;
    layers.splice(layer.address ? layers.findLastIndex(({ isList }) => isList) + 1 : layers.length, 0, layer);
  }

  /** Removes the chosen layers and those that they own. Returns them, the topmost first. @param {(layer: L, index: number) => boolean} isChosen */
  remove(isChosen) {
    /** @type {L[]} */
    const removed = [];
    for (const [index, layer] of this.layers.entries())
      if (isChosen(layer, index) || removed.some((each) => each === layer.owner)) removed.unshift(layer);
    this.layers = this.layers.filter((layer) => !removed.includes(layer));
    return removed;
  }

  /**
   * Takes note of another current entry. Returns the layers that Back has closed, or the address that the user has opened.
   *
   * @param {Entry} entry
   * @param {"push" | "replace" | "traverse"} cause Origin of an entry without a depth.
   * @returns {{ closed: L[], opened?: string }}
   */
  arrive({ depth, address }, cause) {
    if (depth === undefined) {
      this.#depth = { push: this.#depth + 1, replace: this.#depth, traverse: 0 }[cause];
      this.#isInterrupted = this.isTraversing;
      return { closed: [], opened: address };
    }
    const isForward = !this.isTraversing && depth > this.#depth;
    // The user's Back can add to a traversal of the stack.
    const kept = this.layers.length - ((this.#target ?? this.#depth) - depth);
    this.#depth = depth;
    this.#target = undefined;
    // Forward opens a conversation again. No other layer can be restored.
    if (isForward && address && address !== this.address) return { closed: [], opened: address };
    return { closed: this.remove((_, index) => index >= kept) };
  }

  /**
   * Returns the steps that make the history match the layers. After `go`, there are none until `arrive` or `timeOut`.
   * Back alone never causes a `push`: Chromium would then skip all entries of the page.
   *
   * @param {Entry} entry Current entry.
   * @returns {Step[]}
   */
  steps(entry) {
    if (this.isTraversing) return [];
    const wanted = this.layers.length;
    const depth = (this.#depth = entry.depth ?? this.#depth);
    // An entry that is left behind must not keep the secret of a link.
    const address = this.#addressAt(depth) ?? (depth > wanted ? "" : this.listAddress);
    /** @type {Step[]} */
    const steps = entry.depth === depth && entry.address === address ? [] : [{ type: "replace", depth, address }];
    if (depth > wanted) {
      this.#target = wanted;
      this.#isInterrupted = false;
      return [...steps, { type: "go", delta: wanted - depth }];
    }
    while (this.#depth < wanted)
      steps.push({ type: "push", depth: ++this.#depth, address: this.#addressAt(this.#depth) ?? this.listAddress });
    return steps;
  }

  /**
   * Ends the wait for a traversal. Only one that a link has cancelled is repeated, because two could leave the app.
   * Otherwise the current entry takes the place of the target.
   *
   * @param {Entry} entry Current entry.
   */
  timeOut({ address }) {
    if (!this.#isInterrupted) this.#depth = this.#target ?? this.#depth;
    this.#target = undefined;
    return this.steps({ address });
  }

  /** @param {number} depth */
  #addressAt(depth) {
    return this.layers.slice(0, depth).findLast(({ address }) => address)?.address;
  }
}
