// Processor time: measures a command with all its descendants.
//
// The system adds the time of a process to the parent that waits for it. Nobody waits for the renderers of Chromium, so
// the command runs below `tini`, which adopts such orphans. The shell above it reports the sum.

import { spawnSync } from "node:child_process";

/** Whether this machine can measure. */
export const canMeasure = spawnSync("tini", ["--version"]).status === 0;

/** The command gets the signal if the shell is killed. */
const SCRIPT = 'tini -s -p SIGALRM -- "$@" 3>&-; status=$?; times >&3; exit "$status"';

/** Returns a command that also writes its times to file descriptor 3. @param {string[]} command */
export const measured = (command) => (canMeasure ? ["bash", "-c", SCRIPT, "bash", ...command] : command);

/** Returns the user and system seconds in the report of a measured command, or `NaN` without one. @param {string} report */
export function secondsOf(report) {
  const times = [...report.matchAll(/(\d+)m(\d+)[.,](\d+)s/g)];
  if (times.length === 0) return NaN;
  return times.reduce(
    (sum, [, minutes, seconds, part]) => sum + Number(minutes) * 60 + Number(`${seconds}.${part}`),
    0,
  );
}
