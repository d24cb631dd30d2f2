// Ageing node: an ordinary node whose clocks follow the clock of the devices, so that its data expires.
//
// A node deletes nothing because of its wall clock alone. A preloaded library therefore advances its monotonic clock, too.

import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json, text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { start } from "../../client/tests/cluster.js";
import { DEADLINE, eventually } from "../support/eventually.js";
import { backdate } from "../support/tokens.js";
import { Clock } from "../walk/clock.js";
import { PASSWORD } from "../walk/device.js";
import { NodeClock, leadOf } from "../walk/node-clock.js";
import { countRefusal } from "../walk/refusals.js";

export const HOUR = 3_600_000;
export const DAY = 24 * HOUR;
/** Age at which a message that no device has fetched is surely gone. The node checks its 30 days in steps of six hours. */
export const EXPIRED_AFTER = 30.6 * DAY;
/** Age up to which the node surely keeps a message. */
export const KEPT_FOR = 29.9 * DAY;
/** Time after which the node has searched for expired data again. */
const SEARCH_EVERY = 11_000;
/** Time after which it has looked for backups to renew. */
const RENEWAL_PASS_EVERY = 601_000;
/** Time after which the node renews the files of a backup, which last 60 days. No jump may pass their end. */
const RENEWED_AFTER = 20 * DAY;
const [FIRST_JUMP_MAX, JUMP_MAX] = [35 * DAY, 58 * DAY];

/** All retention times are those of the product. */
const SETTINGS = '[storage]\ndurability = "memory"\n\n[process]\ndrain_notice_s = 0\n';

export class AgeingNode {
  /** Clock of all devices. The node skips the seconds of a visit, because each jump wakes all its periodic work. */
  clock;
  /** Number of canaries that have expired. */
  expiries = 0;
  /** Messages to a user without a device, oldest first: `mid` and `at`. */
  #canaries = [];
  #tokens = {};
  #folder;
  #firstLead;
  #nodeClock;
  #cluster;
  #excuses;

  /** `excuses` counts the refusals of the requests that this class retries. `seed` chooses the date. */
  constructor(excuses, seed) {
    this.#firstLead = leadOf(seed);
    this.clock = new Clock(this.#firstLead, (ahead, ms) => ms >= SEARCH_EVERY && this.#nodeClock.setLead(ahead));
    this.#excuses = excuses;
  }

  /** With `hasShortTokens`, a token lasts the usual 30 days. Each sign-in after that costs a password hash. */
  async start({ hasShortTokens }) {
    this.#folder = await mkdtemp(join(tmpdir(), "rookery-absences-"));
    this.#nodeClock = await NodeClock.create(this.#folder, this.#firstLead);
    const { env } = this.#nodeClock;
    const auth = `open_registration = true\n${hasShortTokens ? "" : "token_days = 3650"}`;
    this.#cluster = await start(1, SETTINGS, { url: "", pages: this.#folder, shards: 1, auth, env });
    [this.url] = this.#cluster.urls;
    // The keeper sends the canaries.
    for (const user of ["keeper", "canary"])
      this.#tokens[user] = (await this.#send("POST", "/v1/register", { user, password: PASSWORD })).token;
  }

  renew() {
    return this.#cluster.command("renew", "--yes");
  }

  /** Deletes an account for good, which needs a fresh sign-in. */
  async deleteAccount(user) {
    const { token } = await this.#send("POST", "/v1/login", { user, password: PASSWORD });
    const answer = await this.#send("DELETE", `/v1/account?confirm=${user}`, undefined, token);
    if (!answer.erased) throw new Error(`the account of ${user} is not deleted: ${JSON.stringify(answer)}`);
  }

  /** Makes a request as a user without a device. Returns the answer with its `status`. */
  async #call(user, method, path, body = undefined) {
    const days = Math.floor((this.clock.now() - Date.now() - this.#firstLead - HOUR) / DAY);
    return this.#send(method, path, body, await backdate(this.#cluster, this.#tokens[user], -days));
  }

  /** Returns the entries of a user's device chain. */
  async chainOf(user) {
    return (await this.#call("keeper", "GET", `/v1/users/${user}/devices`)).entries;
  }

  /** A jump ends idle connections, so each request has its own. */
  async #send(method, path, body, token) {
    const headers = { "content-type": "application/json", ...(token && { authorization: `Bearer ${token}` }) };
    const asked = request(this.url + path, { method, headers, agent: false }).end(JSON.stringify(body));
    const [response] = await once(asked, "response");
    const answer = await json(response);
    countRefusal(this.#excuses, answer);
    return { ...answer, status: response.statusCode };
  }

  /** Lets a long time pass. The node must renew this number of `backups`, and delete the newest canary that is due. */
  async age(ms, backups) {
    let renewals = backups && ms > RENEWED_AFTER && (await this.#renewals());
    for (let rest = Math.round(ms), most = FIRST_JUMP_MAX; rest; most = JUMP_MAX) {
      const span = Math.min(rest, most);
      rest -= span;
      await this.clock.pass(span);
      if (backups && span > RENEWED_AFTER) renewals = await this.#awaitRenewals(renewals + backups);
      await this.#awaitExpiry();
    }
  }

  /** The metrics are expensive, so the pauses double. */
  async #awaitRenewals(count) {
    for (let pause = 100; pause < DEADLINE; pause *= 2) {
      await sleep(pause);
      const renewals = await this.#renewals();
      if (renewals >= count) return renewals;
      // A jump makes a running pass of the node fail.
      if (pause >= 800) await this.clock.pass(RENEWAL_PASS_EVERY);
    }
    throw new Error("the node has not renewed all backups");
  }

  async #renewals() {
    const admin = `http://127.0.0.1:${Number(new URL(this.url).port) + 100}/metrics`;
    const [response] = await once(request(admin, { agent: false }).end(), "response");
    const counts = (await text(response)).matchAll(/^rookery_user_backup_renewals_total.* (\d+)$/gm);
    return [...counts].reduce((sum, [, count]) => sum + Number(count), 0);
  }

  async #awaitExpiry() {
    const { clock } = this;
    const due = this.#canaries.findLastIndex(({ at }) => at + EXPIRED_AFTER <= clock.now());
    const old = this.#canaries.splice(0, due + 1).at(-1);
    // A stored message shows that the node works again.
    const message = { to: "u:canary", body: "tweet", cid: `at-${clock.now()}` };
    const mid = await eventually(async () => (await this.#call("keeper", "POST", "/v1/messages", message)).mid);
    this.#canaries.push({ mid, at: clock.now() });
    if (!old) return;
    await eventually(async () => !(await this.#has(old.mid)) || clock.pass(SEARCH_EVERY));
    if (!this.expiries++) await eventually(() => this.#has(mid));
  }

  async #has(mid) {
    return (await this.#call("canary", "GET", `/v1/messages/${mid}`)).status !== 404;
  }

  async stop() {
    this.clock.stop();
    await this.#cluster?.stop();
    await rm(this.#folder, { recursive: true });
  }
}
