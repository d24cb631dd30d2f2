// Name of a new device, such as `web-20270104-kug0r8hyn`. Nodes store no date of a device, so its name has that day.

import { newCid } from "./draft.js";

const DATED = /^web-(\d{4})(\d\d)(\d\d)-/;

/** The day is that of the device's own time zone. */
export function newDeviceName() {
  const now = new Date();
  const day = now.getFullYear() * 10_000 + (now.getMonth() + 1) * 100 + now.getDate();
  return `web-${day}-${newCid().slice(-9)}`;
}

/** Returns the start of the day in a name. Undefined for the names of other clients and of earlier releases. @param {string} name */
export function dayOfDevice(name) {
  const [, year, month, day] = DATED.exec(name)?.map(Number) ?? [];
  return year ? new Date(year, month - 1, day).getTime() : undefined;
}
