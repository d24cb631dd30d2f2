// Answers of the admin API about reports. The export of an account has the same forms.

import type { ReportSummary } from "../../client/protocol.js";
export type { ReportDetails, ReportedMessage, ReportSummary } from "../../client/protocol.js";

export interface ReportPage {
  items: ReportSummary[];
  /** Value of `after` for the next page. */
  next?: string;
}
