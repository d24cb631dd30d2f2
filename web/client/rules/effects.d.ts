// Effects: values that the rules take and return.

/** Effect to carry out. */
export type Effect =
  /** Open a socket. With `renew`, get a new token first. Then call `dialed` or `dialFailed`. */
  | { do: "dial"; renew: boolean }
  /** Close the socket, and ignore all of its later events. */
  | { do: "hangUp" }
  /** Use this address for the next `dial`. */
  | { do: "prefer"; url: string }
  /** Addresses of nodes for later connections. */
  | { do: "learn"; urls: string[] }
  /** Send the frame. */
  | { do: "write"; frame: Frame }
  /** The client has logged in. Event `n + 1` comes next. `head` is the number of the newest event in the log. */
  | { do: "connected"; node: string; n: number; head: number; epoch: string; resumed: boolean }
  /**
   * The connection ended, or an attempt failed. The next attempt follows in `retryIn` ms. Without `retryIn`, the client
   * has stopped for good.
   */
  | { do: "disconnected"; why: Why; retryIn?: number }
  /**
   * The stored position is lost. Follows `connected`, which has the next one. `docs/protocol/delivery.md` says what to
   * reload for each `reason`.
   */
  | { do: "fresh"; n: number; reason: string }
  /**
   * An event for the application: each numbered event once and in order, and the others as they arrive. Also an `err`
   * frame that answers no request of the application.
   */
  | { do: "tell"; frame: Frame }
  /** The messages of a conversation wait, because a limit is reached. */
  | { do: "delayed"; conv: string; fault: Fault }
  /** Result of a message. */
  | { do: "answer"; cid: string; ok?: any; err?: Fault }
  /** Result of a request, by the ticket that `ask` returned. */
  | { do: "reply"; ticket: number; ok?: any; err?: Fault };

/** Cause of a lost connection or of a failed attempt. */
export type Why =
  | { is: "closed"; code: number; reason: string }
  /** The node refused the login. */
  | { is: "refused"; fault: Fault }
  | { is: "unreachable" }
  /** The node sent nothing for too long. */
  | { is: "silent" }
  /** The node is stopping. */
  | { is: "goAway" }
  /** The application called `shut`. */
  | { is: "asked" };

/** Frame of the protocol, as `JSON.parse` returns it. */
export interface Frame {
  id?: string;
  op?: string;
  re?: string | null;
  ok?: any;
  err?: Fault;
  n?: number;
  mark?: number;
  ev?: string;
  d?: any;
}

export interface Fault {
  code: string;
  message: string;
  retry: boolean;
  retry_after_ms?: number;
  limit?: string;
}

/** Message to send: the parameters of `send`. Every retry uses the same `cid`. */
export interface SendRequest {
  to: string;
  cid: string;
  kind: string;
  body: string;
  [field: string]: unknown;
}

/** Number and mark of the newest stored event, and id of the log. */
export interface Position {
  n: number;
  mark?: number;
  epoch: string;
}

/** Settings of the state machine. */
export interface Settings {
  /** Name of this device. */
  device: string;
  /** Whether the client can get a new token itself. */
  renewable: boolean;
  /** Number of nodes that are tried in turn. Default: 1. */
  nodes?: number;
  /** Maximum number of unanswered messages of a conversation on one connection. Others wait. Default: 32. */
  window?: number;
  /** Maximum number of messages in the outbox. Further ones are refused. Default: 10,000. */
  outboxMax?: number;
}
