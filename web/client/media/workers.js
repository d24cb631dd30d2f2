// Workers: starts them under the policy of the chat page, which allows one source of their addresses.

/** @type {{ createScriptURL(url: string): string } | undefined} */
let policy;

/** Returns undefined where no worker can start. @param {URL} script Own module, never an address from outside. */
export function startWorker({ href }) {
  try {
    policy ??= /** @type {any} */ (globalThis).trustedTypes?.createPolicy("rookery", { createScriptURL: String });
    return new Worker(policy?.createScriptURL(href) ?? href, { type: "module" });
  } catch {
    // Each caller has a way to go on without the worker.
    return undefined;
  }
}
