// Event log: decrypts and stores a batch of the events that the socket has brought. Runs in the tab with the socket.

import { isStoredEvent } from "../messages/update.js";
import { isContent, isSilent } from "../model/row.js";
import { repeatedRow } from "./eras.js";
import { holesOf } from "./holes.js";

/** @import { Input } from "../messages/inputs.js" */
/** @import { Row } from "../model/row.js" */
/** @import { Frame } from "../rules/effects.js" */
/** @import { Change } from "../storage/data.js" */
/** @import { Host } from "./host.js" */

/**
 * Returns the new messages of other users. Undefined if nothing was stored, so that the next leader gets the events again.
 *
 * @param {Host} host @param {readonly Frame[]} received
 * @param {object} options
 * @param {AbortSignal} options.signal
 * @param {(frame: Frame) => void} options.pass Gets the events for the application, before the write begins.
 * @param {(arrived: Row[]) => Change[]} options.more Returns the position, and other rows of the same write.
 */
export async function storeEvents(host, received, { signal, pass, more }) {
  const { data, messages, user } = host;
  // The key of a repeated message is used up, so its stored content takes the numbers of the event.
  const repeated = await Promise.all(received.map((frame) => repeatedRow(messages, data, frame)));
  if (signal.aborted) return;
  const fresh = received.filter((_, i) => !repeated[i]);
  await host.unseal(fresh, true);
  const frames = received.map((frame, i) => (repeated[i] ? withStoredContent(frame, repeated[i]) : frame));
  const written = frames.flatMap(({ ev, d }) => (ev === "message" && isContent(d) ? d.conv : []));
  const requests = await host.requests.find(written);
  if (signal.aborted) return;
  for (const frame of frames) if (frame.ev !== "caught_up" && !isStoredEvent(frame, data, user)) pass(frame);
  const inputs = inputsOf(
    host,
    frames.filter(({ n }) => n),
  );
  return messages.ingest(inputs, { signal, more: (arrived) => [...requests, ...more(arrived)] });
}

/** Returns the inputs for numbered events. Skipped ones can have changed the roles in each group. @param {Host} host @param {readonly Frame[]} frames @returns {Input[]} */
function inputsOf({ data, messages }, frames) {
  const areGapsKnown = !holesOf(data).open.length;
  /** @param {Frame} frame @returns {Input} */
  const eventOf = (frame) => ({ type: "event", frame, areGapsKnown });
  return frames.flatMap((frame, i) => {
    const previous = frames[i - 1]?.n ?? data.position?.n ?? Infinity;
    if ((frame.n ?? 0) <= previous + 1) return eventOf(frame);
    const stored = messages.summaries.flatMap(({ conv, roles }) => (roles?.n ? conv : []));
    const changed = frames.slice(0, i).flatMap(({ ev, d }) => (ev === "group" ? d.conv : []));
    /** @type {Input[]} */
    const forgetting = [...new Set([...stored, ...changed])].map((conv) => ({ type: "roles", conv }));
    return [...forgetting, eventOf(frame)];
  });
}

/** @param {Frame} frame Event that repeats a message. @param {Row} stored @returns {Frame} */
function withStoredContent(frame, stored) {
  const { seq, cid, erased } = frame.d;
  // A copy from another device lacks the `cid`, without which the message would stay in the outbox.
  const own = frame.ev === "sent" && { cid: stored.cid ?? cid };
  return { ...frame, d: { ...stored, seq, ...own, ...(erased && !isSilent(stored) && { erased }) } };
}

/**
 * Returns the rows that add new messages to the table `stream`, in the order of their arrival.
 *
 * @param {Host["data"]} data @param {Row[]} arrived @param {number} [head] Newest event that is older than this device.
 * @returns {Change[]}
 */
export function streamChanges({ tables }, arrived, head) {
  const after = head ?? tables.self.get("streamAfter") ?? 0;
  const entries = arrived.flatMap(({ conv, mid, at, era = 0, n = 0 }) => {
    const key = [era, n].map((number) => `${number}`.padStart(16, "0")).join(" ");
    return era || n > after ? { table: "stream", key, row: { key, conv, mid, at } } : [];
  });
  return head ? [{ table: "self", key: "streamAfter", row: head }, ...entries] : entries;
}
