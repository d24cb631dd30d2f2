// Seeded orders of a device's messages end right.

import { testSeeds } from "./orders.js";

testSeeds(5_001, 10_000);
