//! `rookery reports`: lists, shows and closes the reports of users.

use std::path::PathBuf;
use std::time::{Duration, UNIX_EPOCH};

use actors::message::moderation::ReportId;
use clap::{Args, Subcommand};
use hyper::Method;
use rookery::rest::{ReportDetails, ReportSummary, ReportedMessage};
use serde_json::json;

use super::{all_pages, report_files, show};
use crate::cli::admin::user_name::typed_user;
use crate::cli::admin::{AdminClient, AdminOptions, parse};
use crate::cli::output::{ago, align, plural};
use crate::cli::{Failure, Outcome};

/// Arguments of `rookery reports`.
#[derive(Args)]
pub(crate) struct Options {
    #[command(subcommand)]
    command: Option<Command>,
    /// Print the result as JSON. Lists have one object per line.
    #[arg(long, global = true)]
    json: bool,
    #[command(flatten)]
    admin: AdminOptions,
}

#[derive(Subcommand)]
enum Command {
    /// List the open reports, oldest first. This is the default.
    #[command(after_help = "Example: rookery reports list")]
    List,
    /// Show a report with the messages that the reporter has revealed.
    #[command(after_help = "Example: rookery reports show joe-5d41402a --save-files ./reported")]
    Show {
        /// Id of the report.
        #[arg(value_parser = ReportId::parse)]
        id: ReportId,
        /// Decrypt the revealed files into this folder. They can be harmful.
        #[arg(long, value_name = "FOLDER")]
        save_files: Option<PathBuf>,
    },
    /// Close reports. This deletes their texts, and cannot be undone.
    #[command(after_help = "Examples:\n  \
        rookery reports close joe-5d41402a\n  \
        rookery reports close --all-from joe")]
    Close {
        /// Ids of the reports.
        #[arg(value_parser = ReportId::parse, required_unless_present = "all_from")]
        ids: Vec<ReportId>,
        /// Close all reports that this user has sent.
        #[arg(long, value_name = "USER", value_parser = typed_user, conflicts_with = "ids")]
        all_from: Option<String>,
    },
}

/// Runs the command.
pub(crate) async fn run(Options { command, json, admin }: Options) -> Outcome {
    let client = AdminClient::connect(&admin).await?;
    match command.unwrap_or(Command::List) {
        Command::List => list(&open(&client).await?, json),
        Command::Show { id, save_files } => {
            let path = format!("/admin/reports/{id}");
            let report: ReportDetails = parse(client.call(Method::GET, &path, None).await?)?;
            match json {
                true => show(json!(report)),
                false => describe(&report),
            }
            if let Some(folder) = save_files {
                report_files::save_all(&client, &report, &folder).await?;
            }
        }
        Command::Close { ids, all_from: None } => {
            close(&client, ids.iter().map(ReportId::to_string).collect(), json).await?;
        }
        Command::Close { all_from: Some(user), .. } => {
            let sent = open(&client).await?.into_iter().filter(|report| report.reporter == user);
            close(&client, sent.map(|report| report.id).collect(), json).await?;
        }
    }
    Ok(())
}

async fn open(client: &AdminClient) -> Result<Vec<ReportSummary>, Failure> {
    let mut reports: Vec<ReportSummary> = all_pages(client, "/admin/reports?").await?;
    reports.sort_by_key(|report| report.created_at);
    Ok(reports)
}

async fn close(client: &AdminClient, ids: Vec<String>, json: bool) -> Outcome {
    if ids.is_empty() {
        return Err(Failure::with_code(4, "this user has no open report; see `rookery reports`"));
    }
    for id in ids {
        client.call(Method::DELETE, &format!("/admin/reports/{id}"), None).await?;
        match json {
            true => show(json!({"id": id, "done": "closed"})),
            false => eprintln!("report {id} closed"),
        }
    }
    Ok(())
}

fn list(reports: &[ReportSummary], json: bool) {
    if json {
        reports.iter().for_each(|report| show(json!(report)));
    } else if reports.is_empty() {
        eprintln!("no open reports");
    } else {
        let head = ["id", "sent", "reporter", "about", "reason", "revealed"].map(str::to_owned);
        let rows: Vec<_> = [head].into_iter().chain(reports.iter().map(row)).collect();
        align(&rows).into_iter().for_each(show);
    }
}

fn row(report: &ReportSummary) -> [String; 6] {
    [
        report.id.clone(),
        ago(report.created_at),
        report.reporter.clone(),
        subject(&report.conv),
        report.reason.clone(),
        [plural(report.message_count, "message"), plural(report.file_count, "file")].join(", "),
    ]
}

fn describe(ReportDetails { summary, comment, unverified_messages }: &ReportDetails) {
    let ReportSummary { id, reporter, conv, reason, created_at, expires_at, .. } = summary;
    show(format_args!("report    {id}"));
    show(format_args!("reporter  {reporter}"));
    show(format_args!("about     {}", subject(conv)));
    show(format_args!("reason    {reason}"));
    show(format_args!("sent      {}", date(*created_at)));
    show(format_args!("expires   {}", date(*expires_at)));
    show("");
    show("All below is the reporter's word. The server cannot verify authors, texts or files.");
    if !comment.is_empty() {
        show("");
        show(format_args!("comment of {reporter}"));
        quote(comment);
    }
    unverified_messages.iter().for_each(describe_message);
}

fn describe_message(ReportedMessage { from, text, at, mid, file }: &ReportedMessage) {
    let head = [Some(format!("message of {from}")), at.map(date), mid.clone()];
    show("");
    show(head.into_iter().flatten().collect::<Vec<_>>().join("  "));
    quote(text);
    if let Some(file) = file {
        show(format_args!("  file \"{}\", {} bytes", file.file_name(), file.size));
        show(format_args!("  to remove it: rookery files block {}", file.id));
    }
}

/// Prints a text behind a bar, so that no line of it looks like a line of the command.
fn quote(text: &str) {
    text.lines().for_each(|line| show(format_args!("  | {line}")));
}

fn subject(conv: &str) -> String {
    match conv.strip_prefix("g:") {
        Some(group) => format!("group {group}"),
        None => conv.trim_start_matches("u:").to_owned(),
    }
}

fn date(at_ms: u64) -> String {
    httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_millis(at_ms))
}
