// Command that `npm pack` runs: writes the bundle of the encryption into the package.

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { buildSeal, WEB } from "./bundle.js";

await writeFile(join(WEB, "npm/parts/seal.js"), await buildSeal());
