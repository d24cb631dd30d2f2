// Seeds of the orders that each run of the checks takes.

/** Each seed that has ever failed. They run first, because they find a planted bug soonest. */
const FAILED = [
  19, 79, 202, 217, 303, 1499, 1707, 1750, 1955, 1961, 2050, 2141, 2206, 2516, 2937, 3047, 3066, 3176, 3375, 3614, 3632,
  3694, 3936, 4016, 4026, 4136, 4581, 4457, 4484, 4776, 4789, 5478, 6197, 6222, 6593, 6626, 6755, 6900, 7193, 7214,
  7408, 7500, 7638, 7908, 7990, 8577, 8590, 8830, 9158, 9168, 9391, 9393, 9567, 9727, 9875, 231166625, 231167970,
  231168651, 231865520, 231166305, 231165842, 231865472, 231170063, 231166061, 334796049, 334796543, 335396460,
  382451700, 382849503, 68928146, 69327876, 5007059, 5007424, 6005206, 7001976, 7002394, 442988924, 8100600, 8201966,
  788620357, 668003452, 668799979, 601739,
];

/** Each seed that has ever failed with tabs of this tree and of a release in turns. */
export const MIXED_SEEDS = [5000921, 5003366, 5004999, 8201966];

export const CHECKED_SEEDS = new Set([...FAILED, ...Array.from({ length: 950 }, (_, index) => index + 1)]);
