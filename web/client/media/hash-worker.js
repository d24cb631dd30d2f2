// Worker that hashes a large file, so that the page stays responsive.

import { hashHere } from "./hash.js";

onmessage = ({ data: { content, key } }) => {
  hashHere(content, key, (part) => postMessage({ part })).then(
    (hash) => postMessage({ hash }),
    (error) => postMessage({ error }),
  );
};
