// Linter: the recommended rules of ESLint, and the order of the chat's folders. Types are checked by `tsc`.

import js from "@eslint/js";
import globals from "globals";

/** Folders of `chat/`, from top to bottom. A module imports only those of its own folder and of lower rows. */
const ROWS = [
  ["conversation"],
  ["list"],
  ["account"],
  ["people"],
  ["archive"],
  ["calls", "stories", "payments"],
  ["media"],
  ["encryption"],
  ["notifications"],
  ["messages"],
  ["demo"],
  ["ui"],
  ["i18n"],
];

/** Rules for static imports. `import()` may name any module, because it only loads a screen with its first use. */
const folderOrder = ROWS.flatMap((row, index) =>
  row.map((folder) => {
    const allowed = [folder, ...ROWS.slice(index + 1).flat()].map((name) => `${name}/`);
    const pattern = {
      regex: `^\\.\\./(?!\\.\\./|${allowed.join("|")})`,
      message: `chat/${folder} may import only lower folders. Move the shared part down, or pass it in.`,
    };
    return { files: [`chat/${folder}/*.js`], rules: { "no-restricted-imports": ["error", { patterns: [pattern] }] } };
  }),
);

export default [
  { ignores: ["dist/"] },
  js.configs.recommended,
  {
    languageOptions: { globals: { ...globals.browser, ...globals.node } },
    rules: {
      "no-empty": ["error", { allowEmptyCatch: true }],
      "no-restricted-syntax": [
        "error",
        {
          selector: "CallExpression[callee.property.name='waitForFunction'] > :function[async=true]",
          message:
            "`waitForFunction` takes any promise as true and does not wait. Use `eventually` with `page.evaluate`.",
        },
      ],
      // `{ at, ...others }` is the plain way to leave one property out.
      "no-unused-vars": ["error", { ignoreRestSiblings: true }],
    },
  },
  ...folderOrder,
  { files: ["chat/sw.js"], languageOptions: { globals: globals.serviceworker } },
];
