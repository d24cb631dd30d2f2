//! `rookery explain`: shows the way of one message, as the mailbox of its user knows it.

use std::time::{Duration, UNIX_EPOCH};

use actors::ids::{MessageId, UserId};
use clap::Args;
use hyper::Method;
use rookery::admin::WhereView;
use rookery::rest::{Explanation, Reached, SenderKnows};
use serde_json::json;

use super::admin::{AdminClient, AdminOptions, parse};
use super::output::{ago, align};
use super::{Failure, Outcome, say};

/// Arguments of `rookery explain`.
#[derive(Args)]
pub(crate) struct Options {
    /// Id of the message.
    mid: String,
    /// User whose devices should have the message: a recipient, or the sender.
    #[arg(long)]
    user: String,
    /// Print the answer as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    admin: AdminOptions,
}

/// Prints the way of a message.
pub(crate) async fn run(options: Options) -> Outcome {
    let wrong = |error: &dyn std::fmt::Display| Failure::configuration(error.to_string());
    let user = UserId::parse(&options.user).map_err(|error| wrong(&error))?;
    let mid = MessageId::parse(&options.mid).map_err(|error| wrong(&error))?;
    let client = AdminClient::connect(&options.admin).await?;
    let path = format!("/admin/users/{user}/messages/{mid}");
    let explained = client.call(Method::GET, &path, None).await?;
    let place = client.call(Method::GET, &format!("/admin/where?user={user}"), None).await?;
    if options.json {
        say(
            json!({"mid": mid.to_string(), "user": user.to_string(), "message": explained, "place": place}),
        );
        return Ok(());
    }
    lines(&mid.to_string(), &user, &parse(explained)?, &parse(place)?).into_iter().for_each(say);
    Ok(())
}

fn lines(mid: &str, user: &UserId, message: &Explanation, place: &WhereView) -> Vec<String> {
    let Explanation { conv, from, device, at, seq, n, devices, sender } = message;
    let to = if from == user.as_str() { conv.trim_start_matches("u:") } else { user.as_str() };
    let to = if conv.starts_with("g:") { conv.as_str() } else { to };
    let time = UNIX_EPOCH + Duration::from_millis(*at);
    let copies: Vec<&str> = place.replicas.iter().map(|replica| replica.node.as_str()).collect();
    let leader = place.leader.as_deref().unwrap_or("none");
    let mut lines = vec![
        format!("{mid}  {from}/{device} to {to}, number {seq} between them"),
        format!("accepted  {}", httpdate::fmt_http_date(time)),
        format!(
            "stored    entry {n} in the log of {user}: shard {} (leader {leader}; copies {})",
            place.shard,
            copies.join(", ")
        ),
    ];
    let rows: Vec<[String; 2]> =
        devices.iter().map(|one| [one.device.clone(), state(one)]).collect();
    lines.extend(align(&rows).into_iter().map(|row| format!("device    {row}")));
    if devices.is_empty() {
        lines.push(format!("devices   none: {user} has never connected"));
    }
    if let Some(knows) = sender {
        lines.push(format!("sender    {from} {}", knowledge_text(knows)));
    }
    lines
}

fn state(device: &Reached) -> String {
    let seen = if device.connected {
        "connected".to_owned()
    } else {
        format!("last seen {}", ago(device.last_seen_ms))
    };
    let has = if device.has_it { "has it" } else { "waits for it" };
    format!("{has}: acknowledged up to {}, {seen}", device.acked)
}

const fn knowledge_text(knows: &SenderKnows) -> &'static str {
    match knows {
        SenderKnows { read: true, .. } => "was told: read",
        SenderKnows { delivered: true, .. } => "was told: delivered",
        SenderKnows { copy: true, .. } => "was told: sent",
        SenderKnows { .. } => "has no copy: it is still on its way, or has expired",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_explanation_names_times_places_and_devices() {
        let message = json!({
            "conv": "u:alice", "from": "alice", "device": "laptop", "at": 1_772_874_764_000_u64, "seq": 812,
            "n": 5120, "sender": {"copy": true, "delivered": true, "read": false},
            "devices": [
                {"device": "phone", "has_it": true, "acked": 5133, "last_seen_ms": 0, "connected": true},
                {"device": "tablet", "has_it": false, "acked": 5001, "last_seen_ms": 0, "connected": false},
            ],
        });
        let place = json!({"shard": 17, "leader": "b", "sessions": [], "replicas": [
            {"node": "a", "applied": 1, "behind": 0}, {"node": "b", "applied": 1, "behind": 0},
        ]});
        let (message, place) = (parse(message).unwrap(), parse(place).unwrap());
        let lines = lines("01X", &UserId::parse("bob").unwrap(), &message, &place);
        assert_eq!(lines[0], "01X  alice/laptop to bob, number 812 between them");
        assert_eq!(lines[1], "accepted  Sat, 07 Mar 2026 09:12:44 GMT");
        assert_eq!(
            lines[2],
            "stored    entry 5120 in the log of bob: shard 17 (leader b; copies a, b)"
        );
        assert_eq!(lines[3], "device    phone   has it: acknowledged up to 5133, connected");
        assert!(
            lines[4]
                .starts_with("device    tablet  waits for it: acknowledged up to 5001, last seen ")
        );
        assert_eq!(lines[5], "sender    alice was told: delivered");
    }
}
