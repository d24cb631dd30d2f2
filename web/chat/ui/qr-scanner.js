// QR scanner: shows the picture of the camera, and reads the codes in it with the library qr. No picture leaves the device.

import decodeQR from "qr/decode.js";
import { t } from "../i18n/translation.js";
import { el } from "./element.js";

/** Pause between two searches for a code, in milliseconds. */
const PAUSE_MS = 100;
/** Preferred camera. A computer gives the one that it has. */
const CAMERA = { facingMode: "environment", width: 1280, height: 720 };

/** The camera runs only while this element is in the page. */
export class QrScanner extends HTMLElement {
  #video = el("video", { autoplay: true, muted: true, playsInline: true, "aria-hidden": true });
  #canvas = el("canvas");
  /** @type {MediaStreamTrack | undefined} */
  #camera;

  connectedCallback() {
    this.role = "img";
    this.ariaLabel = t("Camera preview");
    this.replaceChildren(this.#video);
  }

  disconnectedCallback() {
    this.#camera?.stop();
  }

  /**
   * Starts the camera, and yields the text of each frame with a code, until the element leaves the page. Fails with a text for
   * the user.
   */
  async *texts() {
    const stream = await openCamera();
    const [camera] = stream.getVideoTracks();
    this.#camera = camera;
    try {
      this.#video.srcObject = stream;
      this.classList.toggle("mirrored", camera.getSettings().facingMode !== "environment");
      while (this.isConnected) {
        if (camera.readyState === "ended") throw new Error(t("The camera has stopped."));
        const text = this.#readFrame();
        if (text !== undefined) yield text;
        await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
      }
    } finally {
      camera.stop();
    }
  }

  #readFrame() {
    const { videoWidth: width, videoHeight: height } = this.#video;
    if (!width || document.hidden) return undefined;
    Object.assign(this.#canvas, { width, height });
    const context = /** @type {CanvasRenderingContext2D} */ (
      this.#canvas.getContext("2d", { willReadFrequently: true })
    );
    context.drawImage(this.#video, 0, 0);
    const frame = context.getImageData(0, 0, width, height);
    try {
      return decodeQR(frame);
    } catch {
      // The library throws for each frame without a readable code.
      return undefined;
    }
  }
}
customElements.define("qr-scanner", QrScanner);

async function openCamera() {
  try {
    return await navigator.mediaDevices.getUserMedia({ video: CAMERA });
  } catch (error) {
    /** @type {Record<string, string>} */
    const reasons = {
      NotAllowedError: t("The browser does not allow the camera."),
      NotReadableError: t("Another program is using the camera."),
    };
    throw new Error(reasons[/** @type {Error} */ (error).name] ?? t("No camera was found."), { cause: error });
  }
}
