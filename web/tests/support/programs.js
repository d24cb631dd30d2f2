// Programs: starts and stops the servers that a test needs, such as a node, a proxy or a certificate authority.

import { execFile, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { connect } from "node:net";
import { delimiter, join } from "node:path";
import { promisify } from "node:util";
import { eventually } from "./eventually.js";

const PATH = `${process.env.PATH}${delimiter}/usr/sbin`;

/** Returns the path of a program, if it is installed. @param {string} name */
export const pathOf = (name) =>
  PATH.split(delimiter)
    .map((folder) => join(folder, name))
    .find(existsSync);

/** Returns the reason to skip a test if one of these programs is missing. @param {string[]} names */
export function lacking(...names) {
  const missing = names.find((name) => !pathOf(name));
  return missing ? `${missing} is not installed` : false;
}

/**
 * Starts a program, and waits until it listens on a port of loopback.
 *
 * @param {string} program @param {string[]} options @param {number} port @param {Record<string, string>} [variables]
 */
export async function startServer(program, options, port, variables) {
  const child = spawn(program, options, { env: { PATH, ...variables }, stdio: ["ignore", "pipe", "pipe"] });
  const ended = new Promise((resolve) => child.once("close", resolve));
  let text = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (part) => {
      text += part;
    });
  }
  await eventually(() => {
    if (child.exitCode !== null) throw new Error(`${program} has ended: ${text}`);
    return isListening(port);
  }).catch((error) => {
    child.kill();
    throw error;
  });
  return {
    child,
    output: () => text,
    /** @param {NodeJS.Signals} [signal] */
    async stop(signal = "SIGKILL") {
      child.kill(signal);
      await ended;
    },
  };
}

/** Writes a self-signed certificate for a name and an IP address, and returns the paths. @param {string} folder */
export async function writeCertificate(folder, address = "127.0.0.1", name = "localhost") {
  const [certificate, key] = [join(folder, "fullchain.pem"), join(folder, "privkey.pem")];
  await promisify(execFile)("openssl", [
    ..."req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost".split(" "),
    ...`-addext subjectAltName=DNS:${name},IP:${address} -addext basicConstraints=critical,CA:FALSE`.split(" "),
    ...["-out", certificate, "-keyout", key],
  ]);
  return { certificate, key };
}

/** @param {number} port @returns {Promise<boolean>} */
const isListening = (port) =>
  new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1", () => {
      socket.destroy();
      resolve(true);
    }).on("error", () => resolve(false));
  });
