//! Chaos run: fault injection into a real cluster with real clients, and a check of their history.
//!
//! [`run`] starts the cluster and the clients. The nemesis injects the faults, and each client
//! records its messages in a history. [`judge`] checks that history and writes the report.

mod checker;
mod client;
mod cluster;
mod encrypted_client;
mod history;
mod judgement;
mod nemesis;
mod proxy;
mod recorder;
mod report;
mod run;

pub use checker::Counts;
pub use judgement::{Judgement, judge};
pub use nemesis::{FAULTS, Fault, KILLS};
pub use report::svg_elements;
pub use run::{Plan, run};
