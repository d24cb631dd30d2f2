//! Next level: keeps the way back to the earlier version open for a week, on a server of `setup`.
//!
//! Owns      the register with the start of the week, so that the week counts across restarts.
//! Promises  the week begins when all nodes know the level, and again after one has gone back.
//! Fails by  holding the level back while the register cannot be read.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use actors::clock;
use actors::ids::Timestamp;
use actors::level::{self, FLOOR, KnownLevels, Rise};
use actors::router::Router as Cluster;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::post;
use serde::{Deserialize, Serialize};
use tokio::time::sleep;
use utoipa::ToSchema;

use super::json_register::JsonRegister;
use super::{LevelView, StatusSource};
use crate::api::{Code, Problem};
use crate::config::{self, Config};

/// Time for which a server of `setup` holds a new level back.
const WEEK: Duration = Duration::from_hours(7 * 24);
/// Time between two looks at the register, while a level waits.
const EVERY: Duration = Duration::from_secs(5);

/// Features that users and operators lack below each level after the floor.
const FEATURES: &[(u8, &[&str])] =
    &[(7, &["deletion in shared history without the device that shared it"])];

/// Pending level.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct NextLevelView {
    /// Features that need a higher level than the current one.
    pub features: Vec<String>,
    /// Whether the level waits for a week, or for `rookery upgrade --finish`.
    pub is_held: bool,
    /// End of that week, in milliseconds since the Unix epoch. Omitted until all nodes know the level.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub held_until: Option<u64>,
}

/// Wait of the cluster for a level.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Wait {
    /// Level for which the cluster waits. A node that waits for another one restarts the wait.
    level: u8,
    /// Start of the week.
    since: Option<Timestamp>,
    /// Whether the operator has ended the wait.
    is_finished: bool,
}

/// Knowledge of the nodes about the next level.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Known {
    ByAll,
    /// A node is down, and may know the level.
    Unsure,
    NotByAll,
}

/// Watch of the next level on one node.
pub(crate) struct NextLevel {
    cluster: Cluster,
    /// Whether this server waits for a week.
    holds: bool,
    register: JsonRegister<Wait>,
    /// Last value of the register.
    last: Mutex<Wait>,
}

impl Wait {
    fn observe(&mut self, level: u8, known: Known, now: Timestamp) {
        if self.level != level || known == Known::NotByAll {
            *self = Self { level, ..Self::default() };
        }
        if known == Known::ByAll {
            self.since.get_or_insert(now);
        }
    }

    fn end(self) -> Option<Timestamp> {
        self.since.map(|since| since.after(WEEK))
    }

    fn rise(self, holds: bool, now: Timestamp) -> Rise {
        match self.end() {
            _ if self.is_finished => Rise::AtOnce,
            end if holds && end.is_none_or(|end| now < end) => Rise::Held,
            _ => Rise::WhenSteady,
        }
    }
}

/// Returns the levels with which a node starts. No shard may rise before the register is read.
pub(crate) fn levels_at_start(config: &Config) -> KnownLevels {
    let levels = KnownLevels::new(config.cluster.level_max, []);
    levels.set_rise(Wait::default().rise(holds(config), Timestamp(0)));
    levels
}

fn holds(config: &Config) -> bool {
    config.file.as_deref().is_some_and(config::is_of_setup)
}

impl NextLevel {
    pub(crate) fn new(config: &Config, cluster: &Cluster) -> Arc<Self> {
        let register = JsonRegister::new(cluster, "next-level/1");
        Arc::new(Self {
            cluster: cluster.clone(),
            holds: holds(config),
            register,
            last: Mutex::default(),
        })
    }

    /// Returns the calls of `rookery upgrade`. They check no token: the caller adds this.
    pub(crate) fn routes(self: &Arc<Self>, observed: Arc<dyn StatusSource>) -> Router {
        let routes = Router::new().route("/admin/level/wait", post(restart).delete(finish));
        routes.with_state((Arc::clone(self), observed))
    }

    /// Follows the register until the replicas of this node have the newest level.
    pub(crate) async fn keep(self: Arc<Self>, observed: Arc<dyn StatusSource>) {
        loop {
            match observed.cluster().level {
                Some(LevelView { next: None, .. }) => return,
                // The rise to the floor waits for nothing.
                Some(LevelView { current: ..FLOOR, .. }) | None => {}
                Some(LevelView { next: Some(next), .. }) => {
                    let _repeated_soon = self.change(next, |_| {}).await;
                }
            }
            sleep(clock::until_multiple(EVERY)).await;
        }
    }

    /// Describes the level that waits, if there is one above the floor.
    pub(crate) fn view(&self, level: &LevelView) -> Option<NextLevelView> {
        let next = level.next.filter(|next| *next > FLOOR)?;
        let waiting = FEATURES.iter().filter(|(level, _)| (next..=level::newest()).contains(level));
        let features =
            waiting.flat_map(|(_, features)| *features).map(ToString::to_string).collect();
        let wait = *self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let is_held = wait.rise(self.holds, self.cluster.agreed()) == Rise::Held;
        let held_until = wait.end().filter(|_| is_held).map(|end| end.0);
        Some(NextLevelView { features, is_held, held_until })
    }

    /// Brings the register up to date, changes it, and follows it.
    async fn change(&self, next: u8, change: impl Fn(&mut Wait)) -> Result<(), Problem> {
        let (levels, now) = (self.cluster.levels(), self.cluster.agreed());
        let lacking = levels.without(next);
        let known =
            if levels.newest() < next || lacking.iter().any(|it| !levels.may_know(*it, next)) {
                Known::NotByAll
            } else if lacking.is_empty() {
                Known::ByAll
            } else {
                Known::Unsure
            };
        let wait = self.register.update(|wait| {
            wait.observe(next, known, now);
            change(wait);
            Ok(*wait)
        });
        let wait = wait.await?;
        // Only the previous release waits for the floor. The end of that wait must not hurry the
        // level after it.
        if next > FLOOR {
            *self.last.lock().unwrap_or_else(PoisonError::into_inner) = wait;
            levels.set_rise(wait.rise(self.holds, now));
        }
        Ok(())
    }
}

type Shared = (Arc<NextLevel>, Arc<dyn StatusSource>);

/// Restarts the week for which a server installed with `rookery setup` delays a new level.
#[utoipa::path(
    post,
    path = "/admin/level/wait",
    operation_id = "restart_level_wait",
    tag = "cluster",
    responses((status = 204, description = "The week has restarted, or no level is pending.")),
)]
async fn restart(State((watch, observed)): State<Shared>) -> Result<StatusCode, Problem> {
    if let Some(LevelView { current: FLOOR.., next: Some(next), .. }) = observed.cluster().level {
        watch.change(next, |wait| (wait.since, wait.is_finished) = (None, false)).await?;
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Activates the pending level now. The previous version then refuses the data.
///
/// Fails with 409 `conflict` while a node is down, or does not allow the level.
#[utoipa::path(
    delete,
    path = "/admin/level/wait",
    operation_id = "end_level_wait",
    tag = "cluster",
    responses((status = 204, description = "The shards activate the level within seconds, or no level is pending.")),
)]
async fn finish(State((watch, observed)): State<Shared>) -> Result<StatusCode, Problem> {
    if let Some(LevelView { next: Some(next), waits_for, .. }) = observed.cluster().level {
        if !waits_for.is_empty() {
            let detail = format!(
                "level {next} waits for {}: start or upgrade each of them, and check `cluster.level_max`",
                waits_for.join(", ")
            );
            return Err(Problem::new(Code::Conflict, detail));
        }
        watch.change(next, |wait| wait.is_finished = true).await?;
    }
    Ok(StatusCode::NO_CONTENT)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 86_400_000;

    #[test]
    fn the_week_outlasts_an_outage_but_not_an_earlier_version() {
        let mut wait = Wait::default();
        let mut on_day = |day: u64, known| {
            wait.observe(5, known, Timestamp(day * DAY));
            wait.rise(true, Timestamp(day * DAY))
        };
        assert_eq!(on_day(9, Known::Unsure), Rise::Held);
        assert_eq!(on_day(20, Known::ByAll), Rise::Held);
        assert_eq!(on_day(26, Known::Unsure), Rise::Held);
        assert_eq!(on_day(27, Known::ByAll), Rise::WhenSteady);
        assert_eq!(on_day(28, Known::NotByAll), Rise::Held);
        assert_eq!(on_day(40, Known::ByAll), Rise::Held);
        assert_eq!(on_day(47, Known::ByAll), Rise::WhenSteady);
    }

    #[test]
    fn the_end_of_one_wait_does_not_count_for_the_next_level() {
        let mut wait = Wait { level: 5, since: Some(Timestamp(0)), is_finished: true };
        assert_eq!(wait.rise(true, Timestamp(0)), Rise::AtOnce);
        wait.observe(6, Known::ByAll, Timestamp(90 * DAY));
        assert_eq!(wait.rise(true, Timestamp(90 * DAY)), Rise::Held);
        assert_eq!(wait.rise(false, Timestamp(90 * DAY)), Rise::WhenSteady);
    }

    #[test]
    fn each_level_names_its_features() {
        assert!(FEATURES.iter().map(|(level, _)| *level).eq((FLOOR..=level::NEWEST).skip(1)));
    }
}
