//! Acceptance: all guarantees together, under all kinds of faults.
//!
//! Tests start in the order of their names. So these start first and together, and the simulation
//! uses the time in which the chaos runs wait.

mod chaos;
mod simulation;
