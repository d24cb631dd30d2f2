// Worker actions: the service worker carries out *Mark as read* and *Decline*, without opening a window.

import { openConnection } from "../../client/internal.js";
import { urlsOf } from "./answering-node.js";
import { withDeadline } from "./deadline.js";
import { readRows } from "./device-rows.js";
import { listTray, optionsOf, showBadge, showInTray } from "./tray.js";

/** @import { Connection, Conv } from "../../client/rookery.js" */
/** @typedef {{ postMessage(data: object, transfer?: Transferable[]): void }} Tab */
/** Request to the tabs. The tab that has carried it out answers on the port. @typedef {{ action: string, user: string, conv: Conv, seq: number }} TabAction */

/** Time in which a tab carries out an action, in milliseconds. Otherwise it is frozen, or its socket is dead. */
const TAB_WITHIN = 2_000;
/** Time for an action without a tab, in milliseconds. A caller rings every 3 seconds. */
const DONE_WITHIN = 12_000;

/**
 * @param {ServiceWorkerRegistration} registration @param {"read" | "decline"} action @param {Notification} notification
 * @param {() => Promise<Tab[]>} findTabs
 */
export async function performAction(registration, action, notification, findTabs) {
  const { user, conv, seq } = notification.data;
  // A second connection of the device replaces that of a tab, so the tabs come first.
  if (await askTabs(await findTabs(), { action, user, conv, seq })) return;
  const isDone = await withConnection(user, (connection) =>
    action === "read" ? markRead(connection, conv, seq) : decline(connection, user, conv),
  );
  for (const tab of await findTabs()) tab.postMessage({ replaced: user });
  if (action !== "read") return;
  if (!isDone)
    return void (await showInTray(registration, notification.title, { ...optionsOf(notification), silent: true }));
  const others = (await listTray(registration)).filter(({ data }) => data?.conv !== conv);
  await showBadge(others.reduce((sum, { data }) => sum + (data?.unread ?? 0), 0));
}

/** Returns whether a tab has carried out the action. @param {Tab[]} tabs @param {TabAction} action */
async function askTabs(tabs, action) {
  if (!tabs.length) return false;
  const request = { ...action, until: Date.now() + TAB_WITHIN };
  const answer = new Promise((resolve) => {
    for (const tab of tabs) {
      const { port1, port2 } = new MessageChannel();
      port1.onmessage = () => resolve(true);
      tab.postMessage(request, [port2]);
    }
  });
  return withDeadline(TAB_WITHIN, (inTime) => inTime(answer));
}

/** Returns whether the work has ended in time. @param {string} user @param {(connection: Connection) => Promise<void>} work */
const withConnection = (user, work) =>
  withDeadline(DONE_WITHIN, async (inTime) => {
    const [session] = (await inTime(readRows(user, [["self", "session"]]))) ?? [];
    if (!session?.token) return false;
    const { device, token } = session;
    const connection = openConnection({ url: urlsOf(session), device, login: { token }, attended: false });
    const isDone = await inTime(work(connection).then(() => true));
    await connection.close();
    return !!isDone;
  });

/** @param {Connection} connection @param {Conv} conv @param {number} seq */
async function markRead(connection, conv, seq) {
  await connection.ask("read", { conv, seq });
}

/** A push does not name its call, so this waits for the next ring. @param {Connection} connection @param {string} user @param {Conv} conv */
async function decline(connection, user, conv) {
  for await (const entry of connection) {
    const ring = entry.ev === "signal" && entry.d.conv === conv && ringIn(entry.d.body);
    if (!ring) continue;
    const answer = { call: ring.call, leg: crypto.randomUUID(), type: "decline" };
    // The call of a group goes on without this user.
    if (conv.startsWith("u:"))
      await connection.ask("signal", { to: conv, body: JSON.stringify({ ...answer, n: 1, to: ring.leg }) });
    await connection.ask("signal", { to: `u:${user}`, body: JSON.stringify({ ...answer, n: 2 }) });
    return;
  }
}

/** @param {string} body @returns {{ call: string, leg: string } | undefined} */
function ringIn(body) {
  try {
    const signal = JSON.parse(body);
    return signal.type === "ring" ? signal : undefined;
  } catch {
    // The signal belongs to another program.
    return undefined;
  }
}
