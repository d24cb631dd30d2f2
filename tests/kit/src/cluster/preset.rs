//! Preset: the number of shards and the timers of a test cluster.
//!
//! On a busy machine, a node can stand still for seconds. With the product's timers, it then loses
//! its links and its shards, which is a fault that the test has not planned.

use toml::Table;

/// Number of shards of a cluster that does not have the product's defaults.
pub const SHARDS: u64 = 6;

/// Tables with long timers. A restart of all nodes waits for the election timeout of 4 to 8 s.
/// Heartbeats keep their pace, because they carry the status of the nodes.
const LONG_TIMERS: [(&str, &str); 2] =
    [("raft", "election_ticks = 40"), ("link", "suspect_ms = 10000")];

/// Settings in which a cluster differs from the product's defaults, the most different first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Preset {
    /// Few shards and long timers.
    Calm,
    /// Few shards.
    ProductTimers,
    /// No difference.
    ProductDefaults,
}

impl Preset {
    /// Returns the configuration of `rookery dev` with this preset and the settings of a test. A
    /// table in these settings replaces the one with long timers.
    pub(super) fn configuration(self, dev: &str, settings: &str) -> String {
        let own: Table = settings.parse().unwrap_or_else(|error| panic!("{error}"));
        let timers = LONG_TIMERS.iter().filter(|it| self == Self::Calm && !own.contains_key(it.0));
        let timers: Vec<_> = timers.map(|(name, line)| format!("[{name}]\n{line}\n\n")).collect();
        let mut text = dev.replacen("[auth]\n", &format!("{}[auth]\n", timers.concat()), 1);
        if self != Self::ProductDefaults {
            text = text.replacen("[cluster]\n", &format!("[cluster]\nshards = {SHARDS}\n"), 1);
        }
        format!("{text}\n{settings}\n")
    }
}

#[cfg(test)]
mod tests {
    use rookery::config::Config;

    use super::*;
    use crate::cluster::{COOKIE, SECRET};

    /// Returns the shards, the election ticks and the seconds of silence that end a link.
    fn values(preset: Preset, settings: &str) -> (u64, u32, f64) {
        let dev = Config::dev(3, 8080, "data".as_ref(), SECRET, COOKIE);
        let config = Config::parse("cluster.toml", &preset.configuration(&dev, settings));
        let Config { cluster, raft, link, .. } = config.unwrap_or_else(|error| panic!("{error}"));
        (cluster.shards.into(), raft.election_ticks, link.suspect.as_secs_f64())
    }

    #[test]
    fn a_test_can_keep_the_timers_or_all_defaults_of_the_product() {
        assert_eq!(values(Preset::Calm, ""), (SHARDS, 40, 10.0));
        assert_eq!(values(Preset::ProductTimers, ""), (SHARDS, 15, 0.6));
        assert_eq!(values(Preset::ProductDefaults, ""), (64, 15, 0.6));
    }

    #[test]
    fn the_timers_of_a_test_replace_the_long_ones() {
        assert_eq!(values(Preset::Calm, "[raft]\nelection_ticks = 20"), (SHARDS, 20, 10.0));
    }
}
