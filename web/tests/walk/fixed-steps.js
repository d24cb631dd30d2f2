// Fixed steps: a walk that a test writes down.

/** Ann does each action with her first device, in the group, and with the newest message. */
export const stepsFrom = (...actions) =>
  actions.map((action, id) => ({ id, action, user: 0, device: 0, tab: 0, conv: 0, pick: 0, pauses: true }));
