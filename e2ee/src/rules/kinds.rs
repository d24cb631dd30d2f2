//! Kinds of messages: the outer form of each, and who may send it.
//!
//! `docs/protocol/message-kinds.md` has the same table, and a test compares the two.

/// Users who may send a kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Senders {
    Members,
    /// Members who can post.
    Posters,
    /// Posters, unless the group keeps this for its admins.
    Controllers,
    Admins,
    /// A user to their own devices.
    Oneself,
}

/// Rules for one kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Kind {
    /// Kind that nodes see when the content is encrypted.
    pub(super) outer: &'static str,
    /// Whether clear text of this kind is invalid.
    pub(super) is_encrypted_only: bool,
    pub(super) senders: Senders,
}

/// Outer kind of silent contents.
pub(super) const SILENT: &str = ".mls";

impl Kind {
    pub(super) fn of(name: &str) -> Self {
        let is_silent = name.starts_with('.');
        let (senders, is_encrypted_only) = match name {
            ".timer" | ".pin" => (Senders::Controllers, false),
            ".history" | ".shared" => (Senders::Admins, true),
            ".press" | ".answer" | ".addressed" | ".erase-request" => (Senders::Members, true),
            ".nicknames" => (Senders::Oneself, true),
            ".state" | ".delete" => (Senders::Oneself, false),
            _ if is_silent => (Senders::Members, false),
            _ => (Senders::Posters, false),
        };
        Self { outer: if is_silent { SILENT } else { "mls" }, is_encrypted_only, senders }
    }

    /// Returns whether the content may arrive in an outer kind. Nodes admit silent messages of all
    /// members.
    pub(super) fn fits_into(self, outer: &str) -> bool {
        outer != SILENT || self.outer == SILENT
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_has_the_same_table() {
        let page = include_str!("../../../docs/protocol/message-kinds.md");
        let table = page.lines().skip_while(|line| !line.starts_with("| kind | form | sender |"));
        let rows: Vec<&str> = table.skip(2).take_while(|line| line.starts_with('|')).collect();
        assert!(rows.len() > 10);
        for row in rows {
            let cells: Vec<&str> = row.split('|').map(str::trim).collect();
            for name in cells[1].split('`').skip(1).step_by(2) {
                let kind = Kind::of(name);
                let only = if kind.is_encrypted_only { " only" } else { "" };
                let senders = format!("{:?}", kind.senders).to_lowercase();
                assert_eq!(cells[2..4], [format!("`{}`{only}", kind.outer), senders], "{name}");
            }
        }
    }
}
