// Upload queue: a limited number of uploads at a time, the smallest file first.

/** Number of uploads at a time: of small files, and of large ones. A photo does not wait for videos. */
const PARALLEL = 3;
/** Size from which a file is large, in bytes. */
const LARGE = 2 ** 23;

/** @type {{ running: number, waiting: { size: number, start: () => void }[] }[]} */
const queues = [
  { running: 0, waiting: [] },
  { running: 0, waiting: [] },
];

/**
 * Acts when it is the turn of a file.
 *
 * @template T
 * @param {number} size @param {() => Promise<T>} act
 * @returns {Promise<T>}
 */
export async function inTurn(size, act) {
  const queue = queues[Number(size >= LARGE)];
  if (queue.running >= PARALLEL) {
    await new Promise((resolve) => {
      queue.waiting.push({ size, start: () => resolve(undefined) });
      queue.waiting.sort((a, b) => a.size - b.size);
    });
  } else queue.running++;
  try {
    return await act();
  } finally {
    const next = queue.waiting.shift();
    if (next) next.start();
    else queue.running--;
  }
}
