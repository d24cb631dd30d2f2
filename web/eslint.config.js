// Linter: the recommended rules of ESLint, the globals of the oldest browsers, and the order of the chat's folders. Types are checked by `tsc`.

import js from "@eslint/js";
import compat from "eslint-plugin-compat";
import globals from "globals";

/** Folders of `chat/`, from top to bottom. A module imports only those of its own folder and of lower rows. */
const ROWS = [
  ["shares"],
  ["conversation"],
  ["list", "requests"],
  ["emoji", "cards"],
  ["recovery"],
  ["account"],
  ["people"],
  ["archive"],
  ["calls", "stories", "payments"],
  ["media", "previews"],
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

/** Features that some browsers lack, and that are used only after a test. */
const OPTIONAL = ["navigator.connection", "navigator.setAppBadge", "navigator.vibrate", "trustedTypes"];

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
    files: ["chat/**"],
    ignores: ["chat/tests/**"],
    rules: {
      "no-restricted-syntax": ["error", ...TRAPS, ...UNTRANSLATED, LAZY_INSIDE],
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
  ...folderOrder,
  { files: ["chat/sw.js"], languageOptions: { globals: globals.serviceworker } },
];
