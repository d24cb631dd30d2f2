// Login by a recovery code: its spare key signs a challenge. The code itself stays on the device.

import { Nodes } from "../../client/encryption-port.js";
import { sign } from "../device-chain.js";
import { seedOf } from "./spare-code.js";
import { deriveSpare } from "./spare-key.js";

/** Returns a login for `chat.signIn`. @param {string | readonly string[]} url @param {string} user @param {string} code */
export async function codeLogin(url, user, code) {
  const { name, keys } = await deriveSpare(user, await seedOf(code));
  const nodes = new Nodes(url);
  /** @param {{ device: string, label?: string }} given */
  const answerChallenge = async (given) => {
    const { challenge } = await nodes.call("POST /v1/recover/challenge", {});
    const text = `rookery recover 1\nuser ${user}\ndevice ${given.device}\nchallenge ${challenge}\n`;
    const signature = (await sign(text, name, keys)).trimEnd().split(" ").at(-1) ?? "";
    return (await nodes.call("POST /v1/recover", { user, ...given, challenge, signature })).token;
  };
  /** @type {typeof answerChallenge} */
  const issue = (given) =>
    answerChallenge(given).catch((error) => {
      // The library has repeated a request whose answer was lost.
      if (error.fault?.reason === "used") return answerChallenge(given);
      throw error;
    });
  return { user, issue };
}
