//! `rookery actors`: shows the supervision trees, and finds or crashes the actors of a user or group.

use std::time::Duration;

use actors::ids::{GroupId, UserId};
use clap::{ArgGroup, Args};
use hyper::Method;
use rookery::admin::{ActorBranch, ActorTrees, ActorView, NodeActors, NodeState, OwnerActors};

use super::admin::{AdminClient, AdminOptions, parse};
use super::output::align;
use super::{Failure, Outcome, say};

/// Time between two looks for the successors of crashed actors, and the number of looks.
const LOOK_EVERY: Duration = Duration::from_millis(100);
const LOOKS_MAX: usize = 30;

/// Arguments of `rookery actors`.
#[derive(Args)]
#[command(group = ArgGroup::new("owner").args(["user", "group"]))]
pub(crate) struct Options {
    /// Show the actors of this user.
    #[arg(long)]
    user: Option<String>,
    /// Show the actor of the group with this id.
    #[arg(long)]
    group: Option<String>,
    /// Crash these actors. Only `rookery dev` and test clusters accept this.
    #[arg(long, requires = "owner")]
    crash: bool,
    /// Print the answer as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    admin: AdminOptions,
}

/// Prints the trees, or the actors of one owner.
pub(crate) async fn run(options: Options) -> Outcome {
    let user = options.user.map(|user| UserId::parse(&user).map(|user| format!("user={user}")));
    let group = options.group.map(|group| {
        GroupId::parse(group.trim_start_matches("g:")).map(|group| format!("group={group}"))
    });
    let owner =
        user.or(group).transpose().map_err(|bad| Failure::configuration(bad.to_string()))?;
    let client = AdminClient::connect(&options.admin).await?;
    let (method, path) = match &owner {
        None => (Method::GET, "/admin/actors".to_owned()),
        Some(owner) if options.crash => (Method::POST, format!("/admin/actors/crash?{owner}")),
        Some(owner) => (Method::GET, format!("/admin/actors/find?{owner}")),
    };
    let answer = client.call(method, &path, None).await?;
    let lines = match owner {
        _ if options.json => vec![answer.to_string()],
        None => trees(&parse(answer)?),
        Some(owner) if options.crash => {
            let crashed = parse(answer)?;
            crash_report(&crashed, &successors(&client, &owner, &crashed).await?)
        }
        Some(_) => of_owner(&parse(answer)?),
    };
    lines.into_iter().for_each(say);
    Ok(())
}

/// Waits until the crashed actors are gone, and a connected user has a new one.
async fn successors(
    client: &AdminClient,
    owner: &str,
    crashed: &OwnerActors,
) -> Result<OwnerActors, Failure> {
    let mut looks = 0;
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let found: OwnerActors =
            parse(client.call(Method::GET, &format!("/admin/actors/find?{owner}"), None).await?)?;
        let is_replaced = |old: &ActorView| {
            successor(old, &found).map_or(old.kind != "user", |new| new.id != old.id)
        };
        looks += 1;
        if looks == LOOKS_MAX || crashed.actors.iter().all(is_replaced) {
            return Ok(found);
        }
    }
}

fn successor<'a>(old: &ActorView, found: &'a OwnerActors) -> Option<&'a ActorView> {
    found.actors.iter().find(|new| new.kind == old.kind)
}

fn trees(trees: &ActorTrees) -> Vec<String> {
    let mut rows = vec![["ACTOR", "RUNNING", "RESTARTS"].map(str::to_owned)];
    for NodeActors { name, state, actors } in &trees.nodes {
        let note = match (state, actors.is_empty()) {
            (NodeState::Down, _) => " is down",
            (_, true) => " reports no actors",
            (_, false) => "",
        };
        rows.push([format!("node {name}{note}"), String::new(), String::new()]);
        add_branches(actors, "", &mut rows);
    }
    align(&rows)
}

fn add_branches(branches: &[ActorBranch], indent: &str, rows: &mut Vec<[String; 3]>) {
    for (at, ActorBranch { kind, running, restarts, children }) in branches.iter().enumerate() {
        let (fork, below) =
            if at + 1 == branches.len() { ("└─", "  ") } else { ("├─", "│ ") };
        rows.push([format!("{indent}{fork} {kind}"), running.to_string(), restarts.to_string()]);
        add_branches(children, &format!("{indent}{below} "), rows);
    }
}

fn place(OwnerActors { shard, node, .. }: &OwnerActors) -> String {
    format!("shard {shard}, led by node {}", node.as_deref().unwrap_or("(unknown)"))
}

fn state(actor: &ActorView) -> String {
    actor.id.map_or("idle: the next event starts an actor".to_owned(), |id| format!("actor {id}"))
}

fn of_owner(found: &OwnerActors) -> Vec<String> {
    let rows: Vec<_> =
        found.actors.iter().map(|actor| [actor.kind.clone(), state(actor)]).collect();
    let none =
        rows.is_empty().then(|| "no actor runs: the next message or login starts one".to_owned());
    [place(found)].into_iter().chain(align(&rows)).chain(none).collect()
}

fn crash_report(crashed: &OwnerActors, found: &OwnerActors) -> Vec<String> {
    let row = |old: &ActorView| {
        let new = successor(old, found).filter(|new| new.id != old.id);
        let next = new.map_or("starts again with the next message".to_owned(), |new| {
            format!("back as {}", state(new))
        });
        [old.kind.clone(), format!("{} crashed", state(old)), next]
    };
    let rows: Vec<_> = crashed.actors.iter().map(row).collect();
    [place(found)].into_iter().chain(align(&rows)).collect()
}
