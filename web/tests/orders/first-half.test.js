// Seeded orders of a device's messages end right.

import { testSeeds } from "./orders.js";

testSeeds(1, 5_000);
