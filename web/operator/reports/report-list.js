// Report list: the open reports of users, the oldest first.

import { reason, request } from "../admin-api.js";
import { byId, el } from "../element.js";
import { dateAndTime, plural } from "../format.js";
import { openReport, titleOf } from "./report-dialog.js";

/** @import { ReportPage, ReportSummary } from "./answers.js" */

/** Number of reports of one user that are shown unfolded. A flood must not hide the reports of others. */
const UNFOLDED_MAX = 3;

export async function loadReports() {
  const reports = await allReports().catch(reason);
  byId("reports-error").textContent = typeof reports === "string" ? reports : "";
  if (typeof reports === "string") return;
  /** @type {Map<string, ReportSummary[]>} */
  const byReporter = new Map();
  for (const report of reports) byReporter.set(report.reporter, [...(byReporter.get(report.reporter) ?? []), report]);
  byId("report-list").replaceChildren(...[...byReporter].flatMap(([reporter, sent]) => rowsOf(reporter, sent)));
  byId("reports-status").textContent = reports.length ? plural(reports.length, "open report") : "No open reports.";
}

async function allReports() {
  const reports = [];
  for (let query = ""; ;) {
    /** @type {ReportPage} */
    const { items, next } = await request("GET", `/admin/reports${query}`);
    reports.push(...items);
    if (!next) return reports.sort((a, b) => a.created_at - b.created_at);
    query = `?${new URLSearchParams({ after: next })}`;
  }
}

/** @param {string} reporter @param {ReportSummary[]} sent */
function rowsOf(reporter, sent) {
  const rows = sent.map(reportRow);
  const folded = rows.splice(UNFOLDED_MAX);
  const summary = el("summary", { text: `${plural(folded.length, "more report")} from @${reporter}` });
  return folded.length ? [...rows, el("li", {}, el("details", {}, summary, el("ul", {}, ...folded)))] : rows;
}

/** @param {ReportSummary} report */
function reportRow(report) {
  const { created_at, message_count, file_count } = report;
  const facts = [report.reason, plural(message_count, "message"), plural(file_count, "file"), dateAndTime(created_at)];
  const names = el(
    "span",
    { class: "names" },
    el("bdi", { text: titleOf(report) }),
    el("small", { text: facts.join(" · ") }),
  );
  const closed = () => {
    byId("reports-title").focus();
    loadReports();
  };
  return el("li", {}, el("button", { type: "button", class: "row", onclick: () => openReport(report, closed) }, names));
}
