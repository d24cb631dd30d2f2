// Processor time: samples a process and its descendants. The system's own sum lacks most processes of Chromium,
// because their parents do not wait for them.

import { readdirSync, readFileSync } from "node:fs";

/** Time between two samples, in milliseconds. The end of each process is missing by up to this time. */
const SAMPLE_MS = 500;

/** Returns the parent of a process and its processor seconds, unless it has ended. @param {string} pid */
function readProcess(pid) {
  try {
    const fields = readFileSync(`/proc/${pid}/stat`, "utf8").replace(/.*\) /, "").split(" ");
    return { parent: fields[1], seconds: (Number(fields[11]) + Number(fields[12])) / 100 };
  } catch {
    return undefined;
  }
}

/**
 * Starts to measure. Only Linux tells the times.
 *
 * @param {number | undefined} root Id of the process.
 * @returns {() => number} Stops, and returns the seconds.
 */
export function meterProcessorTime(root) {
  if (process.platform !== "linux") return () => 0;
  const seconds = new Map([[`${root}`, 0]]);
  const timer = setInterval(() => {
    for (const pid of readdirSync("/proc").filter(Number)) {
      const found = readProcess(pid);
      if (found && (seconds.has(pid) || seconds.has(found.parent))) seconds.set(pid, found.seconds);
    }
  }, SAMPLE_MS);
  return () => {
    clearInterval(timer);
    return [...seconds.values()].reduce((sum, part) => sum + part);
  };
}
