// Report dialog: the revealed messages of one report, and the ways to act on it.

import { pathOf, request } from "../admin-api.js";
import { el } from "../element.js";
import { dateAndTime, size } from "../format.js";
import { AccountDialog } from "../people/account-dialog.js";
import { button, buttonRow, Dialog } from "../people/dialog.js";

/** @import { ReportDetails, ReportedMessage, ReportSummary } from "./answers.js" */

/** @param {ReportSummary} report */
export const titleOf = ({ reporter, conv }) =>
  `@${reporter} reports ${conv.startsWith("g:") ? "a group" : `@${conv.slice(2)}`}`;

/** @param {ReportSummary} summary @param {() => void} closed Called after the report was closed. */
export function openReport(summary, closed) {
  const dialog = new Dialog();
  const path = pathOf("reports", summary.id);
  dialog.show(titleOf(summary));
  dialog.run(async () => {
    const content = await contentOf(await request("GET", path));
    const show = () => dialog.show(titleOf(summary), ...content, buttonRow(button("Close the report", askToClose)));
    const askToClose = () =>
      dialog.confirm({
        title: "Close this report?",
        texts: ["Its comment and its copies of the messages are deleted. You cannot undo this. Nobody is told."],
        label: "Close and delete",
        action: async () => {
          await request("DELETE", path);
          dialog.close();
          closed();
        },
        cancel: show,
      });
    show();
  });
}

/** @param {ReportDetails} report */
async function contentOf({ id, reporter, conv, reason, created_at, file_count, comment, unverified_messages }) {
  const isGroup = conv.startsWith("g:");
  const users = new Set([...(isGroup ? unverified_messages.map(({ from }) => from) : [conv.slice(2)]), reporter]);
  return [
    el("p", { class: "quiet", text: `${reason} · ${dateAndTime(created_at)} · ${id}` }),
    isGroup ? await groupLine(conv.slice(2)) : "",
    el("p", {
      class: "unverified",
      text: "All below is the reporter’s word. The server cannot verify authors, texts or files.",
    }),
    comment ? quotation(`Comment of @${reporter}`, comment) : "",
    ...unverified_messages.map(messageCard),
    file_count ? command("To look at the files:", `rookery reports show ${id} --save-files reported`) : "",
    el("h3", { text: "Accounts" }),
    buttonRow(...[...users].map((user) => button(`@${user}`, () => new AccountDialog(user, () => {})))),
  ];
}

/** @param {string} group */
async function groupLine(group) {
  // The report stays readable while its group does not answer.
  const { title } = await request("GET", `/admin/groups/g:${group}`).catch(() => ({ title: group }));
  return command(el("span", {}, "Group ", el("bdi", { text: title }), ":"), `rookery groups show ${group}`);
}

/** @param {ReportedMessage} message */
function messageCard({ from, at, text, file }) {
  const card = quotation(`Message of @${from}${at ? ` · ${dateAndTime(at)}` : ""}`, text);
  if (!file) return card;
  const { id, name = "", size: bytes } = /** @type {{ id: string, name?: string, size: number }} */ (file);
  const label = el("span", {}, "File ", el("q", {}, el("bdi", { text: name })), `, ${size(bytes)}. To remove it:`);
  card.append(command(label, `rookery files block ${id}`));
  return card;
}

/** @param {string} source @param {string} text */
const quotation = (source, text) =>
  el("div", { class: "quotation" }, el("p", { class: "quiet", text: source }), el("blockquote", { dir: "auto", text }));

/** @param {Node | string} label @param {string} text */
const command = (label, text) => el("p", { class: "command" }, label, el("code", { text }));
