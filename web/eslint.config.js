// Linter: the recommended rules of ESLint, the globals of the oldest browsers, and the order of the folders of chat and library. Types are checked by `tsc`.

import { dirname, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import js from "@eslint/js";
import compat from "eslint-plugin-compat";
import globals from "globals";

const CLIENT = fileURLToPath(new URL("client", import.meta.url));

/** Folders of `chat/`, from top to bottom. A module imports only those of its own folder and of lower rows. */
const ROWS = [
  ["shares"],
  ["conversation", "prompts"],
  ["list", "requests"],
  ["emoji", "cards"],
  ["recovery"],
  ["account"],
  ["people"],
  ["archive"],
  ["calls", "stories", "payments"],
  ["media", "previews"],
  ["actions"],
  ["encryption"],
  ["notifications"],
  ["messages"],
  ["demo"],
  ["ui"],
  ["i18n"],
];

/** Inner modules of the library, apart from the declared one. */
const INSIDE = {
  regex: String.raw`\.\x2fclient\x2f(?!(rookery|internal)\.js$)`,
  message: "Import the inside of the library from client/internal.js, and declare the name there.",
};
const BEHIND_PORT = {
  regex: String.raw`\.\x2fclient\x2f(?!(rookery|encryption-port)\.js$)`,
  message: "Import the inside of the library from client/encryption-port.js, and declare the name there.",
};
const LAZY_INSIDE = { selector: `ImportExpression[source.value=/${INSIDE.regex}/]`, message: INSIDE.message };

/** Rules for static imports. `import()` may name any module, because it only loads a screen with its first use. */
const folderOrder = ROWS.flatMap((row, index) =>
  row.map((folder) => {
    const allowed = [folder, ...ROWS.slice(index + 1).flat()].map((name) => `${name}/`);
    const pattern = {
      regex: `^\\.\\./(?!\\.\\./|${allowed.join("|")})`,
      message: `chat/${folder} may import only lower folders. Move the shared part down, or pass it in.`,
    };
    return {
      files: [`chat/${folder}/*.js`],
      rules: { "no-restricted-imports": ["error", { patterns: [pattern, INSIDE] }] },
    };
  }),
);

/** Files and folders of `client/`, from top to bottom. A module imports only from lower rows, and from its folder if that is listed whole. */
const LAYERS = [
  ["rookery.js", "internal.js", "encryption-port.js"],
  ["chat.js"],
  ["account/lifecycle.js", "leader/leader-tab.js", "conversations/talks.js"],
  [
    "conversations/groups.js",
    "tabs/tabs.js",
    "account/account.js",
    "people/people.js",
    "people/privacy.js",
    "people/message-requests.js",
    "leader/timer-keeper.js",
    "leader/role-keeper.js",
  ],
  ["tabs/socket-claim.js"],
  ["leader/file-keeper.js", "leader/erase-requests.js", "leader/repeater.js", "tabs/attention.js"],
  [
    "conversations/talk.js",
    "network/connection.js",
    "search/archive.js",
    "search/queries.js",
    "people/report.js",
    "search/search.js",
    "message-port.js",
  ],
  [
    "conversations/deletion-actions.js",
    "leader/addressed-messages.js",
    "leader/edit-drafts.js",
    "conversations/answered-authors.js",
    "conversations/unseen-messages.js",
  ],
  [
    "conversations/message-actions.js",
    "conversations/presses.js",
    "seal.js",
    "account/sign-in.js",
    "account/erasure.js",
    "conversations/group-readers.js",
  ],
  ["views/", "media/"],
  ["sources/", "migrations/"],
  ["messages/"],
  ["outbox/"],
  ["storage/", "rules/", "dial/"],
  ["model/"],
  ["live.js", "network/outage.js"],
  ["network/http.js"],
  ["network/answers.js", "timer-delay.js"],
];

/** Plugin with one rule: no import of the library runs upward, and no folder names a type above it. @type {import("eslint").ESLint.Plugin} */
const layers = {
  rules: {
    downward: {
      create(/** @type {import("eslint").Rule.RuleContext} */ context) {
        const partOf = (/** @type {string} */ path) => {
          const file = relative(CLIENT, path).replaceAll("\\", "/");
          return LAYERS.flat().includes(file) ? file : file.replace(/\/.*/, "/");
        };
        const rowOf = (/** @type {string} */ part) => LAYERS.findIndex((row) => row.includes(part));
        const own = partOf(context.filename);
        /** @param {string} source @param {any} loc */
        const check = (source, loc) => {
          const part = partOf(resolve(dirname(context.filename), source));
          if (source[0] === "." && part !== own && (rowOf(own) < 0 || rowOf(part) <= rowOf(own)))
            context.report({ loc, message: `${own} may import only lower rows of LAYERS, and not ${part}.` });
        };
        return {
          "ImportDeclaration, ImportExpression, ExportNamedDeclaration[source]": (/** @type {any} */ { source, loc }) =>
            check(source.value, loc),
          Program() {
            // `rookery.js`, `protocol.js` and `effects.js` stand for declarations without code.
            const TYPES = /(?:from |import\()"(\.[^"]*(?<!rookery|protocol|effects)\.js)"/g;
            for (const { value, loc } of own.endsWith("/") ? context.sourceCode.getAllComments() : [])
              for (const [, source] of value.matchAll(TYPES)) check(source, loc);
          },
        };
      },
    },
  },
};

/** Tables of the messages. */
const TABLE = "/^(messages|notes|erasures|expiries|unread|talks|floors|revisions|cuts|deleted)$/";
const FOREIGN_TABLES = [
  `Property[key.name='table'] > Literal[value=${TABLE}]`,
  `BinaryExpression:matches([left.name='table'], [left.property.name='table']) > Literal[value=${TABLE}]`,
  `CallExpression[callee.property.name='read'] > Literal[value=${TABLE}]`,
  `MemberExpression:matches([object.name='tables'], [object.property.name='tables'])[property.name=${TABLE}]`,
  `VariableDeclarator:matches([init.name='tables'], [init.property.name='tables']) Property[key.name=${TABLE}]`,
  "NewExpression[callee.name='Deletions']",
].map((selector) => ({ selector, message: "Only client/messages/ knows this table. Use `chat.messages`." }));

/** Writes to the unsent messages. Any module may read them. */
const OUTBOX_WRITES = [
  "Property[key.name='table'] > Literal[value='outbox']",
  "CallExpression[callee.property.name=/^(set|delete|clear)$/] > MemberExpression.callee:matches([object.name='outbox'], [object.property.name='outbox'])",
].map((selector) => ({ selector, message: "Only client/outbox/ writes unsent messages. Use its functions." }));

/** Syntax that hides a fault. */
const TRAPS = [
  {
    selector: "CallExpression[callee.property.name='waitForFunction'] > :function[async=true]",
    message: "`waitForFunction` takes any promise as true and does not wait. Use `eventually` with `page.evaluate`.",
  },
];

/** Methods of Playwright that read a page once. */
const READS = [
  "all(InnerTexts|TextContents)|ariaSnapshot|boundingBox|count|getAttribute|inner(HTML|Text)|inputValue|textContent",
  "is(Checked|Disabled|Editable|Enabled|Hidden|Visible)|title",
].join("|");
const ASSERTION = "CallExpression:matches([callee.name='assert'], [callee.object.name='assert'])";
const READ_ONCE = {
  selector: `${ASSERTION} AwaitExpression > CallExpression[callee.property.name=/^(${READS})$/]`,
  message: "The page can still change or be drawn again. Use `becomes`, or `assertAbsent` after waiting for a marker.",
};

const FIXED_WAIT = {
  selector: "CallExpression[callee.property.name='waitForTimeout']",
  message: "A fixed time is too short on a busy machine. Wait for an event, or use `hold` or the clock of the page.",
};

/** Places where a string becomes a text on the screen. The test in an invented language finds the indirect ways. */
const TEXT_PLACES = [
  "CallExpression[callee.name='toast'] > Literal",
  "CallExpression[callee.name='el'] > Literal:not(:first-child)",
  "CallExpression[callee.name='el'] > ObjectExpression > Property[key.name=/^(alt|placeholder|text|title)$/] > Literal.value",
  "Property[key.value='aria-label'] > Literal.value",
];
const UNTRANSLATED = TEXT_PLACES.map((place) => ({
  selector: `${place}[value=/[A-Z][a-z]|[a-z] [a-z]/]`,
  message: "Pass this text through `t`.",
}));

/** Plugin with one rule: a handler that ignores an error says why. `no-empty` does the same for `catch` blocks. @type {import("eslint").ESLint.Plugin} */
const errors = {
  rules: {
    explained: {
      create: (/** @type {import("eslint").Rule.RuleContext} */ context) => ({
        /** @param {any} handler */
        "CallExpression[callee.property.name='catch'] > ArrowFunctionExpression[params.length=0]"(handler) {
          const { body, loc } = handler;
          if (body.body?.length !== 0 && body.name !== "undefined") return;
          let statement = handler;
          while (!/Statement$|Declaration$|Definition$/.test(statement.type)) statement = statement.parent;
          const lines = context.sourceCode.getAllComments().map((comment) => comment.loc?.end.line ?? 0);
          if (lines.some((line) => line >= statement.loc.start.line - 1 && line <= loc.end.line)) return;
          context.report({ node: handler, message: "Show or log this error, or say in a comment why not." });
        },
      }),
    },
  },
};

const RAW_BLOB_URL = {
  property: "createObjectURL",
  message: "With the type that its sender chose, a file can run as a page of this origin. Use `blobUrl`.",
};

/** Whether a delay is fixed, or has passed `timerDelay`. @param {any} node @returns {boolean} */
function isSafeDelay(node) {
  if (node.type === "ConditionalExpression") return isSafeDelay(node.consequent) && isSafeDelay(node.alternate);
  return node.type === "Literal" || /^[A-Z_]+$/.test(node.name ?? "") || node.callee?.name === "timerDelay";
}

const TIMER = "/^set(Timeout|Interval)$/";
const DELAYS = [
  `CallExpression:matches([callee.name=${TIMER}], [callee.property.name=${TIMER}]) > .arguments:nth-child(2)`,
  "CallExpression[callee.object.name='AbortSignal'][callee.property.name='timeout'] > .arguments",
];

/** Plugin with one rule: no computed delay leaves the range of a timer. @type {import("eslint").ESLint.Plugin} */
const timers = {
  rules: {
    bounded: {
      create: (/** @type {import("eslint").Rule.RuleContext} */ context) => ({
        /** @param {any} node */
        [DELAYS.join()](node) {
          if (!isSafeDelay(node)) context.report({ node, message: "Pass this delay through `timerDelay`." });
        },
      }),
    },
  },
};

/** Features that some browsers lack, and that are used only after a test. */
const OPTIONAL = ["ImageDecoder", "navigator.connection", "navigator.setAppBadge", "navigator.vibrate", "trustedTypes"];

export default [
  { ignores: ["dist/", "npm/parts/seal.js"] },
  js.configs.recommended,
  {
    languageOptions: { globals: { ...globals.browser, ...globals.node } },
    rules: {
      "no-restricted-syntax": ["error", ...TRAPS],
      // `{ at, ...others }` is the plain way to leave one property out.
      "no-unused-vars": ["error", { ignoreRestSiblings: true }],
    },
  },
  { files: ["**/tests/**"], rules: { "no-restricted-syntax": ["error", ...TRAPS, READ_ONCE, FIXED_WAIT] } },
  { ignores: ["**/tests/**"], plugins: { errors }, rules: { "errors/explained": "error" } },
  {
    files: ["{client,e2ee,npm}/**"],
    ignores: ["**/tests/**"],
    rules: { "no-restricted-syntax": ["error", ...TRAPS, ...FOREIGN_TABLES, ...OUTBOX_WRITES] },
  },
  {
    ignores: ["**/tests/**", "client/media/blob-url.js"],
    rules: { "no-restricted-properties": ["error", RAW_BLOB_URL] },
  },
  { files: ["client/messages/**"], rules: { "no-restricted-syntax": ["error", ...TRAPS, ...OUTBOX_WRITES] } },
  { files: ["client/outbox/**"], rules: { "no-restricted-syntax": ["error", ...TRAPS, ...FOREIGN_TABLES] } },
  { files: ["client/**"], ignores: ["**/tests/**"], plugins: { layers }, rules: { "layers/downward": "error" } },
  {
    files: ["e2ee/**"],
    ignores: ["**/tests/**"],
    rules: { "no-restricted-imports": ["error", { patterns: [BEHIND_PORT] }] },
  },
  {
    files: ["chat/**"],
    ignores: ["chat/tests/**"],
    rules: {
      "no-restricted-syntax": ["error", ...TRAPS, ...FOREIGN_TABLES, ...OUTBOX_WRITES, ...UNTRANSLATED, LAZY_INSIDE],
      "no-restricted-imports": ["error", { patterns: [INSIDE] }],
    },
  },
  {
    files: ["{chat,client,e2ee,operator}/**"],
    ignores: ["**/tests/**"],
    plugins: { compat },
    settings: { polyfills: OPTIONAL },
    rules: { "compat/compat": "error" },
  },
  {
    files: ["{chat,client,e2ee,npm,operator}/**"],
    ignores: ["**/tests/**"],
    plugins: { timers },
    rules: { "timers/bounded": "error" },
  },
  ...folderOrder,
  { files: ["chat/sw.js"], languageOptions: { globals: globals.serviceworker } },
];
