//! Simulation: a whole cluster in one thread, with the production rules and a random schedule from
//! a seed.
//!
//! Time, network, disks, clients and crashes are simulated. Equal seeds give equal runs.

mod campaign;
mod clients;
mod disk;
mod environment;
mod faults;
mod group_model;
mod host;
mod network;
mod node;
mod operator;
mod oracle;
mod planted_bugs;
mod sockets;
mod world;
mod zone_outage;

pub use campaign::{Failure, Summary, all_but, campaign, outcome, shrink};
pub use environment::{Counts, Plant};
pub use faults::{Fault, TURNS};
pub use planted_bugs::{PlantedBug, planted};
pub use world::{Report, Scenario};
