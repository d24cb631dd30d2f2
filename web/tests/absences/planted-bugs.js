// Planted bugs: changes of the library by the kind of fault that they cause, each with the steps that show it.

const [ANN, BOB, CY] = [0, 1, 2];
/** Values of `conv`: the group, and Ann's conversation with Bob. */
const [GROUP, DIRECT] = [0, 6];

/** After some days, a user does an action with the first device. */
const step = (wait, user, action, conv = GROUP) => ({ wait, user, action, conv, device: 0, pick: 0, looks: true });

/** Ann's first device removes her absent second one, which then returns to an invitation and is approved again. */
const REAPPROVAL = [
  step(1, ANN, "write", DIRECT),
  step(42, BOB, "write", DIRECT),
  step(1, ANN, "read"),
  step(1, ANN, "read"),
  step(1, ANN, "read"),
  { ...step(1, ANN, "read"), device: 1 },
];

/** Ann writes to Bob with a timer of a day. */
const DISAPPEARING = { ...step(1, ANN, "setTimer", DIRECT), pick: 2 };

export const PLANTED_BUGS = {
  "silent hole": {
    file: "client/sources/holes.js",
    from: "range: [after, Math.min(n, upTo)]",
    to: "range: [0, 0]",
    steps: [step(1, ANN, "write"), step(31, BOB, "read")],
  },
  "false check mark": {
    file: "client/model/projection.js",
    from: "includes(expired, seq)",
    to: "false",
    steps: [
      step(1, ANN, "write"),
      step(1, CY, "read"),
      step(30, ANN, "write"),
      step(1, BOB, "read"),
      step(1, CY, "read"),
      step(1, ANN, "read"),
    ],
  },
  "invited but unreadable": {
    file: "e2ee/inbound.js",
    from: 'return "kept invitation";',
    to: ";",
    steps: [step(1, ANN, "write"), step(3, ANN, "write"), step(28, BOB, "read")],
  },
  "gap not filled": {
    file: "e2ee/earlier-messages/transfer.js",
    from: "if (open.length) return Infinity;",
    to: "if (missed) return Infinity;",
    steps: [step(1, ANN, "addDevice"), step(1, ANN, "write", DIRECT), step(100, ANN, "read")],
  },
  "not repaired": {
    file: "e2ee/earlier-messages/rules.js",
    from: "return isSameChain ||",
    to: "return false ||",
    steps: [
      step(1, BOB, "backUp"),
      step(1, BOB, "lose"),
      step(1, ANN, "write", DIRECT),
      step(25, BOB, "read"),
      step(10, CY, "read"),
    ],
  },
  "resent too late": {
    file: "e2ee/earlier-messages/rules.js",
    from: "return isSameChain ||",
    to: "return true ||",
    steps: [
      step(1, ANN, "write", DIRECT),
      step(1, BOB, "lose"),
      step(25, BOB, "read"),
      step(10, ANN, "answer"),
      step(1, BOB, "read"),
    ],
  },
  "disappeared text shown": {
    file: "client/model/projection.js",
    from: "ttl_s && !change ?",
    to: "false ?",
    steps: [DISAPPEARING, step(2, ANN, "lookOffline")],
  },
  "disappeared text stored": {
    file: "client/messages/expiry-keeper.js",
    from: "this.#isLive = !!this.#clock;",
    to: "",
    steps: [DISAPPEARING, step(2, CY, "read"), step(31, ANN, "read")],
  },
  "erased text stored": {
    file: "client/model/row.js",
    from: "ttl_s, assumedTtl }) => ({",
    to: "ttl_s, assumedTtl, body }) => ({ body,",
    steps: [step(1, ANN, "erase", DIRECT)],
  },
  "silent erasure": {
    file: "client/sources/holes.js",
    from: "range[1] > after",
    to: "false",
    steps: [step(1, ANN, "regret", DIRECT), step(31, BOB, "read")],
  },
  // Without the coverage, the gap line stays, and excuses the text at each visit.
  "erasure not shared": {
    file: "e2ee/earlier-messages/answer-reader.js",
    from: ["extras.map(({ erased }) => erased)", "if (coverage) await"],
    to: ["[]", "if (false) await"],
    steps: [step(1, BOB, "addDevice"), step(1, ANN, "regret", DIRECT), step(1, BOB, "read"), step(100, CY, "read")],
  },
  "edit not repeated": {
    file: "client/model/repetition.js",
    from: '? "due" :',
    to: '? "waiting" :',
    steps: [{ ...step(1, ANN, "regret", DIRECT), pick: 1 }, step(31, BOB, "read")],
  },
  "false warning": {
    file: "e2ee/reader-watch/watch.js",
    from: ", whileAway: true",
    to: "",
    steps: [
      step(1, CY, "changeMembership"),
      step(1, BOB, "read"),
      step(1, ANN, "changeMembership"),
      step(31, ANN, "write"),
      step(1, BOB, "read"),
    ],
  },
  "empty gap": {
    file: "client/sources/holes.js",
    from: ["isStart || since <= after ? []", "n: since"],
    to: ["isStart ? []", "n: upTo"],
    steps: [step(1, ANN, "write", DIRECT), step(1, BOB, "read"), step(1, ANN, "write"), step(31, BOB, "read")],
  },
  "pointless question": {
    file: "e2ee/earlier-messages/rules.js",
    from: "start !== undefined &&",
    to: "false &&",
    steps: [step(1, BOB, "lose"), step(1, ANN, "write", DIRECT), step(1, BOB, "read"), step(33, BOB, "read")],
  },
  // Only the lost device of Ann had the text.
  "endless questions": {
    file: "e2ee/earlier-messages/rules.js",
    from: "? at + KEEP_FOR : Infinity",
    to: "? at + PAUSE_MAX : Infinity",
    steps: [step(1, BOB, "lose"), step(1, ANN, "write", DIRECT), step(1, ANN, "lose")],
  },
  "foreign task": {
    file: "e2ee/earlier-messages/answer-writer.js",
    from: "if (!mids.length) return;",
    to: "if (!mids.length) return Infinity;",
    steps: [step(1, BOB, "lose"), step(1, ANN, "write"), step(1, BOB, "read")],
  },
  "blocked storage": {
    file: "client/storage/wait-watch.js",
    from: "if (this.#waits.delete(wait)) this.#restart();",
    to: 'if (this.#waits.delete(wait)) this.#report("blocked");',
    steps: [step(1, ANN, "read")],
  },
  "too many generations": {
    file: "e2ee/earlier-messages/renewals.js",
    from: "({ group }) => group.id === id",
    to: "() => true",
    steps: [step(1, BOB, "replacePhone")],
  },
  // A race: a refill of the key packages overlaps the renewal of the device's key.
  "packages of a removed key": {
    file: "e2ee/own-key-packages.js",
    from: [
      "  refill() {",
      "if (!this.#device.isIn(await this.#directory.known(this.#device.user))) return;",
      "signatureKeyOf(value) === keys.publicKey",
      "await this.#store(keys, rows)",
      "createPackage(this.#device.id, keys,",
    ],
    to: [
      "  refill() { return this.#refill();",
      "",
      "true",
      'await this.#vault.write(rows.map((row) => ({ table: "packages", key: row.ref, row }))).then(() => true)',
      "createPackage(this.#device.id, this.#device.keys,",
    ],
    // On the second device, this seed delays the requests for the chain and the supply, and a read of the packages.
    seed: 369_198,
    // The rest of the timing is real, so a single return can miss the race. The story ends at its first fault.
    steps: [step(1, ANN, "addDevice"), ...Array(12).fill(REAPPROVAL).flat()],
  },
};
