// Backup progress: changes whenever the backup has brought further messages to this device.

import { live } from "../../client/internal.js";
import { encryption } from "./encryption.js";

export const backupProgress = live(/** @type {number | undefined} */ (undefined));

encryption.subscribe((running) => running?.backup.subscribe(({ progress }) => backupProgress.set(progress)));
