//! Closed accounts: erases those whose owners have not come back in time.
//!
//! The mailbox decides when its closure is final, and then permits no login. The schedule of its
//! shard lists it until the erasure is complete, so any later leader can finish the work.

use std::time::Duration;

use actors::ids::{ShardId, Timestamp};
use actors::message::Refusal;
use actors::packet::ListDueOwners;
use actors::router::Router;

use crate::accounts::Accounts;
use crate::api::SharedApi;

/// Time before the first pass, in which the shards elect their leaders.
const FIRST_AFTER: Duration = Duration::from_secs(10);
/// Time between two passes.
const PAUSE: Duration = Duration::from_secs(30);

/// Erases the accounts of the shards that this node leads. Never returns.
pub(super) async fn erase_in_time(router: Router, api: SharedApi) {
    tokio::time::sleep(FIRST_AFTER).await;
    loop {
        let leads = |shard: &ShardId| router.leader(*shard).is_some_and(|it| it.1 == router.me());
        for shard in (0..router.shards()).map(ShardId).filter(leads) {
            // The status reports a shard without a leader.
            let _repeated_later = erase_page(&router, &api.accounts, shard).await;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

async fn erase_page(router: &Router, accounts: &Accounts, shard: ShardId) -> Result<(), Refusal> {
    let question = ListDueOwners { at: Timestamp(0), after: None };
    let (owners, _) = router.request_shard(shard, question, accounts.timeout).await?;
    for user in owners.iter().filter(|owner| owner.is_user()) {
        match accounts.erase(user).await {
            Ok(_) => tracing::info!(%user, "closed account deleted"),
            Err(refusal) => {
                tracing::warn!(%user, %refusal, "closed account not deleted; trying again later");
            }
        }
    }
    Ok(())
}
