//! Planted bugs: rules that are broken on purpose, to show that the simulation detects them.

#[cfg(debug_assertions)]
use actors::mutant::Mutant;

use super::campaign::outcome;
use super::environment::Plant;
use super::world::Scenario;

/// Bug that the simulation must detect.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PlantedBug {
    /// Broken rule.
    pub(crate) plant: Plant,
    /// Seed that is tried first. Another change of the code can make it miss the bug, which only
    /// costs the time of a search.
    pub(crate) known_seed: u64,
    /// Limit of the seeds, counted from 0. One of them must detect the bug.
    pub(crate) seeds: u64,
    /// Part of the expected error message.
    words: &'static str,
}

impl PlantedBug {
    /// Returns a seed that detects the bug, with the error message.
    #[must_use]
    pub(crate) fn detect(self) -> Option<(u64, String)> {
        let others = (0..self.seeds).filter(|seed| *seed != self.known_seed);
        std::iter::once(self.known_seed).chain(others).find_map(|seed| {
            let why = outcome(&Scenario::new(seed, self.plant)).err()?;
            why.contains(self.words).then_some((seed, why))
        })
    }
}

const fn bug(plant: Plant, known_seed: u64, seeds: u64, words: &'static str) -> PlantedBug {
    assert!(known_seed < seeds, "the known seed is within the limit");
    PlantedBug { plant, known_seed, seeds, words }
}

/// Returns all planted bugs.
#[must_use]
pub(crate) fn planted() -> Vec<PlantedBug> {
    let planted = [
        bug(Plant::PersistsEarly, 0, 20, "is not durable"),
        bug(Plant::AnswersEarly, 0, 10, "is acknowledged but not committed"),
        bug(Plant::MinorityAnswers, 4, 20, "a minority acknowledged"),
        bug(Plant::PushesEarly, 0, 20, "is delivered but not committed"),
        bug(Plant::ChangesCid, 0, 10, "no client sent"),
        bug(Plant::OmitsPredecessor, 3, 40, "after a later message"),
        bug(Plant::SaysFree, 0, 10, "accepted for two messages"),
        bug(Plant::DiskLies, 8, 40, "out of range"),
        bug(Plant::LosesEnvelopes, 0, 10, "did not settle"),
        bug(Plant::ForgetsIncarnation, 0, 40, "is an older copy"),
        bug(Plant::SendsHalf, 1, 20, "cursor decreased"),
        bug(Plant::SkipsMailbox, 1, 20, "cursor decreased"),
        bug(Plant::TearsCheckpoint, 25, 150, "receipt"),
        bug(Plant::AppliesTwice, 3, 100, "did not settle"),
        bug(Plant::CompactsEarly, 9, 100, "before its checkpoint was durable"),
    ];
    planted.into_iter().chain(rules()).collect()
}

/// Returns the production rules that can be broken: none in a release build.
#[cfg(not(debug_assertions))]
fn rules() -> [PlantedBug; 0] {
    []
}

/// Returns the production rules that can be broken.
#[cfg(debug_assertions)]
fn rules() -> [PlantedBug; 31] {
    [
        bug(Plant::Rule(Mutant::ForgetsMessages), 0, 10, "per row"),
        bug(Plant::Rule(Mutant::LosesWatermark), 3, 60, "is stored twice"),
        bug(Plant::Rule(Mutant::RepeatsBackwards), 0, 10, "after a later message"),
        bug(Plant::Rule(Mutant::CursorGoesBack), 0, 10, "cursor decreased"),
        bug(Plant::Rule(Mutant::StaleLeaderServes), 0, 20, "did not settle"),
        bug(Plant::Rule(Mutant::WindowOverrun), 1, 10, "the window holds"),
        bug(Plant::Rule(Mutant::TwoSockets), 0, 20, "one session per device"),
        bug(Plant::Rule(Mutant::ExpiresByLocalClock), 0, 150, "expired too early"),
        bug(Plant::Rule(Mutant::TakesFromAnybody), 42, 150, "without being a member"),
        bug(Plant::Rule(Mutant::TicksOfTheFastest), 0, 20, "got a receipt for"),
        bug(Plant::Rule(Mutant::TicksStop), 0, 10, "got no receipt for"),
        bug(Plant::Rule(Mutant::CountsPostsOnce), 0, 20, "is stored twice"),
        bug(Plant::Rule(Mutant::CoolsEarly), 14, 100, "cursor decreased"),
        bug(Plant::Rule(Mutant::WarmsLate), 303, 400, "has lost its state"),
        bug(Plant::Rule(Mutant::StoresLate), 110, 300, "beyond the end of the log"),
        bug(Plant::Rule(Mutant::FetchesNext), 0, 20, "without the previous entry"),
        bug(Plant::Rule(Mutant::AcceptsOldCopies), 3, 100, "out of range"),
        bug(Plant::Rule(Mutant::RisesEarly), 4, 20, "has risen before an upgrade"),
        bug(Plant::Rule(Mutant::ServesBelowFloor), 0, 10, "serves below the floor"),
        bug(Plant::Rule(Mutant::RulesOfProgram), 7, 20, "has followed newer rules"),
        bug(Plant::Rule(Mutant::ExpiresWhileOff), 0, 60, "expired too early"),
        bug(Plant::Rule(Mutant::JoinsUnasked), 6, 60, "applied different entries"),
        bug(Plant::Rule(Mutant::EndsChangeEarly), 0, 40, "did not settle"),
        bug(Plant::Rule(Mutant::RemovesEarly), 2, 40, "fewer voters"),
        bug(Plant::Rule(Mutant::KeepsShardsWhenUnfit), 1, 20, "no progress during"),
        bug(Plant::Rule(Mutant::KeepsDamagedState), 16, 40, "was not repaired in time"),
        bug(Plant::Rule(Mutant::AwaitsElectionTimeout), 1, 20, "after a kill, the chat resumed"),
        bug(Plant::Rule(Mutant::SkipsUndelivered), 5, 60, "did not settle"),
        bug(Plant::Rule(Mutant::PollsForLeader), 2, 20, "each waiting session has worked"),
        bug(Plant::Rule(Mutant::StaysPaused), 0, 40, "has not rejoined"),
        bug(Plant::Rule(Mutant::MixesIndexes), 107, 200, "cursor decreased"),
    ]
}
