//! Test kit: the support code of tests, of the examples `chaos` and `simulate`, and of benchmarks.
//!
//! | module | job |
//! |---|---|
//! | [`cluster`] | starts, stops and damages real node processes |
//! | [`client`] | sockets and HTTP requests that compare each answer with the API documents |
//! | [`chaos`] | injects faults into a real cluster, and checks the history of its clients |
//! | [`simulation`] | runs whole clusters in one thread, repeatable from a seed |
//! | [`capacity`] | limits the number of clusters that run at the same time |
//! | [`deadline`] | waits for conditions |

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a failed test panics")]
#![allow(clippy::print_stdout, reason = "a failed test shows its output")]
#![allow(missing_docs, reason = "no published API: comments add only what a name leaves open")]

pub mod capacity;
pub mod chaos;
pub mod client;
pub mod cluster;
pub mod deadline;
mod rng;
pub mod simulation;

pub use testbase::skip;
