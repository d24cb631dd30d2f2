// Worker that shrinks a picture, so that the page stays responsive.

import { preparePicture } from "./picture.js";

onmessage = ({ data: { picture, moves, best } }) => {
  preparePicture(picture, moves, best).then(
    (found) => postMessage(found),
    // The page makes its own attempt, and handles the failure.
    () => postMessage(undefined),
  );
};
