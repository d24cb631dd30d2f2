//! Report forms: bodies of the requests and answers.

use actors::ids::{Conversation, MessageId, Timestamp, UserId};
use actors::message::moderation::{RETENTION, Report, ReportId, RevealedMessage, Summary};
use rookery_client::media::Attachment;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::api::{Code, Problem, input};
use crate::protocol::names;
use crate::protocol::schemas::{Cid, Conv, Mid, User};

/// Categories of a complaint.
const REASONS: [&str; 4] = ["spam", "abuse", "illegal", "other"];
/// Maximum length of a comment, in characters.
const COMMENT_MAX: usize = 1_000;
/// Maximum number of messages in a report.
const MESSAGES_MAX: usize = 50;
/// Maximum size of a report in bytes: twice the longest message.
const BYTES_MAX: usize = 64 << 10;
/// Latest time of a message: the end of the year 9999.
const TIME_MAX: u64 = 253_402_300_799_999;

/// Complaint about a user or a group.
#[derive(Deserialize, ToSchema)]
pub(super) struct CreateReportRequest<'a> {
    /// Idempotency key. Required unless the request has an `Idempotency-Key` header.
    #[serde(borrow)]
    #[schema(value_type = Cid, required = false)]
    pub(super) cid: Option<&'a RawValue>,
    /// Reported user or group.
    #[serde(borrow)]
    #[schema(value_type = Conv)]
    conv: Option<&'a RawValue>,
    /// Category: `spam`, `abuse`, `illegal` or `other`.
    #[serde(borrow)]
    #[schema(value_type = String, pattern = "^(spam|abuse|illegal|other)$")]
    reason: Option<&'a RawValue>,
    /// Reporter's comment, at most 1000 characters.
    #[serde(borrow)]
    #[schema(value_type = Option<String>, max_length = 1000)]
    comment: Option<&'a RawValue>,
    /// Messages that the reporter reveals to the operator, at most 50.
    #[serde(borrow)]
    #[schema(value_type = Option<Vec<ReportedMessage>>)]
    messages: Option<&'a RawValue>,
}

/// Message in clear text, as a reporter quotes it. The server cannot verify any field.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ReportedMessage {
    /// Author of the message.
    #[schema(value_type = User)]
    pub from: String,
    /// Text or caption. Can be empty.
    pub text: String,
    /// Time of the message, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<u64>,
    /// Id of the message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Mid>)]
    pub mid: Option<String>,
    /// Attached file with its key: the object in the body of a message of the kind `media`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub file: Option<Attachment>,
}

/// Stored report.
#[derive(Serialize, ToSchema)]
pub(super) struct NewReport {
    /// Id under which the operator sees the report.
    pub(super) id: String,
}

/// Open report without its texts.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ReportSummary {
    /// Id of the report.
    pub id: String,
    /// User who has sent the report.
    #[schema(value_type = User)]
    pub reporter: String,
    /// Reported user or group.
    #[schema(value_type = Conv)]
    pub conv: String,
    /// Category of the complaint.
    pub reason: String,
    /// Number of revealed messages.
    pub message_count: usize,
    /// Number of revealed files.
    pub file_count: usize,
    /// Time of the report, in milliseconds since the Unix epoch.
    pub created_at: u64,
    /// Time of the report's deletion, in milliseconds since the Unix epoch.
    pub expires_at: u64,
}

/// Open report.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ReportDetails {
    /// Reporter, subject and times.
    #[serde(flatten)]
    pub summary: ReportSummary,
    /// Reporter's comment. Can be empty.
    pub comment: String,
    /// Messages as the reporter quotes them.
    pub unverified_messages: Vec<ReportedMessage>,
}

impl CreateReportRequest<'_> {
    /// Checks the request, and returns its report.
    pub(super) fn report(&self, reporter: &UserId) -> Result<Report, Problem> {
        let conv = input::name("conv", names::conversation(&input::text("conv", self.conv)?))?;
        if conv.owner() == *reporter {
            return Err(Problem::field("conv", "must name another user or a group"));
        }
        let reason = input::text("reason", self.reason)?;
        if !REASONS.contains(&reason.as_str()) {
            return Err(Problem::field(
                "reason",
                &format!("must be one of {}", REASONS.join(", ")),
            ));
        }
        let comment = input::optional_text("comment", self.comment)?.unwrap_or_default();
        if comment.chars().count() > COMMENT_MAX {
            let must = format!("must have at most {COMMENT_MAX} characters");
            return Err(Problem::field("comment", &must));
        }
        let messages = self.messages()?;
        if let Conversation::User(other) = &conv
            && messages.iter().any(|one| one.from != *other && one.from != *reporter)
        {
            return Err(Problem::field("messages", "must be from the reported user or from you"));
        }
        let (reason, comment) = (reason.into(), comment.trim().into());
        let report = Report { conv, reason, comment, messages };
        if report.messages.len() > MESSAGES_MAX || report.weight() > BYTES_MAX {
            let detail = format!(
                "a report has at most {MESSAGES_MAX} messages and {BYTES_MAX} bytes; send fewer messages"
            );
            return Err(Problem::new(Code::TooLarge, detail).of("messages"));
        }
        Ok(report)
    }

    fn messages(&self) -> Result<Vec<RevealedMessage>, Problem> {
        let wrong =
            |why| Problem::field("messages", &format!("must be an array of messages: {why}"));
        let messages: Vec<ReportedMessage> =
            serde_json::from_str(self.messages.map_or("[]", RawValue::get))
                .map_err(|error| wrong(error.to_string()))?;
        messages.into_iter().map(|one| one.checked().map_err(wrong)).collect()
    }
}

impl ReportedMessage {
    /// Returns the form to store, or a description of the wrong field.
    fn checked(self) -> Result<RevealedMessage, String> {
        let from =
            UserId::parse(&self.from).map_err(|bad| format!("`from` must be {}", bad.shape))?;
        let mid = self.mid.as_deref().map(MessageId::parse).transpose();
        let mid = mid.map_err(|bad| format!("`mid` must be {}", bad.shape))?;
        if self.at.is_some_and(|at| at > TIME_MAX) {
            return Err("`at` must be in milliseconds since the Unix epoch".to_owned());
        }
        // Previews would fill the report, and operators do not see them.
        let file = self.file.map(|file| Attachment { thumb: None, wave: None, ..file }.body());
        if let Some(file) = &file {
            Attachment::parse(file).map_err(|error| format!("`file`: {error}"))?;
        }
        let (text, at) = (self.text.into(), self.at.map(Timestamp));
        Ok(RevealedMessage { from, text, at, mid, file: file.map(Into::into) })
    }

    fn of(stored: RevealedMessage) -> Self {
        Self {
            from: stored.from.to_string(),
            text: stored.text.into(),
            at: stored.at.map(|at| at.0),
            mid: stored.mid.map(|mid| mid.to_string()),
            file: stored.file.and_then(|file| Attachment::parse(&file).ok()),
        }
    }
}

impl ReportSummary {
    pub(super) fn of(reporter: &UserId, summary: Summary) -> Self {
        Self {
            id: ReportId { reporter: reporter.clone(), key: summary.key }.to_string(),
            reporter: reporter.to_string(),
            conv: summary.conv.to_string(),
            reason: summary.reason.into(),
            message_count: summary.messages,
            file_count: summary.files,
            created_at: summary.created_at.0,
            expires_at: summary.created_at.after(RETENTION).0,
        }
    }
}

impl ReportDetails {
    pub(super) fn of(summary: ReportSummary, report: Report) -> Self {
        let unverified_messages = report.messages.into_iter().map(ReportedMessage::of).collect();
        Self { summary, comment: report.comment.into(), unverified_messages }
    }
}
