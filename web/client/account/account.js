// Account: the user's profile and devices, logouts, and signals to other devices.

import { signOrder } from "./erasure.js";
import { Refusal } from "../network/http.js";
import { withdrawalsIn } from "../model/withdrawal.js";
import { dayOfDevice } from "../model/device-name.js";

/** @import { Chat, Profile } from "../rookery.js" */
/** @import { Client } from "../chat.js" */
/**
 * Part of the chat that this module uses.
 *
 * @typedef {Pick<Client, "call" | "data" | "emit" | "lead" | "link" | "me" | "options" | "reconnect"
 *   | "requestPromptly" | "requestWithRetry" | "revoked" | "signedIn" | "signedOut" | "tables" | "tabs" | "user">} Host
 */

/** @param {Host} chat */
export function takeOver(chat) {
  if (chat.tabs?.isLeader ?? true) chat.lead(true);
  else chat.tabs?.claim(true);
}

/** Throws if erasing the data would lose a message, or its withdrawal. @param {Pick<Host, "tables">} data */
export function refuseIfUnsent(data) {
  const hasUnsent = [...data.tables.outbox.values()].some((row) => row.read === undefined && !row.refusal);
  if (hasUnsent || withdrawalsIn(data).some(({ settledAt }) => !settledAt)) {
    throw new Refusal({
      code: "conflict",
      reasonCode: "unsent_messages",
      message: "some messages are not sent yet",
      retry: true,
    });
  }
}

/** @param {Host} chat @param {{ evenUnsent?: boolean }} [options] */
export async function signOut(chat, { evenUnsent } = {}) {
  if (!evenUnsent) refuseIfUnsent(chat);
  const { data } = chat;
  const { device = "" } = chat.me.value ?? {};
  // The encryption writes its backup first.
  /** @type {Promise<unknown>[]} */
  const tasks = [];
  chat.emit("logout", (/** @type {Promise<unknown>} */ task) => tasks.push(task));
  await Promise.all(tasks);
  await chat.call("DELETE /v1/devices/{device}", { device }).catch(() => {
    // Without a connection, at least the data of this device is deleted.
  });
  await chat.signedOut(true, undefined, data);
}

/** @param {Host} chat @param {{ keepData?: boolean }} [options] */
export async function logoutEverywhere(chat, { keepData } = {}) {
  await chat.signedIn;
  const { data } = chat;
  await chat.call("POST /v1/logout", { everywhere: true });
  await (keepData ? chat.revoked() : chat.signedOut(true, undefined, data));
}

/** @param {Host} chat */
export async function logoutOthers(chat) {
  await chat.call("POST /v1/logout/others", {});
}

/** @param {Host} chat @param {string} old @param {string} next */
export async function changePassword(chat, old, next) {
  await chat.call("POST /v1/password", { old, new: next });
}

/** @param {Host} chat @param {Partial<Profile>} [changes] @returns {Promise<Profile>} */
export async function updateProfile(chat, changes) {
  const present = await chat.requestPromptly("profile", { ...changes });
  await chat.data.commit([{ table: "people", key: chat.user, row: { ...present, at: Date.now() } }]);
  return present;
}

/** @param {Host} chat @param {{ dormant?: boolean }} [options] @returns {ReturnType<Chat["devices"]>} */
export async function listDevices(chat, options) {
  const { devices, dormant = [] } = await chat.call("GET /v1/devices", {});
  const added = options?.dormant ? dormant.map((device) => ({ ...device, dormant: true })) : [];
  return [...devices, ...added].map(({ last_seen_ms: lastSeen, ...device }) => ({
    ...device,
    lastSeen,
    addedAt: dayOfDevice(device.device),
    current: device.device === chat.me.value?.device,
  }));
}

/** @param {Host} chat @param {string} device */
export async function removeDevice(chat, device) {
  const order = await signOrder(chat, device);
  await chat.call("DELETE /v1/devices/{device}", { device, order });
  // The user may have made room for this device.
  if (chat.link.value.state !== "live") chat.reconnect();
  return !!order;
}

/** @param {Host} chat @param {Parameters<Chat["signal"]>} given @returns {ReturnType<Chat["signal"]>} */
export async function sendSignal(chat, ...[to, body, { urgent } = {}]) {
  return (await chat.requestWithRetry("signal", { to, body, urgent })).told;
}
