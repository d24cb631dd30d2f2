// Programs of releases, for the tests in which they run. Each has its path as `previous`, or a reason to `skip`.

import { skip } from "../../client/tests/cluster.js";

function namedBy(variable, build) {
  const previous = process.env[variable];
  return { previous, skip: skip || (!previous && `${variable} is not set; \`${build}\` prints its value`) };
}

export const PREVIOUS = namedBy("ROOKERY_PREVIOUS", ".ci/build-previous");
export const VERSION_0_5 = namedBy("ROOKERY_0_5", ".ci/build-previous 8d7a04cc");
export const VERSION_0_4 = namedBy("ROOKERY_0_4", ".ci/build-previous 3df33584");
export const VERSION_0_3 = namedBy("ROOKERY_0_3", ".ci/build-previous 26a0a579");
export const VERSION_0_2 = namedBy("ROOKERY_0_2", ".ci/build-previous aa3ab08");
