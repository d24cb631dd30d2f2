// Linter of the styles: refuses what one of the oldest browsers lacks, by MDN's data, and the expensive forms of `:has()`.

/** Properties that need a prefix in Safari. The bundler adds it for the chat, or the source has it. */
const PREFIXED = ["backdrop-filter", "box-orient", "line-clamp", "text-size-adjust", "user-select"];

/** Properties without which a page only looks plainer, or for which a script stands in. */
const OPTIONAL = [
  ...[
    "field-sizing",
    "font-variant-emoji",
    "forced-color-adjust",
    "interpolate-size",
    "overflow-anchor",
    "resize",
    "scrollbar-color",
    "scrollbar-width",
  ],
  ...["-webkit-tap-highlight-color", "-webkit-touch-callout", "-webkit-user-drag"],
];

/** Parts of controls that only some engines have. Each needs a rule of its own. */
const PARTS = ["-moz-progress-bar", "-webkit-progress-bar", "-webkit-progress-value", "-webkit-search-cancel-button"];

const features = [
  ...[...PREFIXED, ...OPTIONAL].map((name) => `properties.${name}`),
  ...PARTS.map((name) => `selectors.${name}`),
];

export default {
  plugins: ["stylelint-browser-compat", "./tools/has-rule.js"],
  rules: {
    "rookery/cheap-has": true,
    "plugin/browser-compat": [true, { allow: { features, partialImplementation: true, prefix: false } }],
  },
};
