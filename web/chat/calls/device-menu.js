// Choice of the microphone, the camera and the loudspeaker during a call.

import { openMenu } from "../ui/menu.js";
import { toastError } from "../ui/toast.js";
import { t } from "../i18n/translation.js";

/** @import { CallMedia } from "./local-media.js" */

/** @type {Record<MediaDeviceKind, string>} */
const ICONS = { audioinput: "mic", videoinput: "video", audiooutput: "sound" };

/** Returns the label of a device that the browser does not name. @param {MediaDeviceKind} kind @param {number} number */
function defaultLabel(kind, number) {
  if (kind === "audioinput") return t("Microphone {number}", { number });
  return kind === "videoinput" ? t("Camera {number}", { number }) : t("Speaker {number}", { number });
}

/**
 * Opens a menu with the devices of this computer.
 *
 * @param {Element} at @param {CallMedia} media @param {() => void} changed Called after the choice of a loudspeaker.
 */
export async function chooseDevice(at, media, changed) {
  const { audio, video } = media.tracks;
  const used = [audio, video].map((track) => track?.getSettings().deviceId);
  const all = (await navigator.mediaDevices.enumerateDevices()).filter(({ deviceId }) => deviceId);
  const entries = /** @type {const} */ (["audioinput", "videoinput", "audiooutput"]).flatMap((kind) => {
    // Not all browsers can change the loudspeaker.
    const devices =
      kind === "audiooutput" && !("setSinkId" in HTMLMediaElement.prototype)
        ? []
        : all.filter((device) => device.kind === kind);
    const isUsed = (/** @type {MediaDeviceInfo} */ { deviceId }) =>
      kind !== "audiooutput"
        ? used.includes(deviceId)
        : media.speaker
          ? media.speaker === deviceId
          : deviceId === "default";
    const choose = async (/** @type {MediaDeviceInfo} */ device) => {
      if (kind !== "audiooutput") return media.choose(device);
      media.speaker = device.deviceId;
      changed();
    };
    const rows = devices.map((device, index) => ({
      label: device.label || defaultLabel(kind, index + 1),
      icon: ICONS[kind],
      checked: isUsed(device),
      run: () => void choose(device).catch(toastError),
    }));
    return rows.length ? [/** @type {const} */ ("-"), ...rows] : [];
  });
  openMenu(at, entries.slice(1));
}
