// Rules: state machine of the connection, without a socket, a clock or random numbers.

import { Outbox } from "./outbox.js";
import { Backoff, Pause } from "./reconnect.js";
import { ReorderBuffer } from "./reorder.js";
import { Requests } from "./requests.js";

/** @import { Effect, Fault, Frame, SendRequest, Position, Settings, Why } from "./effects.js" */
/** @import { Pending } from "./outbox.js" */

/**
 * Reading of a conversation. It has one unanswered report at most.
 *
 * @typedef {{ read: number, confirmed: number, inFlight: boolean }} Report
 */

/** Timeout for `hello` after connecting, and for the reply to `auth`, in milliseconds. */
const LOGIN_TIMEOUT = 10_000;
/** Time after which a connection counts as stable. Its loss restarts the backoff. */
const STABLE_AFTER = 2_000;
/** Time for a frame from the node after `reconnect`. Later, the connection counts as lost. */
const PROBE_WAIT = 3_000;
/** Number of events in one `pull`, the maximum of the protocol. */
const PULL_LIMIT = 256;
/** The connection counts as lost after this number of heartbeats without a frame. */
const SILENT_HEARTBEATS = 2.5;
/** Close code of a connection that has ended without one. */
const BROKEN = 1006;
/** Close code of a connection that another one of the same device has replaced. */
const REPLACED = 4305;
/** Pause that never ends, while no attempt is planned. */
const NO_PAUSE = new Pause(Infinity, Infinity, 0);

/**
 * State machine of the client: the rules of the Rust client (`client/core/src/rules.rs`) in JavaScript. The scripts in
 * `tests/client` keep both equal.
 *
 * Its inputs are method calls. Before each one, set `now` and `chance`. Its outputs are the effects that `effects.d.ts`
 * describes. After each input, carry out the effects, and then set one timer that calls `due` at the time `wake()`:
 *
 * ```js
 * for (let effect; (effect = rules.effects.shift()); ) perform(effect);
 * ```
 *
 * This loop keeps the order even if an effect leads to another input.
 */
export class Rules {
  /** @type {Effect[]} Effects to carry out, oldest first. */
  effects = [];
  /** Time of the present input, in milliseconds since any fixed moment. Set it before each call. */
  now = 0;
  /** Random number from 0 to 1. Set another one before each call. */
  chance = 0;

  /** Whether the connection is authenticated. */
  isLive = false;

  #settings;
  #isStopped = false;
  /** Pause before the next attempt. */
  #pause = NO_PAUSE;
  /** Time at which the connection counts as lost. `Infinity` without a connection, like the next two. */
  #silentAt = Infinity;
  /** Time at which the node stops. */
  #leaveAt = Infinity;
  #pingAt = Infinity;
  #liveSince = 0;
  #node = "";
  #token = "";
  #renew = true;
  #skipResume = false;
  /** @type {Fault | undefined} */
  #authError;
  /** Number of logins without an answer. A node that thaws can still carry each of them out. */
  #abandonedLogins = 0;
  #isAuthenticating = false;
  #backoff;
  #events;
  #outbox;
  #requests = new Requests(this);
  /** @type {Map<string, Report>} */
  #reports = new Map();
  #heartbeat = 0;
  /** Whether a person attends to the client. Undefined if it sends no reports. @type {boolean | undefined} */
  #isAttended;
  /** Whether the node of this connection knows such reports. */
  #takesAttention = false;

  /**
   * @param {Settings} settings
   * @param {Position} [resume] Position at which an earlier client stopped.
   */
  constructor(settings, resume) {
    this.#settings = settings;
    this.#backoff = new Backoff(this, settings.nodes);
    this.#events = new ReorderBuffer(this, resume);
    this.#outbox = new Outbox(this, settings.window ?? 32);
  }

  /** Position at which a later client can resume. Undefined before the first login. */
  get position() {
    return this.#events.position;
  }

  /** Whether an authenticated connection has unanswered requests. */
  get isWaiting() {
    return this.isLive && this.#requests.isWaiting;
  }

  /** Starts a connection attempt. */
  start() {
    this.#pause = NO_PAUSE;
    this.effects.push({ do: "dial", renew: this.#renew });
  }

  /** Handles a new connection. The token is for `auth`. */
  dialed(/** @type {string} */ token) {
    this.#token = token;
    this.#renew = false;
    this.#authError = undefined;
    this.#silentAt = this.now + LOGIN_TIMEOUT;
  }

  /** Leaves a silent connection for an open one to another node. */
  switch() {
    this.effects.push({ do: "hangUp" });
    this.#wait({ is: "silent" }, 0);
    this.#pause = NO_PAUSE;
    this.#silentAt = this.now + LOGIN_TIMEOUT;
  }

  /**
   * Handles a failed connection attempt.
   *
   * @param {Fault} [fault] Refusal of the login. Undefined if the node cannot be reached.
   */
  dialFailed(fault) {
    /** @type {Why} */
    const why = fault ? { is: "refused", fault } : { is: "unreachable" };
    if (fault && !fault.retry) this.#stop(why);
    else this.#wait(why, this.#backoff.next(), fault?.retry_after_ms);
  }

  /**
   * Handles the end of the connection, with the close code and the reason of the `CloseEvent`. Browsers report 1005 and
   * 1006 for a connection that broke without a code.
   *
   * @param {number} code
   * @param {string} reason
   */
  closed(code, reason) {
    if (this.#silentAt === Infinity) return;
    /** @type {Why} */
    const why = this.#authError ? { is: "refused", fault: this.#authError } : { is: "closed", code, reason };
    if (this.#isAuthenticating && !this.#authError && (code ?? BROKEN) === BROKEN) this.#abandonedLogins++;
    if (code === REPLACED && this.#abandonedLogins) {
      this.#abandonedLogins--;
      return this.#waitAfterLoss(why);
    }
    // 41xx: a new token is necessary. 42xx: the position is of no use. Higher ones: the next connection would end, too.
    const needsToken = code >= 4100 && code < 4200;
    if (code === 1000 || code >= 4300 || (needsToken && !this.#settings.renewable)) return this.#stop(why);
    this.#renew ||= needsToken;
    this.#skipResume ||= code >= 4200;
    this.#waitAfterLoss(why);
  }

  /** Handles a frame from the node. */
  arrived(/** @type {Frame} */ frame) {
    const { re, err, n, ev, d } = frame;
    if (this.isLive) this.#alive();
    if (re) this.#requests.handleReply(re, frame);
    else if (err) {
      if (err.retry) this.#events.repeatAck(err.retry_after_ms);
      this.#emit(frame);
    } else if (this.#events.detectRollback(frame)) this.#disconnect({ is: "unreachable" });
    else if (n) {
      for (const next of this.#events.arrive(n, frame)) this.#emit(next);
    } else if (ev === "hello") this.#greeted(d);
    else if (ev === "pong") this.#events.pong(d.head);
    else if (ev === "goaway") {
      if (d.url) this.effects.push({ do: "prefer", url: d.url });
      if (this.isLive) this.#leaveAt = Math.min(this.#leaveAt, this.now + d.wait_ms);
    } else {
      if (ev === "caught_up") this.#events.caughtUp(d.n);
      this.#emit(frame);
    }
  }

  /**
   * Sends a message, or queues it until it can be sent. Shortens a long pause of the connection or of the conversation.
   * The effect `answer` has the result. Ignores a message whose `cid` is already queued.
   */
  send(/** @type {SendRequest} */ params) {
    const { to, cid } = params;
    if (this.#outbox.get(cid)) return;
    const err = this.#refusal(
      this.#outbox.size >= (this.#settings.outboxMax ?? 10_000),
      "too many unanswered messages",
    );
    if (err) return void this.effects.push({ do: "answer", cid, err });
    this.#pause.shorten();
    this.#outbox.shortenPause(to);
    this.#outbox.push(params);
    this.#sendNext(to);
  }

  /** Removes a message that has never been sent, without an effect. Returns false if it is too late. Mirrors the Rust client. */
  withdraw(/** @type {string} */ cid) {
    return this.#outbox.withdraw(cid);
  }

  /** Sends a message no more. A node may have it already. Its effect `answer` has neither a result nor an error. */
  abandon(/** @type {string} */ cid) {
    const pending = this.#outbox.get(cid);
    if (!pending) return;
    this.#outbox.abandon(pending);
    this.effects.push({ do: "answer", cid });
    this.#sendNext(pending.params.to);
  }

  /** Reports that the user has read a conversation up to `seq`. */
  read(/** @type {string} */ conv, /** @type {number} */ seq) {
    const report = this.#reports.get(conv) ?? { read: 0, confirmed: 0, inFlight: false };
    report.read = Math.max(report.read, seq);
    this.#reports.set(conv, report);
    this.#report(conv, report);
  }

  /** Returns whether a node has confirmed that the user has read a conversation up to `seq`. */
  isReported(/** @type {string} */ conv, /** @type {number} */ seq) {
    return (this.#reports.get(conv)?.confirmed ?? 0) >= seq;
  }

  /**
   * Sends a request. Returns the ticket of the effect `reply`.
   *
   * @param {string} op
   * @param {unknown} d
   * @param {boolean} [isRepeatable] Whether the client repeats the request for one minute, until a node accepts it or
   *   refuses it for good. Such a request also shortens a long pause of the connection. Default: one attempt.
   */
  ask(op, d, isRepeatable) {
    const err = this.#refusal(this.#requests.isFull, "too many requests at once");
    if (isRepeatable && !err) this.#pause.shorten();
    return this.#requests.request(op, d, isRepeatable, err);
  }

  /** Sends a request without a reply. Without a connection, the request is dropped. */
  tell(/** @type {string} */ op, /** @type {unknown} */ d) {
    if (this.isLive) this.effects.push({ do: "write", frame: { op, d } });
  }

  /** Reports whether a person attends to the client, now and at each login. The node's `true` expires unless it is repeated. */
  attend(/** @type {boolean} */ isAttended) {
    const isNews = isAttended || this.#isAttended !== false;
    this.#isAttended = isAttended;
    if (isNews && this.#takesAttention) this.tell("attention", { attended: isAttended });
  }

  /** Handles that the application has stored all events up to `n`, and this position. An acknowledgement follows. */
  ack(/** @type {number} */ n) {
    this.#events.store(n);
  }

  /** Extends the life of the connection to the end of a newer token. */
  renewToken(/** @type {string} */ token) {
    this.#token = token;
    if (!this.isLive) return;
    this.#authenticate(undefined, (frame) => {
      if (frame.ok) this.#alive(frame.ok.heartbeat_ms);
      if (frame.err) this.#emit(frame);
    });
  }

  /**
   * Connects without a further pause. Checks an open connection: if the node sends nothing within three seconds, the
   * client reconnects. Call it when the browser is online again, and when a page becomes visible.
   */
  reconnect() {
    this.#backoff.reset();
    this.#pause.skip();
    if (this.isLive) {
      this.#pingAt = this.now;
      this.#silentAt = Math.min(this.#silentAt, this.now + PROBE_WAIT);
    }
  }

  /** Closes the connection and stops the client. */
  shut() {
    if (this.#isStopped) return;
    this.#hangUp();
    this.#stop({ is: "asked" });
  }

  /** Handles all timers that are due. */
  due() {
    const { now } = this;
    this.#requests.expire(now);
    if (this.#pause.until <= now) this.start();
    else if (this.#leaveAt <= now) {
      this.#hangUp();
      this.#wait({ is: "goAway" }, 0);
    } else if (this.#silentAt <= now) {
      if (this.#isAuthenticating) this.#abandonedLogins++;
      this.#disconnect({ is: "silent" });
    } else if (this.isLive) this.#dueLive();
  }

  /** Returns the earliest time at which `due` may have work. `Infinity` if there is none. */
  wake() {
    return Math.min(
      this.#requests.wake(),
      this.#pause.until,
      this.#silentAt,
      this.#leaveAt,
      this.#pingAt,
      this.isLive ? Math.min(this.#events.wake(), this.#outbox.wake) : Infinity,
    );
  }

  // Connecting

  /** @param {{ node: string, heartbeat_ms: number, nodes?: string[] }} hello */
  #greeted({ node, heartbeat_ms, nodes }) {
    this.#silentAt = this.now + LOGIN_TIMEOUT;
    this.#heartbeat = heartbeat_ms;
    this.#node = node;
    this.#isAuthenticating = true;
    if (nodes?.length) this.effects.push({ do: "learn", urls: nodes });
    const wasAttended = this.#isAttended;
    this.#authenticate(this.#skipResume ? undefined : this.position, ({ ok, err: fault }) => {
      if (ok) this.#loggedIn(ok, wasAttended);
      else if (fault?.retry) this.#disconnect({ is: "refused", fault });
      else if (fault?.code === "bad_request") {
        // The client sent a wrong field. The same `auth` would fail again.
        this.#hangUp();
        this.#stop({ is: "refused", fault });
      }
      // The node closes the connection next. The close code selects the reaction.
      else this.#authError = fault;
    });
  }

  /** @param {Position | undefined} resume @param {(reply: Frame) => void} listener */
  #authenticate(resume, listener) {
    const attention = this.#isAttended === undefined ? {} : { attended: this.#isAttended };
    this.#requests.write("auth", { token: this.#token, device: this.#settings.device, resume, ...attention }, listener);
  }

  /** @param {any} welcome @param {boolean | undefined} wasAttended State that the login has reported. */
  #loggedIn(welcome, wasAttended) {
    const { n, head, epoch, resumed, reason = "unknown_epoch", heartbeat_ms } = welcome;
    const { now } = this;
    this.isLive = true;
    this.#isAuthenticating = false;
    this.#liveSince = now;
    this.#skipResume = false;
    this.#alive(heartbeat_ms);
    this.#pingAt = now + this.#pingInterval();
    this.#takesAttention = !!welcome.attention_ms;
    if (this.#takesAttention && this.#isAttended !== wasAttended)
      this.tell("attention", { attended: this.#isAttended });
    const isFresh = this.#events.attach(welcome);
    this.effects.push({ do: "connected", node: this.#node, n, head, epoch, resumed });
    if (isFresh) this.effects.push({ do: "fresh", n, reason });
    // The new log gives the same numbers to other messages.
    if (isFresh && reason === "unknown_epoch") this.#reports.clear();
    this.#writeSends(this.#outbox.next());
    for (const [conv, report] of [...this.#reports].sort(([a], [b]) => (a < b ? -1 : 1))) this.#report(conv, report);
    this.#requests.send();
  }

  #disconnect(/** @type {Why} */ why) {
    this.effects.push({ do: "hangUp" });
    this.#waitAfterLoss(why);
  }

  /** Closes the connection. The node still hears an acknowledgement. */
  #hangUp() {
    this.#events.acknowledge();
    this.effects.push({ do: "hangUp" });
  }

  /** Resets the state of a lost connection. Messages and requests with retries stay queued. */
  #detach() {
    this.isLive = this.#isAuthenticating = false;
    this.#silentAt = this.#leaveAt = this.#pingAt = Infinity;
    this.#requests.detach();
    this.#outbox.detach();
    this.#events.detach();
  }

  /** Connects again after a connection that was not ended by the client. @param {Why} why */
  #waitAfterLoss(why) {
    if (this.#leaveAt < Infinity) return this.#wait(why, 0, this.#leaveAt - this.now);
    if (this.isLive && this.#liveSince + STABLE_AFTER <= this.now) this.#backoff.reset();
    this.#wait(why, this.#backoff.next());
  }

  /** @param {Why} why @param {number} length @param {number} [required] Minimum that the node requires. */
  #wait(why, length, required) {
    this.#detach();
    this.#pause = new Pause(length, required, this.now);
    this.effects.push({ do: "disconnected", why, retryIn: this.#pause.until - this.now });
  }

  #stop(/** @type {Why} */ why) {
    this.#detach();
    this.#isStopped = true;
    this.#pause = NO_PAUSE;
    this.#requests.expire(Infinity);
    this.effects.push({ do: "disconnected", why });
  }

  /** Returns the time between two pings: 80 % of the heartbeat interval. */
  #pingInterval() {
    return (this.#heartbeat * 4) / 5;
  }

  /** Handles a sign of life of the node. @param {number} [heartbeat] Another interval from now on. */
  #alive(heartbeat = this.#heartbeat) {
    this.#heartbeat = heartbeat;
    this.#silentAt = this.now + heartbeat * SILENT_HEARTBEATS;
  }

  #emit(/** @type {Frame} */ frame) {
    this.effects.push({ do: "tell", frame });
  }

  // Sending

  #dueLive() {
    const { now } = this;
    if (this.#pingAt <= now) {
      this.#pingAt = now + this.#pingInterval();
      this.tell("ping", { n: this.#events.takeAck() });
    }
    const pull = this.#events.due();
    // The missing events arrive before the reply, which has no content.
    if (pull !== undefined) this.#requests.write("pull", { after: pull, limit: PULL_LIMIT });
    this.#writeSends(this.#outbox.due());
    this.#requests.send();
  }

  #sendNext(/** @type {string} */ to) {
    if (this.isLive) this.#writeSends(this.#outbox.next([to]));
  }

  #writeSends(/** @type {Pending[]} */ sends) {
    for (const pending of sends) {
      const { to, cid } = pending.params;
      const params = { ...pending.params, after: this.#outbox.predecessor(pending) };
      pending.request = this.#requests.write("send", params, ({ re, ok, err }) => {
        // Another request may have answered the message before, and the application may have added it again.
        const current = this.#outbox.get(cid);
        if (!re || !current) return;
        if (err) {
          this.#outbox.refused(current, re, err);
          if (err.retry && err.limit) this.effects.push({ do: "delayed", conv: to, fault: err });
          if (this.#outbox.get(cid)) return;
          this.effects.push({ do: "answer", cid, err });
        } else {
          this.#outbox.accepted(current);
          this.effects.push({ do: "answer", cid, ok });
        }
        this.#sendNext(to);
      });
    }
  }

  /** Reports the reading of a conversation, if a node does not know it. @param {string} conv @param {Report} report */
  #report(conv, report) {
    const seq = report.read;
    if (!this.isLive || report.inFlight || seq <= report.confirmed) return;
    report.inFlight = true;
    this.#requests.write("read", { conv, seq }, ({ re, err }) => {
      report.inFlight = false;
      // After a temporary refusal, the next `read` or login repeats the report.
      if (re && !err?.retry) report.confirmed = Math.max(report.confirmed, seq);
      if (re && !err) this.#report(conv, report);
    });
  }

  /**
   * Returns the reason why the client accepts no further message or request, if any.
   *
   * @returns {Fault | undefined}
   */
  #refusal(/** @type {boolean} */ isFull, /** @type {string} */ message) {
    if (this.#isStopped) return { code: "gone", message: "the client has stopped", retry: false };
    if (isFull) return { code: "rate_limited", message, retry: true };
  }
}
