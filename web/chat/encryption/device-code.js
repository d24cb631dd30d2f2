// Device code: the text in the QR code of a new device. Pure rules.
//
//   rookery-device-1 USER DEVICE DIGITS
//
// The 24 digits are those that a user would type: a hash of user, device and public key. The text is no address, so neither
// a camera app nor a tap can open it.

const FORMAT = "rookery-device-1";

/** @typedef {{ device: string, name: string }} Request */
/** @typedef {"no_device_code" | "other_account" | "not_waiting"} CodeRefusal */

/** @param {string} user @param {string} device @param {string} digits With or without spaces. */
export function deviceCode(user, device, digits) {
  return [FORMAT, user, device, digits.replaceAll(" ", "")].join(" ");
}

/**
 * Finds the device of a scanned text. The encryption must still compare the digits with the key of that device.
 *
 * @param {string} text
 * @param {string} ownUser
 * @param {readonly Request[]} requests Own devices that wait for approval.
 * @returns {{ request: Request, digits: string } | { refusal: CodeRefusal }}
 */
export function matchDeviceCode(text, ownUser, requests) {
  const [format, user, device, digits = "", ...rest] = text.split(" ");
  if (format !== FORMAT || !/^\d{24}$/.test(digits) || rest.length) return { refusal: "no_device_code" };
  if (user !== ownUser) return { refusal: "other_account" };
  const request = requests.find((each) => each.device === device);
  return request ? { request, digits } : { refusal: "not_waiting" };
}
