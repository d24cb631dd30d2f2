//! Loads: the traffic of pairs of users, which all compared servers get alike.

use rand::distr::{Alphanumeric, SampleString};

/// Senders who each write to one receiver, as fast as the server answers.
#[derive(Clone, Copy)]
pub(crate) struct Load {
    pub(crate) name: &'static str,
    pub(crate) pairs: usize,
    /// Number of unanswered messages of each sender.
    pub(crate) outstanding: usize,
    body_bytes: usize,
}

impl Load {
    /// Many people, each with one short encrypted text.
    pub(crate) const EVERYDAY: Self =
        Self { name: "the everyday load", pairs: 400, outstanding: 1, body_bytes: 572 };
    /// Few programs, each with several clear texts.
    pub(crate) const BURSTS: Self =
        Self { name: "50 × 8", pairs: 50, outstanding: 8, body_bytes: 160 };
    pub(crate) const ALL: [Self; 2] = [Self::EVERYDAY, Self::BURSTS];

    /// Returns the arguments of the load example.
    pub(crate) fn arguments(self, seconds: f64) -> String {
        let Self { pairs, outstanding, body_bytes, .. } = self;
        format!(
            "--pairs {pairs} --outstanding {outstanding} --body-bytes {body_bytes} --warmup 1 \
             --seconds {seconds}"
        )
    }

    /// Returns a body as in the load example: a number, a colon, and random letters.
    pub(crate) fn body(self, number: usize) -> String {
        let mut body = format!("{number}:");
        let padding = self.body_bytes - body.len();
        Alphanumeric.append_string(&mut rand::rng(), &mut body, padding);
        body
    }
}
