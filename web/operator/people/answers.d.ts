// Answers of the admin API about accounts and links. Times are milliseconds since 1970.

export interface AccountPage {
  users: Account[];
  /** Value of `after` for the next page. */
  next?: string;
}

export interface Account {
  user: string;
  name?: string;
  mail?: string;
  state: "active" | "locked" | "deleted";
  login: "password" | "passkey" | "issuer" | "token";
  devices: Device[];
  /** Empty for an operator. */
  invited_by?: string;
  may_not_invite?: boolean;
  /** End of a closed account. */
  erased_at?: number;
  also_locked?: boolean;
}

export interface Device {
  device: string;
  label?: string;
  last_seen_ms: number;
  connected: boolean;
}

export interface Invitation {
  id: string;
  /** Missing for an operator. */
  by?: string;
  note?: string;
  groups: { group: string; title: string }[];
  uses: number;
  used_by: string[];
  expires_at: number;
  state: "open" | "used" | "expired";
}

export interface Link {
  url: string;
  /** Rows of the QR code without a border. `1` is a dark module. */
  qr: string[];
  expires_at: number;
}

export interface AuditPage {
  enabled: boolean;
  /** The newest first. */
  events: AuditEvent[];
  /** Value of `before` for the next page. */
  next?: number;
}

export interface AuditEvent {
  /** In ISO 8601. */
  time: string;
  event: string;
  user?: string;
  by?: "user" | "operator";
  client?: string;
  device?: string;
  invitation?: string;
  report?: string;
  group?: string;
  file?: string;
  reason?: string;
  result?: string;
  /** Number of lost lines, in the event `lost`. */
  lines?: number;
}
