//! Streams: directions of conversations, and the names of their MLS groups.
//!
//! Each direction of a one-to-one conversation is a stream of its own, such as `ann>bob`. A group
//! conversation is one stream, and each writer in it has another one, such as `g:ID>bot`.

/// Last key generation. Any member can jump to it, so the numbers then begin again.
pub(crate) const GENERATION_MAX: u64 = 999_999_999;

/// Returns the stream of a message. `conv` is the conversation as this user names it.
pub(crate) fn stream(conv: &str, from: &str, me: &str) -> String {
    match conv.strip_prefix("u:") {
        Some(peer) if from == me => format!("{me}>{peer}"),
        Some(_) => format!("{from}>{me}"),
        None => conv.to_owned(),
    }
}

/// Returns whether a user can be the sender of a message in a conversation. In `u:X`, only X and
/// this user can.
pub(crate) fn can_send_in(conv: &str, from: &str, me: &str) -> bool {
    match conv.strip_prefix("u:") {
        Some(peer) => from == peer || from == me,
        None => conv.starts_with("g:"),
    }
}

/// Returns the stream in which a writer sends to a group.
pub(crate) fn writer_stream(conv: &str, writer: &str) -> String {
    format!("{conv}>{writer}")
}

/// Name of an MLS group: `STREAM/GENERATION/RANDOM`, such as `ann>bob/3/9c0f2a41d07be655`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct GroupName<'a> {
    pub(crate) stream: &'a str,
    pub(crate) generation: u64,
}

impl<'a> GroupName<'a> {
    pub(crate) fn parse(id: &'a str) -> Option<Self> {
        let (rest, random) = id.rsplit_once('/')?;
        let (stream, number) = rest.rsplit_once('/')?;
        let generation: u64 = number.parse().ok().filter(|n| (1..=GENERATION_MAX).contains(n))?;
        let is_random =
            random.len() == 16 && random.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'));
        (is_random && generation.to_string() == number).then_some(Self { stream, generation })
    }
}
