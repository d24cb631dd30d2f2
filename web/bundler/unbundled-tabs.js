// Unbundled tabs: support for open tabs of the chat that nodes served as single modules. Such a tab loads some modules with
// their first use. Unless a service worker has stored them, it asks a node that no longer has them.

const SHEETS = [
  "export",
  "forward",
  "group",
  "import",
  "new-group",
  "new-talk",
  "payment",
  "person",
  "search",
  "settings",
  "story-audience",
];
const MODULES = [
  "call-control",
  "faces",
  "media-files",
  "send-files",
  "sheet",
  "story-editor",
  "story-viewer",
  "talk-menu",
  "viewer",
  ...SHEETS.map((name) => `${name}-sheet`),
];

/** The tab has `toast.js` in memory. The import never ends, so that no error replaces the notice. */
const OFFER = `import { toast } from "./toast.js";
toast("Rookery was updated.", { label: "Reload", run: () => location.reload() });
await new Promise(() => {});
`;

/** Paths and contents of files in the place of those modules. Each offers to reload the page. */
export const RELOAD_OFFERS = new Map(MODULES.map((name) => [`chat/${name}.js`, OFFER]));
