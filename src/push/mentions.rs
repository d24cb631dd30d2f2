//! Mentions: reads `client.mentions` of a message, for the pushes that pass a mute.

use actors::ids::UserId;
use serde::Deserialize;

/// Number of a message's first mentions that can pass a mute. So no message wakes a whole group.
const MENTIONS_MAX: usize = 5;

#[derive(Deserialize)]
struct ClientData {
    mentions: Vec<String>,
}

/// Returns whether a user is among the first mentions in the data of a sender's client.
pub(crate) fn mentions(client: &str, user: &UserId) -> bool {
    // Each muted member of a group asks this of each message.
    client.contains(user.as_str())
        && serde_json::from_str::<ClientData>(client)
            .is_ok_and(|data| data.mentions.iter().take(MENTIONS_MAX).any(|it| it == user.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_five_mentions_count() {
        let bob = UserId::parse("bob").unwrap();
        assert!(mentions(r#"{"album":1, "mentions":["a","b","c","d","bob"]}"#, &bob));
        for other in [
            r#"{"mentions":["a","b","c","d","e","bob"]}"#,
            r#"{"mentions":["bobby"],"from":"bob"}"#,
            r#"{"mentions":"bob"}"#,
            r#"{"import":{"mentions":["bob"]}}"#,
        ] {
            assert!(!mentions(other, &bob), "{other}");
        }
    }
}
