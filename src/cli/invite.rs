//! `rookery invite`: creates, lists and revokes invitations, and creates reset links.

use actors::message::invitation::InvitationId;
use clap::{ArgGroup, Args};
use hyper::Method;
use rookery::rest::{InvitationList, InvitationState, InvitationSummary, NewLink};
use serde_json::{Value, json};

use super::admin::user_name::{path_of, typed_user};
use super::admin::{AdminClient, AdminOptions, parse};
use super::installation::config_file;
use super::output::{align, escaped, plural, show_qr_code, time_left};
use super::{Failure, Outcome, say};

/// Path of the invitations in the admin API.
const INVITATIONS: &str = "/admin/invitations";

/// Arguments of `rookery invite`.
#[derive(Args)]
#[command(group = ArgGroup::new("other")
    .args(["list", "revoke", "reset"])
    .conflicts_with_all(["group", "uses", "note"]))]
pub(crate) struct Invite {
    #[command(flatten)]
    admin: AdminOptions,
    /// Group that invited people join. The first of them creates it and is its admin. Later
    /// invitations with the same title lead to the same group.
    #[arg(long, value_name = "TITLE")]
    group: Vec<String>,
    /// Number of people who can use the link, 1 to 1000 [default: 1].
    #[arg(long)]
    uses: Option<u32>,
    /// Lifetime of the link, 1 to 90 [default: 7, with --reset 1].
    #[arg(long, conflicts_with_all = ["list", "revoke"])]
    days: Option<u32>,
    /// Reminder that --list shows.
    #[arg(long)]
    note: Option<String>,
    /// List the invitations of operators and users, and who has used them.
    #[arg(long)]
    list: bool,
    /// Revoke the invitation with this id.
    #[arg(long, value_name = "ID")]
    revoke: Option<String>,
    /// Create a link with which this user replaces a forgotten password or a lost passkey.
    #[arg(long, value_name = "USER", value_parser = typed_user)]
    reset: Option<String>,
    /// Print the result as JSON. Lists have one object per line.
    #[arg(long)]
    json: bool,
}

/// Runs the command.
pub(crate) async fn run(invite: Invite) -> Outcome {
    let client = AdminClient::connect(&invite.admin).await?;
    if invite.list {
        return list(&client, invite.json).await;
    }
    if let Some(id) = &invite.revoke {
        return revoke(&client, id, invite.json).await;
    }
    let Invite { group, uses, days, note, .. } = &invite;
    let (path, body) = match &invite.reset {
        Some(user) => (format!("{}/reset", path_of(user)?), json!({"days": days})),
        None => {
            (INVITATIONS.into(), json!({"groups": group, "uses": uses, "days": days, "note": note}))
        }
    };
    let created = client.call(Method::POST, &path, Some(body)).await?;
    if invite.json {
        say(created);
        return Ok(());
    }
    show(&invite, created)
}

/// Prints a new link. Standard output gets only its address.
fn show(invite: &Invite, created: Value) -> Outcome {
    let link: NewLink = parse(created.clone())?;
    let left = time_left(parse(created["expires_at"].clone())?);
    show_qr_code(&link);
    if let Some(user) = &invite.reset {
        eprintln!("this link opens the account of {user}, once, within {left}:");
    } else {
        let InvitationSummary { id, uses, .. } = parse(created)?;
        eprintln!("invitation {id} for {}, valid for {left}:", plural(uses.into(), "account"));
    }
    say(&link.url);
    if invite
        .admin
        .config()
        .as_deref()
        .map(config_file::load)
        .transpose()?
        .is_some_and(|it| !it.http.chat)
    {
        eprintln!("warning: browsers can open this link only with `chat = true` in [http]");
    }
    Ok(())
}

/// Returns the invitations of all pages.
async fn all(client: &AdminClient) -> Result<Vec<InvitationSummary>, Failure> {
    let (mut all, mut path) = (Vec::new(), format!("{INVITATIONS}?all=true"));
    loop {
        let InvitationList { invitations, next } =
            parse(client.call(Method::GET, &path, None).await?)?;
        all.extend(invitations);
        let Some(next) = next else { return Ok(all) };
        path = format!("{INVITATIONS}?all=true&after={next}");
    }
}

async fn list(client: &AdminClient, json: bool) -> Outcome {
    let invitations = all(client).await?;
    if json {
        invitations.iter().for_each(|invitation| say(json!(invitation)));
    } else {
        let mut rows =
            vec![["id", "state", "used", "groups", "note", "by", "used by"].map(str::to_owned)];
        rows.extend(invitations.into_iter().map(row));
        align(&rows).into_iter().for_each(say);
    }
    Ok(())
}

async fn revoke(client: &AdminClient, id: &str, json: bool) -> Outcome {
    let wrong = || Failure::configuration("--revoke needs an id from `rookery invite --list`");
    let id = InvitationId::parse(id).ok_or_else(wrong)?.to_string();
    // One request cannot search a large cluster in time.
    let by = all(client).await?.into_iter().find(|one| one.id == id).and_then(|one| one.by);
    let query = by.map(|by| format!("?by={by}")).unwrap_or_default();
    client.call(Method::DELETE, &format!("{INVITATIONS}/{id}{query}"), None).await?;
    match json {
        true => say(json!({"id": id, "done": "revoked"})),
        false => eprintln!("invitation {id} revoked"),
    }
    Ok(())
}

fn row(invitation: InvitationSummary) -> [String; 7] {
    let state = match invitation.state {
        InvitationState::Open => format!("open for {}", time_left(invitation.expires_at)),
        InvitationState::Used => "used".to_owned(),
        InvitationState::Expired => "expired".to_owned(),
    };
    let used = format!("{} of {}", invitation.used_by.len(), invitation.uses);
    // Users choose these texts, so they must not control the terminal.
    let titles: Vec<String> = invitation.groups.iter().map(|group| escaped(&group.title)).collect();
    let note = escaped(&invitation.note.unwrap_or_default());
    let by = invitation.by.unwrap_or_else(|| "(operator)".to_owned());
    [invitation.id, state, used, titles.join(", "), note, by, invitation.used_by.join(", ")]
}
