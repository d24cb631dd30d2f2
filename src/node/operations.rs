//! Operations: services of a node for its operator: nodes, joins, backups, alarms, levels, probes.

use std::sync::Arc;

use actors::router::Router;
use axum::Router as Routes;
use tokio::task::JoinHandle;

use super::closed_accounts;
use super::status::{View, domain};
use crate::admin::join::Joins;
use crate::admin::{Alerts, ClockSteps, Heartbeat, Nodes, SendCheck};
use crate::config::{self, Config};
use crate::probe;
use crate::rest::Rest;

/// Running services.
pub(super) struct Operations {
    pub(super) tasks: Vec<JoinHandle<()>>,
    /// Calls for the admin listener.
    pub(super) operators: Routes,
    /// Calls for the client listener.
    pub(super) clients: Routes,
}

impl Operations {
    pub(super) fn start(
        config: &Config,
        own: &config::Node,
        router: &Router,
        view: &Arc<View>,
        rest: &Arc<Rest>,
        clock_steps: ClockSteps,
    ) -> Self {
        let nodes = Nodes::new(config, own, router.clone(), view.clone());
        let joins = Joins::new(config, own, router, Arc::clone(&nodes), rest.clone());
        let (backups, hints) = (view.backups(), view.hints());
        let alerts = Alerts::new(router, rest.clone(), view.clone(), hints.clone());
        let check = SendCheck::new(router, view.clone());
        let heartbeat = Heartbeat::new(router, view.clone(), Arc::clone(&check), hints.clone());
        let operators = backups.routes().merge(alerts.routes()).merge(heartbeat.routes());
        let operators = operators.merge(view.rollback().routes());
        let operators =
            operators.merge(joins.operator_routes()).merge(view.next_level().routes(view.clone()));
        let mut clients =
            joins.client_routes().merge(check.routes()).merge(probe::routes(config, own));
        if config.acme.is_some() || domain::proxy::is_watched(config) {
            clients = clients.merge(domain::identity::routes(router.boot()));
        }
        let mut tasks = vec![
            tokio::spawn(Arc::clone(backups).keep()),
            tokio::spawn(Arc::clone(backups).follow_schedule()),
            tokio::spawn(Arc::clone(view.next_level()).keep(view.clone())),
            tokio::spawn(Arc::clone(view.rollback()).keep()),
            tokio::spawn(alerts.keep()),
            tokio::spawn(heartbeat.keep()),
            tokio::spawn(closed_accounts::erase_in_time(router.clone(), rest.clone())),
            tokio::spawn(Arc::clone(&nodes).adopt_first_zones()),
            tokio::spawn(Arc::clone(view).watch_domain()),
        ];
        tasks.extend(config.is_single().then(|| tokio::spawn(clock_steps.watch(hints.clone()))));
        Self { tasks, operators: operators.merge(nodes.routes()), clients }
    }
}
