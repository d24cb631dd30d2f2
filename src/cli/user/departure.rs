//! Departure of a user: `rookery user offboard` and `rookery user delete`.

use hyper::{Method, StatusCode};
use rookery::rest::{Account, AccountState, FileState, Offboarded, UserFile, UserFiles};
use serde_json::json;

use crate::cli::admin::user_name::{path_of, valid};
use crate::cli::admin::{ANSWER_WITHIN, AdminClient, other_version, parse};
use crate::cli::output::{confirm, plural};
use crate::cli::{Failure, Outcome, say};

/// Note about the files that no command can assign to a user.
pub(super) const WITHOUT_OWNER: &str =
    "files from before the nodes recorded uploaders have no owner: they stay until they expire";

/// Arguments of `rookery user offboard`.
#[derive(clap::Args)]
pub(super) struct Offboard {
    /// Name of the user.
    user: String,
    /// New admin for the groups that need one, and have this user as a member [default: the
    /// longest-standing member].
    #[arg(long, value_name = "USER")]
    groups_to: Option<String>,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

/// Arguments of `rookery user delete`.
#[derive(clap::Args)]
pub(super) struct Delete {
    /// Name of the user.
    user: String,
    /// Also delete all files that only this user has uploaded. Recipients cannot download them
    /// again. Save the files of open reports first.
    #[arg(long)]
    files: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

impl Offboard {
    pub(super) async fn run(self, client: &AdminClient, json: bool) -> Outcome {
        let Self { user, groups_to, yes } = self;
        let path = path_of(&user)?;
        let successor = groups_to.as_deref().map(valid).transpose()?;
        let query = successor.map(|to| format!("?groups_to={to}")).unwrap_or_default();
        client.call(Method::GET, &path, None).await?;
        if !yes {
            confirm("lock the account, remove its devices, and leave all its groups", &user)?;
        }
        let answer = client.call(Method::POST, &format!("{path}/offboard{query}"), None).await;
        let answer = answer.map_err(|mut failure| {
            failure.message =
                failure.message.replace("invalid request: `groups_to`", "--groups-to");
            failure
        })?;
        let Offboarded { devices, groups } = parse(answer)?;
        if json {
            say(json!({"user": user, "done": "offboarded", "devices": devices, "groups": groups}));
            return Ok(());
        }
        let links = plural(groups.iter().filter(|group| group.link_ended).count(), "group link");
        let (devices, left) = (plural(devices, "device"), plural(groups.len(), "group"));
        eprintln!("user {user} locked; {devices} removed; left {left}; {links} ended");
        for group in &groups {
            let Some(admin) = &group.new_admin else { continue };
            let absent = groups_to.as_ref().filter(|to| *to != admin);
            let why = absent.map(|to| format!(", because {to} is no member")).unwrap_or_default();
            eprintln!("{admin} is admin of {:?} ({}){why}", group.title, group.group);
        }
        Ok(())
    }
}

impl Delete {
    pub(super) async fn run(self, client: &AdminClient, json: bool) -> Outcome {
        let Self { user, files: all, yes } = self;
        let path = path_of(&user)?;
        let account: Account = parse(client.call(Method::GET, &path, None).await?)?;
        if !yes {
            let files = if all { "files" } else { "profile picture" };
            confirm(&format!("delete the account with its messages and {files} for ever"), &user)?;
        }
        if account.state != AccountState::Deleted {
            client.call(Method::DELETE, &path, None).await?;
        }
        let unfinished = |why: &str| {
            Failure::new(format!(
                "user {user} is deleted, but files can remain; repeat the command\n  {why}"
            ))
        };
        let files = files(client, Method::DELETE, &format!("{path}/files?all={all}&")).await;
        let mut files = files.map_err(|failure| unfinished(&failure.message))?;
        files.retain(|file| !file.blocked || file.state == FileState::Deleting);
        let states = [FileState::Own, FileState::Shared, FileState::Deleting, FileState::Deleted];
        let [own, shared, deleting, deleted] =
            states.map(|state| files.iter().filter(|file| file.state == state).count());
        if deleting > 0 {
            return Err(unfinished(&format!(
                "a node or the bucket has not confirmed the deletion of {}; see `rookery status`",
                plural(deleting, "file")
            )));
        }
        if json {
            let files =
                json!({"deleted": deleted, "own": own, "shared": shared, "note": WITHOUT_OWNER});
            say(json!({"user": user, "done": "deleted", "password": null, "files": files}));
            return Ok(());
        }
        eprintln!("user {user} deleted, with the profile picture if only {user} has uploaded it");
        if all {
            eprintln!("{} deleted", plural(deleted, "other file"));
        } else if own > 0 {
            eprintln!("{} kept until expiry; to delete, repeat with --files", plural(own, "file"));
        }
        if shared > 0 {
            eprintln!("{} kept that others may have uploaded, too", plural(shared, "file"));
        }
        eprintln!("{WITHOUT_OWNER}");
        Ok(())
    }
}

/// Requests all pages of the files of a known user. `path` ends with `?` or `&`.
pub(super) async fn files(
    client: &AdminClient,
    method: Method,
    path: &str,
) -> Result<Vec<UserFile>, Failure> {
    let (mut files, mut next) = (Vec::new(), Some(0));
    while let Some(from) = next {
        let path = format!("{path}from={from}");
        let (status, body) = client.send(method.clone(), &path, None, ANSWER_WITHIN).await?;
        let page: UserFiles = match status {
            StatusCode::OK => serde_json::from_slice(&body).map_err(other_version)?,
            _ => return Err(client.refusal(status, &body)),
        };
        files.extend(page.files);
        next = page.next;
    }
    Ok(files)
}
