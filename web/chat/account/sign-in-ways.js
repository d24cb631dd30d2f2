// Sign-in ways: the buttons beside the form with name and password.

import { signOnButton } from "./sign-on.js";

/** @import { SignInOptions } from "../ui/sign-in-options.js" */
/** @import { SignIn } from "./sign-in.js" */

/** Each returns its button, if the server offers that way. @type {((page: SignIn, options: SignInOptions) => HTMLElement | undefined)[]} */
const WAYS = [signOnButton];

/** @param {SignIn} page @param {SignInOptions} options */
export const otherWays = (page, options) => WAYS.flatMap((way) => way(page, options) ?? []);
