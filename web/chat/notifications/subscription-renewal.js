// Subscription renewal: the service worker subscribes again after the browser has ended or replaced the subscription.

import { openConnection } from "../../client/internal.js";
import { urlsOf } from "./answering-node.js";
import { withDeadline } from "./deadline.js";
import { databaseOf, readRows } from "./device-rows.js";

/** Time for the renewal, in milliseconds. After a failure, the next visit subscribes. */
const RENEW_WITHIN = 20_000;

/** @param {ServiceWorkerRegistration} registration @param {{ postMessage(data: object): void } | undefined} tab */
export async function renewSubscription({ pushManager }, tab) {
  // A second connection of the device would replace that of the tab.
  if (tab) return tab.postMessage({ subscribe: true });
  const session = await storedSession();
  if (!session) return;
  const { device, token } = session;
  const connection = openConnection({ url: urlsOf(session), device, login: { token }, attended: false });
  const renew = async () => {
    const { key } = await connection.ask("device.push", {});
    const subscription = await pushManager.subscribe({ userVisibleOnly: true, applicationServerKey: key });
    await connection.ask("device.push", { subscription: JSON.stringify(subscription) });
  };
  await withDeadline(RENEW_WITHIN, (inTime) => inTime(renew()));
  await connection.close();
}

/** Returns the session of the account that is signed in. @returns {Promise<import("../../client/internal.js").SessionRow | undefined>} */
async function storedSession() {
  for (const { name = "" } of await indexedDB.databases()) {
    const user = name.split(" ").at(-1) ?? "";
    const [session] = name === databaseOf(user) ? await readRows(user, [["self", "session"]]) : [];
    if (session?.token) return session;
  }
  return undefined;
}
