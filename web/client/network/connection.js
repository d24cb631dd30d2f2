// Connection: the access token of this device, and the socket, clock and timer that carry out the effects of the rules.

import { race } from "../dial/race.js";
import { openSocket } from "../dial/socket-attempt.js";
import { Nodes, Refusal } from "./http.js";
import { Answers } from "../live.js";
import { sendRequestOf } from "../model/draft.js";
import { Rules } from "../rules/rules.js";
import { Watchdog } from "../rules/watchdog.js";
import { claimsOf, lastingClaimsOf, signIn, withLabel } from "../account/sign-in.js";
import { timerDelay } from "../timer-delay.js";

/** @import { Calls, ChatOptions, Connection, ConnectionOptions, Entry, Position } from "../rookery.js" */
/** @import { Winner } from "../dial/race.js" */
/** @import { Effect, Fault, SendRequest } from "../rules/effects.js" */

/** Value of `readyState`. */
const CLOSING = 2;
/** Age from which a token of the cluster is renewed, in seconds. The user can then stay away for nearly its whole life. */
const RENEW_AFTER = 86_400;
/** Calls that would count a wrong credential twice, or end the login of the new token. */
const NOT_WITH_NEW_TOKEN = /\/(login|logout|recover|sso\/\w+)$/;
const NO_WEBSOCKET = {
  code: "bad_request",
  retry: false,
  message: "there is no WebSocket class: install the package `ws`, and pass it as the option `WebSocket`",
};
const OTHER_USER = {
  code: "unauthenticated",
  reasonCode: "session_ended",
  message: "the new token belongs to another user; sign in again",
};

/**
 * Access token of this device. A session with a device returns only tokens of its user.
 *
 * A node names the user of each new token, unless one has done so for the same lasting claims.
 */
export class Session {
  /** Owner of the device. A bare connection learns it from its first token. @type {string | undefined} */
  user;
  /** Reason for which the session has ended for good. @type {Refusal | undefined} */
  refusal;
  /** Called when a token of another user has ended the session. @type {(user: string, token?: string) => void} */
  onOtherUser = () => {};
  /** Lasting claims for which a node has named the user. @type {string | undefined} */
  #namedClaims;
  /** Stored token whose user is not known yet. Version 0.5.0 could store that of another user. @type {string | undefined} */
  #unnamed;
  /** @type {Promise<string> | undefined} */
  #pending;
  /** Token of this session, or of an earlier one. @type {string | undefined} */
  token;
  /** Time by which the clock of this device was ahead of the cluster's when the token was issued, in milliseconds. */
  clockAhead = 0;
  /** Whether a person has entered the password. Only that person may then replace a refused token. */
  isTyped = false;
  /** Token of a fresh login, which the calls use during one confirmed step. @type {string | undefined} */
  freshToken;
  /** Last token that the cluster has refused to renew. @type {string | undefined} */
  #final;

  /** @param {Nodes} nodes @param {any} [login] `Login` of the application. @param {{ device: string, label?: string }} device */
  constructor(nodes, login, device = { device: "" }) {
    this.nodes = nodes;
    this.login = login;
    this.device = device;
  }

  /** Whether the client can replace a refused token itself. */
  get isRenewable() {
    const { token, password } = this.login ?? {};
    return !!password || typeof token === "function";
  }

  /** Claims of the token: its user, and its life in seconds since 1970. */
  get claims() {
    return claimsOf(this.token);
  }

  /** Gives the session its user and device. The present token must be that user's. @param {string} user @param {Session["device"]} device */
  bind(user, device) {
    this.user = user.toLowerCase();
    this.device = device;
    this.#namedClaims = lastingClaimsOf(this.token);
  }

  /** Continues with a stored token, unless the present one is fresher. @param {{ token: string, clockAhead?: number }} [stored] */
  resume(stored) {
    if (!stored || stored.token === this.token || !this.#prefers(stored.token)) return;
    this.token = stored.token;
    this.clockAhead = stored.clockAhead ?? 0;
    this.#unnamed = this.#isSubject(stored.token) ? undefined : stored.token;
  }

  /** Whether a stored token replaces the present one. @param {string} stored */
  #prefers(stored) {
    if (!this.token) return !this.login?.token;
    const lead = claimsOf(stored).iat - this.claims.iat;
    // A fixed token of the application gives way only to its renewal.
    if (this.login?.token) return typeof this.login.token === "string" && this.#isSubject(stored) && lead > 0;
    // A logout stores a token without claims.
    return !(lead < 0);
  }

  /** Whether a token has the form in which the cluster issues those of the user. @param {string} token */
  #isSubject(token) {
    return claimsOf(token).sub === this.user;
  }

  /** Ends the session if a node has named another user for a token. @param {string} user */
  checkUser(user, token = this.token) {
    this.user ??= user;
    if (user === this.user || this.refusal) return;
    this.refusal = new Refusal(OTHER_USER);
    this.onOtherUser(user, token);
  }

  /**
   * Returns the token. Gets another one if there is none, if it has ended, or if it was refused.
   *
   * @param {"start" | "ends" | "refused"} why With `ends`, a token that ends soon or is a day old is replaced, too.
   */
  async get(why) {
    if (this.refusal) throw this.refusal;
    if (this.token && this.token !== this.#unnamed && !this.#isDue(why)) return this.token;
    // A call and a socket that need a token at the same time get the same one.
    this.#pending ??= this.#get(why).finally(() => {
      this.#pending = undefined;
    });
    return (this.token = await this.#pending);
  }

  /** Whether the token must be replaced. @param {"start" | "ends" | "refused"} why */
  #isDue(why) {
    if (why === "refused") return true;
    const { iat, exp = Infinity } = this.claims;
    const now = (Date.now() - this.clockAhead) / 1_000;
    // The clock of this device may be wrong, so only a node ends a session.
    if (why === "start") return this.isRenewable && exp < now;
    if (this.token === this.#final) return false;
    // An application can have tokens of some minutes.
    if (exp - Math.min(exp - iat, 6_000_000) / 5 < now) return true;
    // A clock that was set back hides the age of the token.
    return typeof this.login?.token !== "function" && Math.abs(now - iat) > RENEW_AFTER;
  }

  /** @param {"start" | "ends" | "refused"} why @returns {Promise<string>} */
  async #get(why) {
    if (this.token && this.token === this.#unnamed) {
      await this.#checkStored(this.token);
      if (this.token && !this.#isDue(why)) return this.token === this.#unnamed ? this.#get(why) : this.token;
    }
    const { token, user, password, register, issue } = this.login ?? {};
    if (issue) {
      // A link or a challenge works once. The session goes on like a stored one.
      this.login = undefined;
      const issued = await issue(withLabel(this.device));
      return this.#issued(this.#isSubject(issued) ? issued : await this.#checked(issued));
    }
    // Without a device, the session only serves to find the user.
    if (typeof token === "function") return this.device.device ? this.#fromApplication(why) : token(why);
    if (token && !this.token) return token;
    if (why === "ends" && this.token) return this.#issued(await this.#renew());
    if (!password)
      throw new Refusal({
        code: "unauthenticated",
        reasonCode: "session_ended",
        message: "the session has ended; sign in again",
      });
    return this.#issued(await signIn(this.nodes, { user, password, ...this.device }, register, this.isTyped));
  }

  /** Returns a token of the user from the application's function. @param {"start" | "ends" | "refused"} why @returns {Promise<string>} */
  async #fromApplication(why) {
    const token = await this.login.token(why);
    try {
      return await this.#checked(token);
    } catch (error) {
      if (this.refusal || !(error instanceof Refusal)) throw error;
      if (error.code === "unauthenticated" && why !== "refused") return this.#fromApplication("refused");
      // The refusal can concern another user, such as a deleted one. It must not end this session, or erase its data.
      throw new Refusal({ ...error.fault, retry: true });
    }
  }

  /** Returns a token if it belongs to the user. Otherwise ends the session, and rejects. @param {string} token */
  async #checked(token) {
    const claims = lastingClaimsOf(token);
    if (!claims || claims !== this.#namedClaims) this.checkUser(await this.#askUser(token), token);
    if (this.refusal) throw this.refusal;
    this.#namedClaims = claims;
    return token;
  }

  /** Drops a stored token, unless a node names the user for it. @param {string} token */
  async #checkStored(token) {
    const user = await this.#askUser(token).catch((error) => {
      if (error.retry) throw error;
    });
    // Another tab may have stored a newer token meanwhile.
    if (token !== this.token) return;
    this.#unnamed = undefined;
    if (user !== this.user) this.token = undefined;
  }

  /** @param {string} token */
  async #askUser(token) {
    return (await this.nodes.call("GET /v1/profile", {}, token)).user;
  }

  async #renew() {
    const { token } = this;
    try {
      return (await this.nodes.call("POST /v1/token", {}, token)).token;
    } catch (error) {
      // The token is of another issuer, or its login is too old.
      if (/^(forbidden|unauthenticated)$/.test(/** @type {Refusal} */ (error).code)) this.#final = token;
      throw error;
    }
  }

  /** Takes a token that the cluster has just issued. @param {string} token */
  #issued(token) {
    this.token = token;
    this.clockAhead = Date.now() - this.claims.iat * 1_000 || 0;
    return token;
  }

  /** Makes a call with the token. @template {keyof Calls} C @param {C} call @param {Calls[C]["given"]} given @param {AbortSignal} [cancel] */
  async call(call, given, cancel) {
    const send = (/** @type {string} */ token) => this.nodes.call(call, given, token, { cancel });
    if (this.freshToken) return send(this.freshToken);
    return NOT_WITH_NEW_TOKEN.test(call) ? send(await this.get("start")) : this.withToken(send);
  }

  /**
   * Runs an action with the token. If that is refused, runs it once more with a new one from the application's function.
   * A password is not used for this, because its login would bring back a device that was just removed.
   *
   * @template T
   * @param {(token: string) => Promise<T>} act
   */
  async withToken(act) {
    const token = await this.get("start");
    try {
      return await act(token);
    } catch (error) {
      if (Object(error).code !== "unauthenticated" || typeof this.login?.token !== "function") throw error;
      // Another call may have replaced the token meanwhile.
      const next = await this.get(token === this.token ? "refused" : "start");
      if (next === token) throw error;
      return act(next);
    }
  }
}

/** Returns a clock in milliseconds. It counts the time in which the computer slept, and never goes back. */
function clock() {
  let last = 0,
    offset = 0;
  return () => {
    offset = Math.max(offset, last - Date.now());
    return (last = Date.now() + offset);
  };
}

/** Connection of one device, which lasts over lost sockets. */
export class Wire {
  #session;
  #options;
  #listener;
  #now = clock();
  #isRunning = false;
  /** Whether a node has seen a token. The stored one of an earlier session is not refused yet. */
  #isTried = false;
  /** @type {any} Open socket, or the attempt to open one. */
  #socket;
  /** Name of the node that has greeted last. */
  #node = "";
  #watchdog = new Watchdog();
  /** Cancels the attempt to replace a silent socket. @type {(() => void) | undefined} */
  #cancelStandby;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  /** Results of messages by `cid`, and of requests by their ticket. */
  #answers = new Answers();
  /** Time by which the clock of this device was ahead of the last node's, in milliseconds. */
  clockAhead = 0;
  /** Returns the last node's time. No change of the device's date moves it. @type {(() => number) | undefined} */
  nodeClock;

  /**
   * @param {Session} session
   * @param {{ resume?: Position } & Pick<ChatOptions, "WebSocket" | "trace">} options
   * @param {(effect: Effect) => void} listener Gets the effects that concern the application.
   */
  constructor(session, options, listener) {
    this.#session = session;
    this.#options = options;
    this.#listener = listener;
    // The first node names others, so waits grow only after some failures.
    this.rules = new Rules({ device: session.device.device, renewable: session.isRenewable, nodes: 3 }, options.resume);
    this.run((rules) => rules.start());
  }

  /**
   * Gives an input to the rules, and carries out all effects.
   *
   * @template T
   * @param {(rules: Rules) => T} input
   */
  run(input) {
    this.rules.now = this.#now();
    this.rules.chance = Math.random();
    const output = input(this.rules);
    if (!this.#isRunning) {
      this.#isRunning = true;
      for (let effect; (effect = this.rules.effects.shift());) this.#perform(effect);
      this.#isRunning = false;
      clearTimeout(this.#timer);
      // Set again after each frame: browsers delay the timers of hidden tabs, but less if no other timer has set them.
      if (this.delay > -Infinity) {
        this.#timer = setTimeout(() => this.run((rules) => this.#due(rules)), timerDelay(-this.delay));
      }
    }
    return output;
  }

  /** Delay of the timer, in milliseconds. */
  get delay() {
    return this.#now() - Math.min(this.rules.wake(), this.#watchdog.wake);
  }

  /** Begins a running attempt to connect again, with the present addresses. */
  redial() {
    this.#socket?.repeat?.();
  }

  /** Sends a message, and repeats it until a node answers. @param {SendRequest} request */
  send(request) {
    const answer = this.#answers.wait(request.cid);
    this.run((rules) => rules.send(request));
    return answer;
  }

  /**
   * @param {string} op
   * @param {unknown} d
   * @param {boolean} [isRepeatable] Whether to repeat the request for a minute, until a node answers.
   */
  request(op, d, isRepeatable) {
    return this.run((rules) => this.#answers.wait(rules.ask(op, d, isRepeatable)));
  }

  /** @param {Effect} effect */
  #perform(effect) {
    if (effect.do === "dial") this.#dial(effect.renew);
    else if (effect.do === "write") {
      const { frame } = effect;
      if (this.rules.isWaiting || frame.op === "ping") this.#watchdog.asked(this.rules.now);
      this.#options.trace?.("out", frame.op === "auth" ? { ...frame, d: "…" } : frame);
      // A closing socket would log an error. Its event `close` follows, and the rules then repeat the frame.
      if (this.#socket.readyState !== CLOSING) this.#socket.send(JSON.stringify(frame));
    } else if (effect.do === "reply") this.#answers.settle(effect.ticket, effect);
    else if (effect.do === "answer") this.#answers.settle(effect.cid, effect);
    else if (effect.do === "hangUp") {
      const socket = this.#socket;
      this.#release(true);
      socket?.close?.();
    } else if (effect.do === "prefer") this.#session.nodes.prefer(effect.url);
    else if (effect.do === "learn") {
      this.#session.nodes.learn(effect.urls);
      this.#session.nodes.focus(this.#node);
    } else {
      if (effect.do === "tell" && effect.frame.ev === "nodes") {
        this.#session.nodes.replace(effect.frame.d.urls);
        this.#session.nodes.focus(this.#node);
      }
      this.#listener(effect);
    }
  }

  /** @param {Rules} rules */
  #due(rules) {
    rules.due();
    // The rules may have ended the connection.
    const step = rules.isLive && this.#watchdog.due(rules.now);
    if (step === "probe") rules.tell("ping", {});
    const urls = step === "standby" ? this.#session.nodes.forStandby() : [];
    // After a failure, the timeout of the heartbeat ends the connection.
    if (urls.length) this.#cancelStandby = this.#race(urls, (winner) => winner && this.#switch(winner), true);
  }

  /** @param {readonly string[]} urls @param {(winner?: Winner<WebSocket>) => void} done @param {boolean} [goesOn] */
  #race(urls, done, goesOn) {
    return race(urls, (url, end) => openSocket(this.#options, url, end), done, goesOn);
  }

  /** @param {Winner<WebSocket>} winner */
  #switch(winner) {
    winner.silent.push(this.#session.nodes.urls[0]);
    this.run((rules) => rules.switch());
    this.#adopt(winner);
  }

  /** Forgets the socket or the attempt, and selects the next address. @param {boolean} wasOpen */
  #release(wasOpen) {
    this.#socket = undefined;
    this.#watchdog.closed();
    this.#cancelStandby?.();
    this.#session.nodes.next(wasOpen);
  }

  /** @param {boolean} renew */
  async #dial(renew) {
    const attempt = (this.#socket = { close() {}, repeat() {} });
    /** @param {Fault} [fault] */
    const fail = (fault) => {
      if (this.#socket !== attempt) return;
      this.#release(false);
      this.run((rules) => rules.dialFailed(fault));
    };
    try {
      const token = await this.#session.get(renew && this.#isTried ? "refused" : "start");
      if (this.#socket !== attempt) return;
      if (!this.#options.WebSocket && !globalThis.WebSocket) return fail(NO_WEBSOCKET);
      attempt.repeat = () => {
        attempt.close();
        attempt.close = this.#race(this.#session.nodes.urls, (winner) => {
          if (!winner) return fail();
          this.#isTried = true;
          this.#adopt(winner);
          this.run((rules) => rules.dialed(token));
        });
      };
      attempt.repeat();
    } catch (error) {
      // Without a fault, the function of the application has failed. It is called again later.
      const { fault, message } = /** @type {Refusal} */ (error);
      fail(/** @type {Fault} */ (fault ?? { code: "unavailable", message, retry: true }));
    }
  }

  /** Uses an open socket. @param {Winner<WebSocket>} winner */
  #adopt({ url, value: socket, silent }) {
    const { trace } = this.#options;
    this.#socket = socket;
    this.#session.nodes.reached(url, silent);
    socket.onmessage = ({ data }) => {
      const frame = JSON.parse(data);
      trace?.("in", frame);
      if (this.#socket !== socket) return;
      // The reply to `auth` shows if the cluster has given known claims to another account.
      if (frame.ok?.heartbeat_ms && frame.ok.user && this.#session.login?.token) this.#session.checkUser(frame.ok.user);
      if (this.#session.refusal) return;
      if (frame.ev === "hello") {
        this.clockAhead = Date.now() - frame.d.server_time_ms || 0;
        const offset = frame.d.server_time_ms - performance.now();
        this.nodeClock = Number.isFinite(offset) ? () => offset + performance.now() : undefined;
        this.#node = frame.d.node;
      }
      this.#cancelStandby?.();
      this.run((rules) => {
        rules.arrived(frame);
        this.#watchdog.heard(rules.isWaiting, rules.now);
      });
    };
    socket.onclose = ({ code, reason }) => {
      trace?.("closed", { code, reason });
      if (this.#socket !== socket) return;
      this.#release(true);
      this.run((rules) => rules.closed(code, reason));
    };
  }
}

/**
 * @param {ConnectionOptions} options
 * @returns {Connection}
 */
export function openConnection(options) {
  const session = new Session(new Nodes(options.url), options.login, { device: options.device, label: options.device });
  /** @type {Entry[]} */
  const entries = [];
  let wake = () => {};
  /** @type {{ error?: Refusal } | undefined} */
  let end;
  const wire = new Wire(session, options, (effect) => {
    if (effect.do === "tell") entries.push(/** @type {Entry} */ (effect.frame));
    if (effect.do === "disconnected" && effect.retryIn === undefined) {
      const { why } = effect;
      end = { error: session.refusal };
      if (why.is === "refused") end.error = new Refusal(why.fault);
      if (why.is === "closed") end.error = new Refusal({ code: "unavailable", message: `${why.code} ${why.reason}` });
    }
    wake();
  });
  session.onOtherUser = () => wire.run((rules) => rules.shut());
  if (options.attended === false) wire.run((rules) => rules.attend(false));
  return {
    send: (to, draft) => wire.send(sendRequestOf(to, draft, draft.cid)),
    ack(n) {
      wire.run((rules) => rules.ack(n));
      return /** @type {Position} */ (wire.rules.position);
    },
    ask: (op, d) => wire.request(op, d),
    call: (call, given) => session.call(call, given),
    async close() {
      wire.run((rules) => rules.shut());
    },
    async *[Symbol.asyncIterator]() {
      for (;;) {
        const entry = entries.shift();
        if (entry) yield entry;
        else if (end?.error) throw end.error;
        else if (end) return;
        else
          await new Promise((resolve) => {
            wake = () => resolve(undefined);
          });
      }
    },
  };
}
