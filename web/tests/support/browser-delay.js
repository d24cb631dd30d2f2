// Browser delay: the time that a browser makes of a timer's delay. Node.js takes each delay outside of the range as 1 ms.

/** Wraps a delay to a 32-bit integer, and takes a negative one as 0. */
export const browserDelay = (ms) => Math.max(ms | 0, 0);
