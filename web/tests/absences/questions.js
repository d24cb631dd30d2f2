// Questions: records each question of a device for missing messages. The node cannot tell them from other silent messages, so
// this module reads them where a device encrypts them.

const CONTENT = /\{"kind":"([^"]*)","body":"((?:[^"\\]|\\.)*)"/;

export class Questions {
  /** Questions that the node has not accepted yet, by their device. */
  #unsent = new Map();
  /** All questions: `device`, `at`, the asked `mids`, and the conversation `to` if the node has accepted it. */
  all = [];
  #clock;

  constructor(clock) {
    this.#clock = clock;
  }

  /** A device encrypts bytes. */
  encrypting(device, bytes) {
    const [, kind, body] = CONTENT.exec(new TextDecoder().decode(bytes)) ?? [];
    if (kind) this.#unsent.delete(device);
    if (kind !== ".missing") return;
    const { mids = [] } = JSON.parse(JSON.parse(`"${body}"`));
    const question = { device, at: this.#clock.now(), mids };
    this.#unsent.set(device, question);
    this.all.push(question);
  }

  /** The node has accepted a message that a device has sent by itself. Returns it if it is a question. */
  posted(device, to) {
    const question = this.#unsent.get(device);
    this.#unsent.delete(device);
    return question && Object.assign(question, { to });
  }
}
