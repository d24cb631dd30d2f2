//! Tests of the workflows, and replies for the tests that play a shard leader.

mod faulty_node;
mod workflows;

use actors::message::Refusal;
use actors::packet::{Answer, OpenMailbox, Wire};

/// Returns the answer of a leader that replies to a request of this type.
pub(crate) fn reply<R: Wire>(reply: R::Reply) -> Result<Answer, Refusal> {
    Ok(R::answer(reply))
}

/// Returns the answer to a request whose reply has no content.
pub(crate) fn done() -> Result<Answer, Refusal> {
    reply::<OpenMailbox>(())
}
