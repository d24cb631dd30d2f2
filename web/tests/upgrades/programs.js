// Program of the previous release, for the tests in which it runs: its path as `previous`, or a reason to `skip`.

import { skip } from "../../client/tests/cluster.js";

const previous = process.env.ROOKERY_PREVIOUS;

export const PREVIOUS = {
  previous,
  skip: skip || (!previous && "ROOKERY_PREVIOUS is not set; `.ci/build-previous` prints its value"),
};
