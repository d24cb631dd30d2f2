// Earlier address of the memory store, which releases have documented. The present library never imports this module.

export { REASON, memoryStore } from "./storage/memory-store.js";
