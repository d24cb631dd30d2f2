// Operator: names the person who runs the server in texts, if the server has the setting `admin.name`.
// The name arrives with the sign-in options, so a text with it is made when it is shown. It is stored for later starts.

import { t } from "./translation.js";

/** Key of the stored name. */
const STORED = "operator-name";

let name = "";
try {
  name = localStorage.getItem(STORED) ?? "";
} catch {
  // A worker has no such storage, and a browser may refuse it.
}

/** @param {string} value Empty if the server names nobody. */
export function setOperatorName(value) {
  if (value === name) return;
  name = value;
  try {
    localStorage.setItem(STORED, name);
  } catch {
    // The name then lasts until the page closes.
  }
}

/** Returns the values for a phrase that names the operator. */
export const operator = () => ({ isNamed: name !== "", name });

/** Adds whom to contact about a problem that only the operator can solve. @param {string} problem Whole sentences. */
export const withContact = (problem) =>
  t("{problem} {isNamed, select, true {Contact {name}.} other {Contact the server admin.}}", {
    problem,
    ...operator(),
  });
