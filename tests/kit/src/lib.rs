//! Test kit: the support code of tests, of chaos runs and of benchmarks.
//!
//! | module | job |
//! |---|---|
//! | [`cluster`] | starts, stops and damages real node processes |
//! | [`client`] | sockets and HTTP requests that compare each answer with the API documents |
//! | [`capacity`] | limits the number of clusters that run at the same time |
//! | [`costs`] | measures the processor time of nodes and tests |
//! | [`deadline`] | waits for conditions |
//! | [`build_directory`] | builds and finds the other programs of the workspace |
//! | [`svg_elements`] | draws the parts of charts |

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a failed test panics")]
#![allow(clippy::print_stdout, reason = "a failed test shows its output")]
#![allow(missing_docs, reason = "no published API: comments add only what a name leaves open")]

pub mod build_directory;
pub mod capacity;
pub mod client;
pub mod cluster;
pub mod costs;
pub mod deadline;
pub mod svg_elements;

pub use testbase::{cases, skip};
