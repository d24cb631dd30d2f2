// Operator's page: shows the cluster, its people, their reports or the form for the token. Reads the state of the cluster
// every second while it is visible. The rest is read only on demand, because the audit log records each request.

import { showActors } from "./actor-tree.js";
import { adminToken, HttpError, reason, request } from "./admin-api.js";
import { Chart } from "./chart.js";
import { byId, setText } from "./element.js";
import { addEvents, changes } from "./events.js";
import { Figures } from "./rates.js";
import { latency, number } from "./format.js";
import { Health, level, title } from "./health.js";
import { showLoad, showRefusals } from "./load-panel.js";
import { showNodes } from "./nodes.js";
import { AccountList } from "./people/account-list.js";
import { openAuditLog } from "./people/audit-log.js";
import { loadInvitations, openInvitationForm } from "./people/invitations.js";
import { loadReports } from "./reports/report-list.js";
import { query, showPlace } from "./search.js";
import { Shards } from "./shards.js";

/** @import { Cluster } from "./cluster.js" */

/** Time between two requests, in milliseconds. */
const EVERY = 1_000;
/** Timeout of a request, in milliseconds. */
const WITHIN = 5_000;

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
const accounts = new AccountList();
const tokenForm = /** @type {HTMLFormElement} */ (byId("token-form"));
const tokenField = /** @type {HTMLInputElement} */ (byId("token"));
const nameField = /** @type {HTMLInputElement} */ (byId("name"));

/** Last answer. @type {Cluster | undefined} */
let cluster;
/** Time of the last answer, in milliseconds. */
let answered = Date.now();
/** @type {ReturnType<typeof setTimeout> | undefined} */
let next;

const get = (/** @type {string} */ path) => request("GET", path, { signal: AbortSignal.timeout(WITHIN) });
const PARTS = /** @type {const} */ (["cluster", "people", "reports"]);
const wantedPart = () => PARTS.find((part) => location.hash === `#${part}`) ?? "cluster";
const wantsCluster = () => wantedPart() === "cluster";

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
    const [latest, trees] = await Promise.all([get("/admin/cluster"), get("/admin/actors")]);
    if (!wantsCluster()) return;
    show(latest);
    showActors(byId("actors"), trees.nodes);
    setView("content");
  } catch (error) {
    if (!wantsCluster() || (error instanceof HttpError && error.status === 401)) return;
    health.lost(reason(error), cluster, answered);
    byId("content").classList.add("stale");
    setView("content");
    document.title = "⚠ no answer";
  }
  clearTimeout(next);
  if (!document.hidden) next = setTimeout(refresh, EVERY);
}

/** Shows the part of the page that the address names. */
function route() {
  takeTokenOfLink();
  clearTimeout(next);
  closeDialogs();
  for (const part of PARTS) byId(`to-${part}`).ariaCurrent = part === wantedPart() ? "page" : null;
  const showPart = { cluster: refresh, people: showPeople, reports: showReports }[wantedPart()];
  showPart();
}

/** Moves the admin token from the address into the tab's storage. `rookery dev` prints such a link. */
function takeTokenOfLink() {
  const token = /^#people\/(.+)/.exec(location.hash)?.[1];
  if (!token) return;
  adminToken.remember(token);
  history.replaceState(null, "", "#people");
}

function showReports() {
  document.title = "Reports";
  if (adminToken.value === null) return askForToken();
  setView("reports");
  loadReports();
  showClusterName();
}

function showPeople() {
  document.title = "People";
  if (adminToken.value === null) return askForToken();
  setView("people");
  accounts.load();
  loadInvitations();
  showClusterName();
}

function showClusterName() {
  get("/admin/cluster").then(
    (latest) => setText(byId("cluster"), latest.cluster),
    (error) => console.warn("cannot read the name of the cluster:", error),
  );
}

function closeDialogs() {
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
}

/** @param {"content" | "people" | "reports" | "token"} view */
function setView(view) {
  byId("people").hidden = view !== "people";
  byId("reports").hidden = view !== "reports";
  byId("content").hidden = view !== "content";
  byId("search").hidden = view !== "content";
  if (view !== "content") byId("found").hidden = true;
  tokenForm.hidden = view !== "token";
}

function askForToken() {
  const wasWrong = adminToken.value !== null;
  adminToken.forget();
  closeDialogs();
  byId("token-error").textContent = wasWrong ? "The node refused this token." : "";
  setView("token");
  tokenField.focus();
}

tokenForm.addEventListener("submit", (event) => {
  event.preventDefault();
  adminToken.remember(tokenField.value.trim());
  tokenField.value = "";
  route();
});
adminToken.addEventListener("refused", askForToken);
byId("forget-token").addEventListener("click", () => {
  adminToken.forget();
  // The reload also removes the loaded names.
  location.reload();
});
byId("audit-log").addEventListener("click", () => openAuditLog());
byId("invite").addEventListener("click", openInvitationForm);

byId("search").addEventListener("submit", async (event) => {
  event.preventDefault();
  const name = nameField.value;
  if (!name.trim() || !cluster) return;
  const answer = await get(`/admin/where?${query(name).parameter}`).catch(reason);
  showPlace(byId("found"), cluster, name, answer);
});

document.addEventListener("visibilitychange", () => {
  if (document.hidden) clearTimeout(next);
  else if (wantsCluster()) refresh();
});
addEventListener("hashchange", route);
byId("charts").append(...charts.map(({ element }) => element));
route();
