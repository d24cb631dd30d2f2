// Pebble: an ACME certificate authority on loopback. It validates names for real, and its DNS resolves all to 127.0.0.1.

import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { get } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { connect } from "node:tls";
import { reservePorts } from "../../client/tests/ports.js";
import { eventually } from "./eventually.js";
import { lacking, startServer, writeCertificate } from "./programs.js";

/** Reason to skip the tests, if any. */
export const skip = lacking("pebble", "pebble-challtestsrv", "openssl");

/** Turns off Pebble's random delays, refusals and reuse of validations. */
export const PREDICTABLE = { PEBBLE_VA_NOSLEEP: "1", PEBBLE_WFE_NONCEREJECT: "0", PEBBLE_AUTHZREUSE: "0" };

/**
 * Starts the authority.
 *
 * @param {{ tlsPort: number, lifetime?: number }} options `tlsPort` replaces port 443 in validations. `lifetime` is that of
 *   the certificates, in seconds. Nodes renew them after two thirds of it.
 */
export async function startPebble({ tlsPort, lifetime = 90 * 86_400 }) {
  const folder = await mkdtemp(join(tmpdir(), "rookery-pebble-"));
  const { first, release } = await reservePorts();
  const address = (/** @type {number} */ offset) => `127.0.0.1:${first + offset}`;
  const { certificate, key } = await writeCertificate(folder);
  const [file, issuerFile] = [join(folder, "pebble.json"), join(folder, "issuer.pem")];
  const pebble = {
    listenAddress: address(0),
    managementListenAddress: address(1),
    certificate,
    privateKey: key,
    httpPort: first + 4,
    tlsPort,
    certificateValidityPeriod: lifetime,
  };
  await writeFile(file, JSON.stringify({ pebble }));
  const onlyDns = ["-http01=", "-https01=", "-tlsalpn01=", "-defaultIPv6=", "-defaultIPv4=127.0.0.1"];
  const dns = await startServer(
    "pebble-challtestsrv",
    [...onlyDns, "-dns01", address(2), "-management", address(3)],
    first + 2,
  );
  const run = () => startServer("pebble", ["-config", file, "-dnsserver", address(2)], first, PREDICTABLE);
  let server = await run();
  const ca = await readFile(certificate);
  // The management port can open later than the other one.
  const [root] = await eventually(() =>
    once(get(`https://${address(1)}/roots/0`, { ca }), "response").catch(() => undefined),
  );
  const issuer = await text(root);
  await writeFile(issuerFile, issuer);
  const directory = `https://${address(0)}/dir`;
  return {
    directory,
    /** Path for `acme.root_certificate`. */
    rootCertificate: certificate,
    /** Section of `cluster.toml`. */
    settings: `[acme]\ndirectory = "${directory}"\nroot_certificate = ${JSON.stringify(certificate)}\n`,
    /** Root of the issued certificates, in PEM format. */
    issuer,
    issuerFile,
    output: () => server.output(),
    /** Ends the authority until `up`. */
    down: () => server.stop(),
    /** Starts the authority without its accounts, and with another root than `issuer`. */
    async up() {
      server = await run();
    },
    async stop() {
      await Promise.all([server.stop(), dns.stop(), release()]);
      await rm(folder, { recursive: true });
    },
  };
}

/**
 * Returns the certificate that a port of loopback shows for a name, without checking it. Nothing if the handshake fails.
 *
 * @param {number} port @param {string} servername @returns {Promise<import("node:crypto").X509Certificate | undefined>}
 */
export const servedCertificate = (port, servername) =>
  new Promise((resolve) => {
    const socket = connect({ host: "127.0.0.1", port, servername, rejectUnauthorized: false }, () => {
      resolve(socket.getPeerX509Certificate());
      socket.destroy();
    }).on("error", () => resolve(undefined));
  });
