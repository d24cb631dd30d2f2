// Test build: the cargo commands and the environment that `.ci/run` and `.ci/search` share, so that one build serves both.

import { join } from "node:path";
import { WEB } from "./test-files.js";

export const ROOT = join(WEB, "..");
export const TARGET = join(ROOT, "target");

/** Line of the shell that builds both tiers, and the three examples that web tests run. */
export const TEST_BUILD = `cargo test --workspace --locked --no-run && cargo long-tests --locked --no-run &&
  cargo build --workspace --locked --example chat --example device --example hello`;

export const TEST_ENVIRONMENT = {
  // The files for a faster second build would cost more time and space than they save here.
  CARGO_INCREMENTAL: "0",
  ROOKERY_REQUIRE_CHAT: "1",
  ROOKERY_ALL_CASES: "1",
  ROOKERY: join(TARGET, "debug/rookery"),
  MOTO_SERVER: join(TARGET, "moto/bin/moto_server"),
  BOT_PYTHON: join(TARGET, "bots/bin/python"),
};
