// Move transfer: the inventory of the old device, and the work with which the new device completes its copy.

import { fileOf, isSilent, isUnreadable, newCid, timerDelay } from "../../client/internal.js";
import { RemoteFiles } from "../../e2ee/backup/remote-files.js";
import { linesOf, storeText } from "../../e2ee/earlier-messages/answer-files.js";
import { needsNewSpare } from "../encryption/passkey-rules.js";
import { isUnsaved } from "../encryption/recovery-state.js";
import { checkPasskeys, stalePasskeys } from "../encryption/stale-passkeys.js";
import { deviceFiles } from "../media/file-space.js";
import { postMove, readMoves } from "./move-messages.js";
import { isComplete, isHistory, missingItems } from "./move-rules.js";

/** @import { Client, Talk } from "../../client/internal.js" */
/** @import { Encryption } from "../../e2ee/seal.js" */
/** @import { Answer, Item, Question } from "./move-rules.js" */

/** Longest inventory, in bytes: about five million messages. */
const INVENTORY_MAX = 200e6;
/** Number of expired files in one answer, which must fit into a message. */
const EXPIRED_MAX = 50;
/** First and longest pause between two comparisons, in milliseconds. */
const PAUSE_FIRST = 1_000;
const PAUSE_MAX = 15_000;

/** Asks the user's other devices what they lack. @param {Client} chat @param {Encryption} running */
export async function askNewDevices(chat, running) {
  await syncBackup(running);
  const lines = (await takeInventory(chat)).map((item) => `${JSON.stringify(item)}\n`);
  // An empty file cannot be uploaded.
  const inventory = await storeText(chat, new Blob(["\n", ...lines]));
  await postMove(chat, { id: newCid(), device: chat.me.value?.device ?? "", inventory });
}

/** Whether this device has messages or files that its question does not list. @param {Client} chat @param {Question} question */
export async function isOutdated(chat, question) {
  const asked = await readInventory(chat, question);
  const mids = new Set(asked.map(({ mid }) => mid));
  const files = new Set(asked.map(({ file = "" }) => file));
  return missingItems(await takeInventory(chat), { mids, files }).length > 0;
}

/** @param {Client} chat */
async function takeInventory(chat) {
  /** @type {Item[]} */
  const items = [];
  const now = Date.now() - chat.data.clockAhead;
  for await (const rows of chat.messages.all())
    for (const row of rows) if (isHistory(row, now)) items.push({ mid: row.mid ?? "" });
  for (const item of await storedFiles(chat)) if (await messageOf(chat, item)) items.push(item);
  return items;
}

/** @param {Client} chat @param {Question} question */
async function readInventory(chat, { inventory }) {
  /** @type {Item[]} */
  const items = [];
  for await (const lines of linesOf(chat, inventory, INVENTORY_MAX))
    items.push(...lines.map((line) => JSON.parse(line)));
  return items;
}

/** Gives the nodes a file that only this device keeps. @param {Client} chat @param {Item} item @param {AbortSignal} signal */
export async function uploadExpired(chat, item, signal) {
  const message = await messageOf(chat, item);
  const file = message && fileOf(message);
  if (file) await new RemoteFiles(chat, signal).uploadAgain(file);
}

/** Whether this device has messages, drafts or recordings that no node has. @param {Client} chat */
export async function hasUnsent(chat) {
  const { outbox, drafts, edits } = chat.tables;
  if ([...outbox.values()].some((row) => !isSilent(row)) || edits.size) return true;
  if ([...drafts.values()].some((text) => text.trim())) return true;
  const files = await deviceFiles(chat);
  return (await Promise.all(chat.conversations.value.map(({ conv }) => files.recording(conv)))).some(Boolean);
}

/**
 * Loads the missing files, and reports each change, until nothing is missing or the question has ended.
 *
 * @param {Client} chat @param {Encryption} running @param {Question} question @param {AbortSignal} signal
 */
export async function answerQuestion(chat, running, question, signal) {
  const device = chat.me.value?.device ?? "";
  const inventory = await readInventory(chat, question);
  await syncBackup(running);
  /** @type {Item[]} */
  let expired = [];
  for (let pause = PAUSE_FIRST; ; pause = Math.min(2 * pause, PAUSE_MAX)) {
    const { questions, answers } = await readMoves(chat);
    if (signal.aborted || questions.findLast((each) => each.device === question.device)?.id !== question.id) return;
    const missing = await findMissing(chat, inventory);
    const files = missing.filter(({ file }) => file);
    /** @type {Answer} */
    const answer = {
      question: question.id,
      device,
      origin: location.origin,
      messages: missing.length - files.length,
      files: files.length,
      expired,
      needsSpare: await needsSpare(chat, running),
    };
    const last = answers.findLast((each) => each.question === question.id && each.device === device);
    if (JSON.stringify(answer) !== JSON.stringify(last)) await postMove(chat, answer);
    if (isComplete(answer)) return;
    expired = await download(chat, files, signal);
    await new Promise((resolve) => setTimeout(resolve, timerDelay(pause)));
  }
}

/** @param {Encryption} running */
const syncBackup = (running) =>
  running.backUp().catch(() => {
    // The move needs no backup, and the settings show its failures.
  });

/** An unsaved code is no way back. @param {Client} chat @param {Encryption} running */
async function needsSpare(chat, running) {
  await checkPasskeys(chat, running);
  const saved = running.spares.value.list.filter((spare) => !isUnsaved(spare));
  return running.backup.value.state !== "off" && needsNewSpare(saved, stalePasskeys.value);
}

/** @param {Client} chat @returns {Promise<Item[]>} */
async function storedFiles(chat) {
  const owners = await (await deviceFiles(chat)).copies.owners();
  return owners.flatMap(({ id, conv, mid, size }) => (size && mid ? { mid, conv, file: id } : []));
}

/** Returns the message of an item, if it still has that file. @param {Client} chat @param {Item} item */
async function messageOf(chat, { conv, mid, file }) {
  const row = conv && (await chat.messages.find(conv, mid));
  if (!conv || !row) return undefined;
  const message = /** @type {Talk} */ (chat.talk(conv)).project(row, await chat.messages.relations(conv, mid));
  return fileOf(message)?.id === file ? message : undefined;
}

/** @param {Client} chat @param {Item[]} inventory */
async function findMissing(chat, inventory) {
  /** @type {Set<string>} */
  const mids = new Set();
  for await (const rows of chat.messages.all()) for (const row of rows) if (!isUnreadable(row)) mids.add(row.mid ?? "");
  const files = new Set((await storedFiles(chat)).map(({ file = "" }) => file));
  return missingItems(inventory, { mids, files });
}

/** Stores files on this device. Returns some that the nodes lack. @param {Client} chat @param {Item[]} items @param {AbortSignal} signal */
async function download(chat, items, signal) {
  /** @type {Item[]} */
  const expired = [];
  for (const item of items) {
    if (signal.aborted || expired.length === EXPIRED_MAX) break;
    const message = await messageOf(chat, item);
    if (!message) continue;
    await chat.openFile(message, { signal }).catch((error) => {
      if (error?.reasonCode === "file_expired") expired.push(item);
      else console.warn("cannot load a file of the old device:", error);
    });
  }
  return expired;
}
