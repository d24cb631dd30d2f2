// Rule for stylelint: refuses the forms of `:has()` with which a small change restyles a large part of the page.
//
// Chromium keeps one list of all that follows any `:has()`. When an element with such a rule may be affected, it restyles all
// its descendants on that list. For an ancestor of the messages, that is the case after each new message.

import stylelint from "stylelint";

const ruleName = "rookery/cheap-has";

/** Elements that contain all messages, or all chats. */
const LARGE = new Set([
  ...[":root", "html", "body", "main", ".app", ".place", "talk-list", "nav", ".talks"],
  ...["talk-view", "message-list", ".scroll", '[role="log"]', ".rows", ".selecting"],
]);
const SIMPLE = /\[[^\]]*\]|[.#:]*[\w-]+/g;
const COMBINATOR = /[\s>+~]/;

/** Returns the index at which a walk meets a sign outside of brackets, or leaves its own. @param {string} text @param {number} start @param {1 | -1} step @param {RegExp} sign */
function scan(text, start, step, sign) {
  let index = start;
  for (let depth = 0; text[index] !== undefined; index += step) {
    if ("([".includes(text[index])) depth += step;
    else if (")]".includes(text[index])) depth -= step;
    else if (!depth && sign.test(text[index])) break;
    if (depth < 0) break;
  }
  return index;
}

/**
 * Returns the simple selectors of the element that has a pseudo-class, and whether another element follows it. Leaves
 * `:is()` and `:not()` on its way.
 *
 * @param {string} selector @param {number} index Place of the pseudo-class. @returns {{ names: string[], isFollowed: boolean }}
 */
function subjectAt(selector, index) {
  const [start, end] = [scan(selector, index - 1, -1, /[\s>+~,]/) + 1, scan(selector, index, 1, /[\s>+~,]/)];
  const names = [...(selector.slice(start, index).match(SIMPLE) ?? [])];
  const isFollowed = !!selector.slice(end, scan(selector, end, 1, /,/)).trim();
  const bracket = scan(selector, index - 1, -1, /\(/);
  if (bracket < 0) return { names, isFollowed };
  const outer = subjectAt(selector, selector.lastIndexOf(":", bracket));
  return { names: [...names, ...outer.names], isFollowed: isFollowed || outer.isFollowed };
}

/** Returns why a selector is expensive, if it is. @param {string} selector @param {boolean} hasNestedRules */
function faultOf(selector, hasNestedRules) {
  for (const { 0: found, index } of selector.matchAll(/:has\(/gi)) {
    const { names, isFollowed } = subjectAt(selector, index);
    if (isFollowed || hasNestedRules) return "a combinator follows `:has()`";
    const inner = selector.slice(index + found.length, scan(selector, index + found.length, 1, /\)/));
    // Changes inside an element do not concern a question about its siblings.
    if (inner.split(",").every((part) => /^\s*[+~]/.test(part) && !COMBINATOR.test(part.trim().slice(1).trim())))
      continue;
    const large = names.find((name) => LARGE.has(name));
    if (large) return `\`:has()\` looks into \`${large}\``;
    if (names.every((name) => name.startsWith(":"))) return "`:has()` looks into each element";
  }
  return undefined;
}

/** @type {stylelint.RuleBase} */
const check = () => (root, result) =>
  void root.walkRules((node) => {
    let hasNestedRules = false;
    node.walkRules(() => void (hasNestedRules = true));
    for (const selector of node.selectors) {
      const fault = faultOf(selector, hasNestedRules);
      if (fault) stylelint.utils.report({ ruleName, result, node, message: `${fault}: set a class for this state` });
    }
  });

export default stylelint.createPlugin(ruleName, Object.assign(check, { ruleName, messages: {} }));
