//! Admin API of a node: joins the calls for operators that its services have.

use std::sync::Arc;

use actors::router::Router;
use axum::Router as Routes;

use super::{View, documents, test_faults};
use crate::admin::{self, Guard, Recorder, StatusSource};
use crate::config::{self, Config};
use crate::pages;
use crate::rest::{self, Rest};

/// Returns the routes of the admin API. `others` are further calls that need the admin token.
pub(crate) fn router(
    observed: Arc<dyn StatusSource>,
    recorder: Recorder,
    accounts: Arc<Rest>,
    others: Routes,
    rules: Guard,
) -> Routes {
    let others = others.merge(rest::operator_routes(Arc::clone(&accounts)));
    admin::routes(observed, recorder, accounts, others, rules)
}

/// Returns the routes of the admin listener: admin API and the operator's page.
pub(super) fn routes(
    config: &Config,
    own: &config::Node,
    router: &Router,
    view: &Arc<View>,
    rest: Arc<Rest>,
    operators: Routes,
) -> Routes {
    let status: Arc<dyn StatusSource> = view.clone();
    let guard = Guard::new(config, own);
    let operators = operators
        .merge(admin::actor_routes(router.clone(), test_faults::accepts_crashes()))
        .merge(admin::scrub_routes(router.clone()))
        .merge(documents::admin_routes());
    let routes = self::router(status, view.recorder().clone(), rest, operators, guard);
    let page = pages::operator_router(config.http.chat_files.clone());
    routes.merge(page)
}
