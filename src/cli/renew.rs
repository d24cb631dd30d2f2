//! `rookery renew`: renews all mailboxes after the data has gone back to an older copy.

use clap::Args;
use hyper::Method;
use rookery::admin::RenewalView;
use serde_json::json;

use super::admin::{AdminClient, AdminOptions, parse};
use super::backups::restore::UNDONE;
use super::output::confirm;
use super::{Failure, Outcome, say};

/// Number of mailboxes between two lines of progress.
const PROGRESS_EVERY: usize = 10_000;

/// Arguments of `rookery renew`.
#[derive(Args)]
pub(crate) struct Options {
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    admin: AdminOptions,
}

/// Renews all mailboxes, page by page.
pub(crate) async fn run(options: Options) -> Outcome {
    let client = AdminClient::connect(&options.admin).await?;
    if !options.yes {
        confirm(
            "renew all mailboxes, and end all links for invitations, resets and bots",
            "renew",
        )?;
    }
    let (mut total, mut request) = (0, json!({}));
    loop {
        let answer = client.call(Method::POST, "/admin/renewal", Some(request)).await;
        // For accounts, a conflict has another exit code.
        let page: RenewalView = parse(answer.map_err(|it| Failure::new(it.message))?)?;
        total += page.renewed;
        let Some(cursor) = page.cursor else { break };
        request = json!({"cursor": cursor});
        if total % PROGRESS_EVERY < page.renewed {
            eprintln!("{total} mailboxes are renewed");
        }
    }
    if options.json {
        say(json!({"renewed": total}));
    } else {
        say("All mailboxes are renewed. Devices keep their messages, and load their chats again.");
        say("Links for invitations, resets and bots have ended. `rookery invite` makes a new one.");
        say(format_args!("The rollback has undone everything since the snapshot: {UNDONE}."));
        say("Repeat the locks, logouts, password changes and deletions since the snapshot.");
    }
    Ok(())
}
