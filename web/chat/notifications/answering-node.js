// Answering node: finds a node for the service worker, which has no socket that would tell it.

import { Nodes, judgeAnswer, race } from "../../client/internal.js";

/** @import { SessionRow } from "../../client/internal.js" */

/** Returns the stored addresses of a session, and that of this page. @param {SessionRow} session */
export const urlsOf = ({ urls }) => [...new Set([...urls, location.origin])];

/**
 * Returns the nodes, with one that answers in the first place.
 *
 * @param {SessionRow} session
 * @returns {Promise<Nodes>}
 */
export function reachNodes(session) {
  const nodes = new Nodes(urlsOf(session));
  if (nodes.urls.length === 1) return Promise.resolve(nodes);
  return new Promise((resolve) => {
    race(
      nodes.urls,
      checkHealth,
      (winner) => {
        if (winner) nodes.reached(winner.url, winner.silent);
        resolve(nodes);
      },
      true,
    );
  });
}

/** @param {string} url @param {(isAlive?: boolean) => void} end */
function checkHealth(url, end) {
  const request = new AbortController();
  fetch(`${url}/healthz`, { signal: request.signal }).then(
    async (answer) => end(!(await judgeAnswer(answer))),
    () => end(),
  );
  return () => request.abort();
}
