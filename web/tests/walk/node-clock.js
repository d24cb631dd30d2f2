// Node clock: runs the processes of a judge ahead of real time, by a preloaded library. It needs Linux and `cc`.

import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const SOURCE = fileURLToPath(new URL("clocks-ahead.c", import.meta.url));

/**
 * Returns the time until the next date of a seed, in milliseconds. That date returns every 49.7 days, as does the effect of
 * a delay like `0 - Date.now()`, which a browser wraps to 32 bits.
 */
export const leadOf = (seed = 0) => (Math.imul(seed, 0x9e3779b1) - Date.now()) >>> 0;

export class NodeClock {
  #leadFile;

  /** Builds the library in a folder. Returns a clock with a lead in milliseconds. */
  static async create(folder, lead) {
    const clock = new NodeClock();
    const library = join(folder, "clocks-ahead.so");
    await promisify(execFile)("cc", ["-O2", "-shared", "-fPIC", "-o", library, SOURCE, "-ldl"]);
    clock.#leadFile = join(folder, "lead");
    clock.#write(lead, "w");
    clock.env = { ...process.env, LD_PRELOAD: library, CLOCKS_AHEAD: clock.#leadFile };
    return clock;
  }

  /** Environment of the processes that follow this clock. */
  env;

  /** The processes have the file in their memory, so it must not get shorter. */
  setLead(ms) {
    this.#write(ms, "r+");
  }

  #write(ms, flag) {
    writeFileSync(this.#leadFile, new BigInt64Array([BigInt(ms)]), { flag });
  }
}
