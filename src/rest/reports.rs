//! Reports: users send them, and operators list, read and close them.
//!
//! Promises  only operators and the reporter can read a report. A list is complete.
//! Never     tells the reported side, or writes the text of a report into a log.

pub(super) mod forms;

use std::sync::Arc;

use actors::ids::{Conversation, UserId};
use actors::message::Refusal;
use actors::message::moderation::{Call, OwnerKind, ReportId};
use actors::packet::{ChangeReports, GetGroup, GetProfile, GetReport, ListReports};
use axum::body::Body;
use axum::extract::{self, Path, State};
use axum::http::{Request, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use futures_util::stream::{self, StreamExt, TryStreamExt};

use crate::api::{ASKED_AT_ONCE, Code, ListPage, Position, Problem, input};
use crate::audit;
use crate::rest::Rest;
use crate::rest::authentication::Authenticated;
use forms::{CreateReportRequest, NewReport, ReportDetails, ReportSummary};

/// Reports a user or a group to the operator. Requires `cid` or an `Idempotency-Key` header.
///
/// The operator can read the comment, the messages and their files: tell the user before sending.
/// The reported party is not notified. A report is kept until it is closed, for at most 90 days.
///
/// Fails with 413 `too_large` beyond 100 open reports or 512 KiB per user.
#[utoipa::path(
    post,
    path = "/v1/reports",
    operation_id = "create_report",
    tag = "users",
    request_body(
        content = CreateReportRequest,
        example = json!({
            "cid": "report-1",
            "conv": "u:bob",
            "reason": "spam",
            "messages": [{"from": "bob", "text": "You have won a prize"}],
        }),
    ),
    responses((status = 201, description = "The report is stored.", body = NewReport)),
    extensions(("x-codes" = json!(["not_found", "conflict", "too_large"]))),
)]
pub(super) async fn create(
    State(rest): State<Arc<Rest>>,
    Authenticated(reporter): Authenticated,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let key = input::idempotency_key(request.headers())?;
    let (bytes, _permit) = rest.body(request).await?;
    let form: CreateReportRequest<'_> = input::object(&bytes)?;
    let id = ReportId::made_by(reporter, &input::cid(form.cid, key)?);
    let report = form.report(&id.reporter)?;
    check_existence(&rest, &report.conv, id.reporter.clone()).await?;
    change(&rest, &id.reporter, Call::Create(id.key, report)).await?;
    metrics::counter!("rookery_reports_total").increment(1);
    let created = Json(NewReport { id: id.to_string() });
    Ok((StatusCode::CREATED, Extension(id), created).into_response())
}

/// Returns the open reports of a user, for the export of the account.
pub(super) async fn of_user(rest: &Rest, user: &UserId) -> Result<Vec<ReportDetails>, Refusal> {
    let open = rest.accounts.ask(user, ListReports).await?;
    let mut reports = Vec::new();
    for summary in open {
        match details(rest, &ReportId { reporter: user.clone(), key: summary.key }).await {
            // The operator has closed the report meanwhile.
            Err(Refusal::NotFound) => {}
            report => reports.push(report?),
        }
    }
    Ok(reports)
}

/// Lists the open reports, in the order of their reporters.
#[utoipa::path(
    get,
    path = "/admin/reports",
    operation_id = "list_reports",
    tag = "moderation",
    params((
        "after" = Option<String>, Query,
        description = "Value of `next` from the previous page.",
    )),
    responses((status = 200, description = "One page.", body = ListPage<ReportSummary>)),
)]
pub(super) async fn list(
    State(rest): State<Arc<Rest>>,
    extract::Query(position): extract::Query<Position>,
) -> Result<Json<ListPage<ReportSummary>>, Problem> {
    let ListPage { items, next } = position.owners(&rest.accounts, OwnerKind::Reports).await?;
    let reporters: Vec<UserId> = items.iter().filter_map(UserId::user_of_reports).collect();
    let lists = stream::iter(reporters).map(|reporter| listed(&rest, reporter));
    Ok(Json(ListPage { items: lists.buffered(ASKED_AT_ONCE).try_concat().await?, next }))
}

/// Returns an open report.
#[utoipa::path(
    get,
    path = "/admin/reports/{report}",
    operation_id = "show_report",
    tag = "moderation",
    params(("report" = String, Path, description = "Id of the report.")),
    responses((status = 200, description = "The report.", body = ReportDetails)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn show(
    State(rest): State<Arc<Rest>>,
    Path(id): Path<String>,
) -> Result<Json<ReportDetails>, Problem> {
    details(&rest, &named(&id)?).await.map(Json).map_err(of_report)
}

/// Closes a report, and deletes its content.
#[utoipa::path(
    delete,
    path = "/admin/reports/{report}",
    operation_id = "close_report",
    tag = "moderation",
    params(("report" = String, Path, description = "Id of the report.")),
    responses((status = 204, description = "The report is closed.")),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn close(
    State(rest): State<Arc<Rest>>,
    Path(id): Path<String>,
) -> Result<StatusCode, Problem> {
    let id = named(&id)?;
    change(&rest, &id.reporter, Call::Close(id.key)).await.map_err(of_report)?;
    Ok(StatusCode::NO_CONTENT)
}

/// Refuses a user or a group that has never existed. A block, a removal from the group or the
/// deletion of the account must not prevent a report.
async fn check_existence(rest: &Rest, conv: &Conversation, by: UserId) -> Result<(), Problem> {
    let found = match conv {
        Conversation::User(user) => rest.accounts.ask(user, GetProfile { by }).await.map(drop),
        Conversation::Group(group) => rest.accounts.ask(group, GetGroup { by }).await.map(drop),
    };
    if found == Err(Refusal::NotFound) {
        let detail = "no such user or group; check `conv`";
        return Err(Problem::new(Code::NotFound, detail).of("conv"));
    }
    Ok(())
}

async fn change(rest: &Rest, reporter: &UserId, call: Call) -> Result<(), Refusal> {
    rest.accounts.ask(reporter, ChangeReports { call: Box::new(call) }).await
}

async fn listed(rest: &Rest, reporter: UserId) -> Result<Vec<ReportSummary>, Refusal> {
    let open = rest.accounts.ask(&reporter, ListReports).await?;
    Ok(open.into_iter().map(|summary| ReportSummary::of(&reporter, summary)).collect())
}

async fn details(rest: &Rest, id: &ReportId) -> Result<ReportDetails, Refusal> {
    let (summary, report) = rest.accounts.ask(&id.reporter, GetReport { key: id.key }).await?;
    Ok(ReportDetails::of(ReportSummary::of(&id.reporter, summary), report))
}

fn named(id: &str) -> Result<ReportId, Problem> {
    let id = ReportId::parse(id)?;
    audit::about(&id.reporter);
    Ok(id)
}

fn of_report(refusal: Refusal) -> Problem {
    let detail = "no open report has this id; `rookery reports` lists the open ones";
    match refusal {
        Refusal::NotFound => Problem::new(Code::NotFound, detail).of("report"),
        refusal => refusal.into(),
    }
}
