// Audit log: the events that this node has recorded, page by page.

import { request } from "../admin-api.js";
import { el } from "../element.js";
import { clock, plural } from "../format.js";
import { button, buttonRow, Dialog } from "./dialog.js";

/** @import { AuditEvent, AuditPage } from "./answers.js" */

/** Events of reading. This page causes so many of them that they would hide the changes. */
const READS = /^(list|show)_/;
/** Maximum number of requests for one shown page. */
const REQUESTS_MAX = 10;

/** @param {string} [user] Account whose events are shown. Default: all. */
export function openAuditLog(user) {
  const dialog = new Dialog();
  const title = user ? `Audit log of @${user}` : "Audit log";
  const load = async (/** @type {number | undefined} */ before) => {
    const page = await readPage(user, before);
    const older = page.next === undefined ? "" : button("Older events", () => dialog.run(() => load(page.next)));
    dialog.show(title, ...eventList(page), buttonRow(older, button("Done", dialog.close)));
  };
  dialog.show(title);
  dialog.run(() => load(undefined));
}

/** Returns the next page that has events to show. @param {string | undefined} user @param {number | undefined} before */
async function readPage(user, before) {
  const parameters = new URLSearchParams(user ? { user } : {});
  for (let requests = 1; ; requests++) {
    if (before !== undefined) parameters.set("before", `${before}`);
    /** @type {AuditPage} */
    const page = await request("GET", `/admin/audit?${parameters}`);
    const events = page.events.filter(({ event, result }) => !READS.test(event) || result !== "ok");
    if (events.length || page.next === undefined || requests === REQUESTS_MAX) return { ...page, events };
    before = page.next;
  }
}

/** @param {AuditPage} page */
function eventList({ enabled, events }) {
  if (!enabled)
    return [el("p", { text: "This node keeps no audit log. Set admin.audit_log in cluster.toml, and restart it." })];
  return [
    el("p", {
      class: "quiet",
      text: "From the file of this node, the newest first. The file also records what operators have viewed.",
    }),
    events.length ? el("ol", { class: "rows" }, ...events.map(eventRow)) : el("p", { text: "No events on this page." }),
  ];
}

/** @param {AuditEvent} line */
function eventRow({
  time,
  event,
  user,
  by,
  client,
  device,
  invitation,
  report,
  group,
  file,
  reason,
  result = "ok",
  lines,
}) {
  const subject = user ? `@${user}` : lines ? plural(lines, "line") : "";
  const details = [
    clock(Date.parse(time)),
    by && `by ${by}`,
    client,
    device,
    invitation && `invitation ${invitation}`,
    report && `report ${report}`,
    group && `group ${group}`,
    file,
    reason,
  ]
    .filter(Boolean)
    .join(" · ");
  return el(
    "li",
    { class: "row" },
    el(
      "span",
      { class: "names" },
      el("bdi", { text: `${event.replaceAll("_", " ")} ${subject}` }),
      el("small", { text: details }),
    ),
    result === "ok" ? "" : el("span", { class: "quiet refused", text: result.replaceAll("_", " ") }),
  );
}
