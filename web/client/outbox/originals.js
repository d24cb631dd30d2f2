// Originals: photos and videos with `askFirst` that the outbox has not prepared yet.
//
// Their contents have a table of their own in `media/files.js`, so that no version uploads one without the question.

import { parse } from "../model/row.js";

/** Whether the file of a message is still such an original. @param {{ kind?: string, body?: string, progress?: number }} message */
export const hasOriginal = ({ kind, body, progress }) =>
  kind === "media" && progress !== undefined && !!parse(body)?.consents;
