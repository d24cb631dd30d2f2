// Operator's page: reads the state of the cluster every second while the page is visible, and shows it.

import { Chart } from "./chart.js";
import { byId, setText } from "./element.js";
import { addEvents, changes } from "./events.js";
import { Figures } from "./figures.js";
import { latency, number } from "./format.js";
import { Health, level, title } from "./health.js";
import { showLoad, showRefusals } from "./load.js";
import { showNodes } from "./nodes.js";
import { query, showPlace } from "./search.js";
import { Shards } from "./shards.js";

/** @import { Cluster } from "./cluster.js" */

/** Time between two requests, in milliseconds. */
const EVERY = 1_000;
/** Timeout of a request, in milliseconds. */
const WITHIN = 5_000;
/** Key of the admin token in the storage of this tab. */
const TOKEN = "admin-token";

const rate = (/** @type {number | undefined} */ value) => (value === undefined ? "–" : `${number(value)}/s`);
const charts = [
  new Chart("Messages", rate, 5, [
    { name: "accepted", color: "blue", of: ({ accepted }) => accepted },
    { name: "delivered", color: "green", of: ({ delivered }) => delivered },
    { name: "refused", color: "red", of: ({ refused }) => refused },
  ]),
  new Chart("Time to the check mark", latency, 0.01, [
    { name: "half within", color: "blue", of: ({ p50 }) => p50 },
    { name: "99 % within", color: "amber", of: ({ p99 }) => p99 },
  ]),
  new Chart("Sockets", (value) => (value === undefined ? "–" : number(value)), 5, [
    { name: "open", color: "blue", of: ({ sockets }) => sockets },
  ]),
];
const figures = new Figures();
const health = new Health(byId("health"));
const shards = new Shards(byId("shards"));
const tokenForm = /** @type {HTMLFormElement} */ (byId("token-form"));
const tokenField = /** @type {HTMLInputElement} */ (byId("token"));
const nameField = /** @type {HTMLInputElement} */ (byId("name"));

/** Last answer. @type {Cluster | undefined} */
let cluster;
/** Time of the last answer, in milliseconds. */
let answered = Date.now();
/** @type {ReturnType<typeof setTimeout> | undefined} */
let next;

/** Refusal of a request. */
class HttpError extends Error {
  /**
   * @param {number} status
   * @param {string} detail
   */
  constructor(status, detail) {
    super(detail);
    this.status = status;
  }
}

/**
 * Requests a resource of the admin API.
 *
 * @param {string} path
 */
async function get(path) {
  const token = sessionStorage.getItem(TOKEN);
  /** @type {HeadersInit} */
  const headers = token ? { authorization: `Bearer ${token}` } : {};
  const answer = await fetch(path, { headers, cache: "no-store", signal: AbortSignal.timeout(WITHIN) });
  const body = await answer.json();
  if (!answer.ok) throw new HttpError(answer.status, body.detail ?? `HTTP status ${answer.status}`);
  return body;
}

/** @param {unknown} error */
const reason = (error) => (error instanceof HttpError ? error.message : "This node does not answer.");

/** @param {Cluster} latest */
function show(latest) {
  const now = Date.now();
  if (cluster) addEvents(byId("events"), changes(cluster, latest), now);
  else addEvents(byId("events"), ["This page was opened."], now);
  [cluster, answered] = [latest, now];
  byId("content").classList.remove("stale");
  figures.take(latest, now);
  document.title = title(latest);
  setText(byId("cluster"), latest.cluster);
  health.show(latest, now);
  showNodes(byId("nodes"), latest, figures.accepted, now);
  for (const chart of charts) chart.show(figures.points, now);
  shards.show(latest);
  showLoad(byId("load"), latest, figures.points.at(-1)?.opened);
  showRefusals(byId("refusals"), latest);
  setText(byId("level"), level(latest));
}

async function refresh() {
  clearTimeout(next);
  try {
    show(await get("/admin/cluster"));
    setView("content");
  } catch (error) {
    if (error instanceof HttpError && error.status === 401) return askForToken();
    health.lost(reason(error), cluster, answered);
    byId("content").classList.add("stale");
    setView("content");
    document.title = "⚠ no answer";
  }
  clearTimeout(next);
  if (!document.hidden) next = setTimeout(refresh, EVERY);
}

/** @param {"content" | "token"} view */
function setView(view) {
  byId("content").hidden = view !== "content";
  byId("search").hidden = view !== "content";
  if (view !== "content") byId("found").hidden = true;
  tokenForm.hidden = view !== "token";
}

function askForToken() {
  const wasWrong = sessionStorage.getItem(TOKEN) !== null;
  sessionStorage.removeItem(TOKEN);
  byId("token-error").textContent = wasWrong ? "The node refused this token." : "";
  setView("token");
  tokenField.focus();
}

tokenForm.addEventListener("submit", (event) => {
  event.preventDefault();
  sessionStorage.setItem(TOKEN, tokenField.value.trim());
  tokenField.value = "";
  refresh();
});

byId("search").addEventListener("submit", async (event) => {
  event.preventDefault();
  const name = nameField.value;
  if (!name.trim() || !cluster) return;
  const answer = await get(`/admin/where?${query(name).parameter}`).catch(reason);
  showPlace(byId("found"), cluster, name, answer);
});

document.addEventListener("visibilitychange", () => {
  if (document.hidden) clearTimeout(next);
  else refresh();
});
byId("charts").append(...charts.map(({ element }) => element));
refresh();
