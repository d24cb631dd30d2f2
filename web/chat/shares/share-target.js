// Share target, in the service worker: takes the content that another app shares, so that it reaches no node. The content
// stays in memory until the page asks for it.

/** @typedef {{ text: string, files: File[] }} Shared */

/** `share_target.action` of the manifest. */
export const SHARE_ADDRESS = "/chat/share";
/** Time in which the page must ask, in milliseconds. */
const KEPT_FOR = 60_000;

/** Content by the id in the address of its page. @type {Map<string, { shared: Shared, end: () => void }>} */
const waiting = new Map();

/** Answers the request of the other app with the address of the page. @param {{ request: Request, waitUntil(end: Promise<unknown>): void }} event */
export async function keepShared(event) {
  const id = crypto.randomUUID();
  try {
    const shared = sharedIn(await event.request.formData());
    const taken = new Promise((end) => {
      waiting.set(id, { shared, end: () => end(undefined) });
      setTimeout(end, KEPT_FOR);
    });
    // Browsers stop a worker that has no work.
    event.waitUntil(taken.then(() => waiting.delete(id)));
  } catch (error) {
    // The page finds nothing, and says so.
    console.warn("cannot read shared content:", error);
  }
  return Response.redirect(`/chat/#share/${id}`, 303);
}

/** Returns content once. @param {string} id */
export function takeShared(id) {
  const { shared, end } = waiting.get(id) ?? {};
  end?.();
  return shared;
}

/** Apps repeat the address or the title in the text, and give a file a title that is no caption. @param {FormData} form @returns {Shared} */
function sharedIn(form) {
  const files = form
    .getAll("files")
    .flatMap((file) => (typeof file !== "string" && (file.size || file.name) ? file : []));
  const [title = "", text = "", url = ""] = ["title", "text", "url"].map((name) => {
    const value = form.get(name);
    return typeof value === "string" ? value.replace(/\r\n?/g, "\n").trim() : "";
  });
  const parts = [!files.length && !text.includes(title) && title, text, !text.includes(url) && url];
  return { text: parts.filter(Boolean).join("\n"), files };
}
