// Upload queue: a limited number of uploads at a time. Photos and small files go in the order of their messages, which leave
// in that order, too. Other files follow, the smallest first.

/** Number of uploads at a time: of large files, and of all others. A photo does not wait for videos. */
const PARALLEL = 3;
/** Size from which a file is large, in bytes. */
const LARGE = 2 ** 23;
/** Size below which any file is as quick as a photo. */
const SMALL = 2 ** 20;

/** Message of a file. Ids begin with their time. @typedef {{ conv?: string, cid?: string, isPhoto?: boolean }} Place */
/** `rank`: 0 for photos and small files, and otherwise the size. @typedef {{ conv?: string, cid: string, rank: number, start(): void }} Upload */

/** @type {{ running: Set<Upload>, waiting: Upload[] }[]} */
const queues = [
  { running: new Set(), waiting: [] },
  { running: new Set(), waiting: [] },
];

/**
 * Acts when it is the turn of a file.
 *
 * @template T
 * @param {number} size @param {() => Promise<T>} act @param {Place} [place] Default: before the files of all messages.
 * @returns {Promise<T>}
 */
export async function inTurn(size, act, { conv, cid = "", isPhoto } = {}) {
  const queue = queues[Number(size >= LARGE)];
  /** @type {Upload} */
  const upload = { conv, cid, rank: isPhoto || size < SMALL ? 0 : size, start() {} };
  await new Promise((resolve) => {
    upload.start = () => resolve(undefined);
    queue.waiting.push(upload);
    startNext(queue);
  });
  try {
    return await act();
  } finally {
    queue.running.delete(upload);
    startNext(queue);
  }
}

/** A chat with fewer running uploads goes first, so that an album holds up no other chat. @param {(typeof queues)[number]} queue */
function startNext({ running, waiting }) {
  if (running.size >= PARALLEL || !waiting.length) return;
  const loadOf = (/** @type {Upload} */ { conv }) => [...running].filter((other) => other.conv === conv).length;
  const next = waiting.reduce((best, each) =>
    (each.rank - best.rank || loadOf(each) - loadOf(best) || (each.cid < best.cid ? -1 : 1)) < 0 ? each : best,
  );
  waiting.splice(waiting.indexOf(next), 1);
  running.add(next);
  next.start();
}
