//! `rookery groups`: finds and shows groups, repairs their members, and closes them.

use actors::ids::GroupId;
use clap::{Args, Subcommand};
use hyper::Method;
use rookery::rest::{GroupDetails, GroupMember, GroupOverview};
use serde_json::json;

use super::{all_pages, show};
use crate::cli::admin::user_name::typed_user;
use crate::cli::admin::{AdminClient, AdminOptions, parse};
use crate::cli::output::{ago, align, confirm, escaped, plural};
use crate::cli::{Failure, Outcome};

/// Arguments of `rookery groups`.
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
    /// List the groups that have members, or search them. This is the default.
    #[command(after_help = "Example: rookery groups list sales --member eve")]
    List(Search),
    /// Show a group with its members. Shows no messages.
    #[command(after_help = "Example: rookery groups show XEQFQBPNY8S2KN2NMB33Y7")]
    Show {
        /// Id of the group.
        #[arg(value_parser = typed_group)]
        group: GroupId,
    },
    /// Make a member an admin of a group.
    #[command(after_help = "Example: rookery groups admin XEQFQBPNY8S2KN2NMB33Y7 joe")]
    Admin(Member),
    /// Remove a member from a group.
    ///
    /// If the last admin is removed, the longest-standing member becomes an admin.
    #[command(after_help = "Example: rookery groups remove XEQFQBPNY8S2KN2NMB33Y7 eve")]
    Remove(Member),
    /// Close a group: remove all members and revoke its link. This cannot be undone.
    ///
    /// Members keep the messages that they have.
    #[command(after_help = "Example: rookery groups close XEQFQBPNY8S2KN2NMB33Y7")]
    Close {
        /// Id of the group.
        #[arg(value_parser = typed_group)]
        group: GroupId,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Args, Default)]
struct Search {
    /// Parts of the title. Case and accents do not matter.
    words: Vec<String>,
    /// Only the groups of this user.
    #[arg(long, value_name = "USER", value_parser = typed_user)]
    member: Option<String>,
}

#[derive(Args)]
struct Member {
    /// Id of the group.
    #[arg(value_parser = typed_group)]
    group: GroupId,
    /// Name of the member.
    #[arg(value_parser = typed_user)]
    user: String,
}

/// Runs the command.
pub(crate) async fn run(Options { command, json, admin }: Options) -> Outcome {
    let client = AdminClient::connect(&admin).await?;
    let change = async |method, group: &GroupId, part: &str, done: &str| {
        client.call(method, &format!("/admin/groups/{group}{part}"), None).await?;
        match json {
            true => show(json!({"group": group, "done": done})),
            false => eprintln!("group {group}: {done}"),
        }
        Ok(())
    };
    match command.unwrap_or_else(|| Command::List(Search::default())) {
        Command::List(search) => list(&client, search, json).await,
        Command::Show { group } if json => details(&client, &group).await.map(|it| show(json!(it))),
        Command::Show { group } => details(&client, &group).await.map(|it| describe(&it)),
        Command::Admin(Member { group, user }) => {
            let done = format!("{user} is an admin");
            change(Method::PUT, &group, &format!("/admins/{user}"), &done).await
        }
        Command::Remove(Member { group, user }) => {
            let done = format!("{user} removed");
            change(Method::DELETE, &group, &format!("/members/{user}"), &done).await
        }
        Command::Close { group, yes } => {
            if !yes {
                let found = details(&client, &group).await?.overview;
                let (members, title) =
                    (plural(found.member_count, "member"), escaped(&found.title));
                confirm(&format!("remove {members} from \"{title}\" for ever"), "close")?;
            }
            change(Method::DELETE, &group, "", "closed").await
        }
    }
}

async fn list(client: &AdminClient, search: Search, json: bool) -> Outcome {
    let query = form_urlencoded::Serializer::new(String::new())
        .append_pair("q", &search.words.join(" "))
        .extend_pairs(search.member.map(|member| ("member", member)))
        .finish();
    let mut groups: Vec<GroupOverview> =
        all_pages(client, &format!("/admin/groups?{query}")).await?;
    groups.sort_by_cached_key(|group| group.title.to_lowercase());
    if json {
        groups.iter().for_each(|group| show(json!(group)));
    } else if groups.is_empty() {
        eprintln!("no groups found");
    } else {
        let row = |it: GroupOverview| {
            [it.group, it.member_count.to_string(), ago(it.active_at), it.title]
        };
        let mut rows = vec![["group", "members", "active", "title"].map(str::to_owned)];
        rows.extend(groups.into_iter().map(row));
        align(&rows).into_iter().for_each(show);
    }
    Ok(())
}

async fn details(client: &AdminClient, group: &GroupId) -> Result<GroupDetails, Failure> {
    parse(client.call(Method::GET, &format!("/admin/groups/{group}"), None).await?)
}

fn describe(GroupDetails { overview, status, has_link, only_admins_post, members }: &GroupDetails) {
    show(format_args!("group    {}", overview.group));
    show(format_args!("title    {}", overview.title));
    if let Some(status) = status {
        show(format_args!("status   {status}"));
    }
    show(format_args!("created  {}", ago(overview.created_at)));
    show(format_args!("active   {}", ago(overview.active_at)));
    show(format_args!("link     {}", if *has_link { "yes" } else { "no" }));
    show(format_args!("posters  {}", if *only_admins_post { "admins" } else { "all" }));
    show(format_args!("members  {}", members.len()));
    let row = |member: &GroupMember| {
        let role = match (member.admin, member.locked) {
            (true, Some(true)) => "admin, locked",
            (true, _) => "admin",
            (false, _) => "",
        };
        [format!("  {}", member.user), role.to_owned()]
    };
    align(&members.iter().map(row).collect::<Vec<_>>()).into_iter().for_each(show);
}

/// Accepts an id also with the prefix `g:` and in lower case. Nodes make only ids in upper case.
fn typed_group(text: &str) -> Result<GroupId, String> {
    GroupId::parse(text.trim().to_uppercase().trim_start_matches("G:"))
        .map_err(|error| format!("{error}; `rookery groups list TITLE` finds the id"))
}
