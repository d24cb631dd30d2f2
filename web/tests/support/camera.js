// Camera: shows pictures to the QR scanner of a page.

/** Runs in a page: replaces the camera with a stream that shows `camera.picture` tilted, blurred and dim. */
export function installCamera() {
  const camera = { picture: new Image(), tracks: [], failure: "" };
  globalThis.camera = camera;
  if (!navigator.mediaDevices) return;
  navigator.mediaDevices.getUserMedia = async () => {
    if (camera.failure) throw new DOMException("", camera.failure);
    const canvas = Object.assign(document.createElement("canvas"), { width: 640, height: 640 });
    const context = canvas.getContext("2d");
    const stream = canvas.captureStream();
    let frame = 0;
    const draw = () => {
      context.reset();
      context.fillRect(0, 0, 640, 640);
      context.filter = "blur(0.6px) contrast(0.6)";
      context.translate(220, 20);
      // No hand holds a camera still.
      context.rotate(0.1 + (frame++ % 10) / 50);
      context.drawImage(camera.picture, 0, 0);
      if (stream.active) setTimeout(draw, 200);
    };
    draw();
    camera.tracks.push(...stream.getTracks());
    return stream;
  };
}

export const dataUrl = (type, content) => `data:${type};base64,${Buffer.from(content).toString("base64")}`;
export const holdUp = (page, picture) => page.evaluate((src) => void (globalThis.camera.picture.src = src), picture);
