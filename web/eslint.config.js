// Linter: the recommended rules of ESLint. Types are checked by `tsc`.

import js from "@eslint/js";
import globals from "globals";

export default [
  { ignores: ["dist/"] },
  js.configs.recommended,
  {
    languageOptions: { globals: { ...globals.browser, ...globals.node } },
    rules: {
      "no-empty": ["error", { allowEmptyCatch: true }],
      "no-restricted-syntax": ["error", {
        selector: "CallExpression[callee.property.name='waitForFunction'] > :function[async=true]",
        message: "`waitForFunction` takes any promise as true and does not wait. Use `eventually` with `page.evaluate`.",
      }],
      // `{ at, ...others }` is the plain way to leave one property out.
      "no-unused-vars": ["error", { ignoreRestSiblings: true }],
    },
  },
  { files: ["chat/sw.js"], languageOptions: { globals: globals.serviceworker } },
];
