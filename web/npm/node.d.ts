/** `rookery/node`: parts that need Node.js. */

import type { Store } from "../client/rookery.js";

/**
 * Returns a store in a file that only its owner can read. Missing folders are created. All rows are also held in memory.
 * While a program uses the file, the store of any other program rejects each call.
 */
export function fileStore(path: string): Store;
