// Prompt rules: the one question that the chat asks its user, and the lines that have room beside it. Pure rules.

/** @import { Reachability } from "../notifications/reachability.js" */

/**
 * - `home-screen`: an iPhone or iPad notifies only an installed app, so the installation comes first there.
 * - `install`: the browser has a question of its own.
 * - `storage`: advice for a browser that may delete the chats.
 *
 * @typedef {"home-screen" | "notifications" | "install" | "backup" | "storage"} Prompt
 */

/**
 * @typedef {object} Facts
 * @property {Reachability} reachability
 * @property {boolean} canInstall Whether the browser offers the installation.
 * @property {"unknown" | "due" | "put-off" | "kept"} backup `kept`: the user has a backup, and needs no offer.
 * @property {boolean} mayLoseChats Whether the browser may delete the chats, and the user can prevent it.
 * @property {{ notifications: boolean, install: boolean, line?: string }} dismissed `line`: the state whose line the user has closed.
 * @property {boolean} isVisitor Whether the account is a public one of the demonstration.
 * @property {readonly string[]} alerts Lines about faults and running work, the most urgent first.
 * @property {"wide" | "list" | "conversation"} screen A phone shows either the list or a conversation.
 */

/**
 * @typedef {object} Plan
 * @property {readonly string[]} alerts
 * @property {Prompt | undefined} prompt
 * @property {boolean} hasLine Whether the list says that this device cannot be notified.
 * @property {boolean} hasFirstSteps Whether the list has room for the first steps.
 */

/** @param {Facts} facts @param {Prompt} [shown] Prompt on the screen. No other one replaces it under the user's finger. @returns {Plan} */
export function planOf(facts, shown) {
  const { reachability, dismissed, isVisitor, screen } = facts;
  // A phone has room for one alert, which also displaces the prompt.
  const alerts = screen === "wide" ? facts.alerts : facts.alerts.slice(0, 1);
  const hasRoom = !isVisitor && (screen === "wide" || !alerts.length);
  const due = hasRoom ? duePrompts(facts) : [];
  const next = shown && due.includes(shown) ? shown : due[0];
  // An invited person begins in a conversation, and can leave without seeing the list.
  const prompt = screen !== "conversation" || leadsToNotifications(next) ? next : undefined;
  const hasLine = hasRoom && reachability !== "on" && dismissed.line !== reachability && !leadsToNotifications(next);
  return { alerts, prompt, hasLine, hasFirstSteps: !next };
}

/** @param {Prompt} [prompt] */
const leadsToNotifications = (prompt) => prompt === "home-screen" || prompt === "notifications";

/** Returns the unanswered prompts in their order. @param {Facts} facts */
function duePrompts({ reachability, canInstall, backup, mayLoseChats, dismissed }) {
  /** @type {[Prompt, boolean][]} */
  const order = [
    ["home-screen", reachability === "not-installed" && !dismissed.install],
    ["notifications", reachability === "not-asked" && !dismissed.notifications],
    ["install", canInstall && !dismissed.install],
    ["backup", backup === "due"],
    ["storage", mayLoseChats && backup === "put-off" && !dismissed.install],
  ];
  return order.flatMap(([prompt, isDue]) => (isDue ? prompt : []));
}
