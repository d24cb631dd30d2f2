//! Frame receiver: takes the frames of nodes that run an earlier release.
//!
//! These nodes have no control actor and no bulk connection. Both ends send all frames as casts
//! through `ractor_cluster`.

use std::sync::Arc;

use ractor::{Actor, ActorProcessingErr, ActorRef};

use super::shared_state::SharedState;
use crate::ids::BootId;

/// Returns the name under which other nodes find the frame receiver of this boot id. Nodes of
/// earlier versions search for the same name.
pub(super) fn name(boot: BootId) -> String {
    format!("net-{:016x}", boot.0)
}

/// Frame receiver actor. Its messages are plain bytes, so `ractor_cluster` decodes no packets.
pub(super) struct FrameReceiver;

impl Actor for FrameReceiver {
    type Msg = Vec<u8>;
    type State = Arc<SharedState>;
    type Arguments = Arc<SharedState>;

    async fn pre_start(
        &self,
        _myself: ActorRef<Vec<u8>>,
        shared: Arc<SharedState>,
    ) -> Result<Arc<SharedState>, ActorProcessingErr> {
        Ok(shared)
    }

    async fn handle(
        &self,
        _myself: ActorRef<Vec<u8>>,
        bytes: Vec<u8>,
        shared: &mut Arc<SharedState>,
    ) -> Result<(), ActorProcessingErr> {
        shared.receive(bytes.into(), None);
        Ok(())
    }
}
