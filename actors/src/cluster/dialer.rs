//! Dialer: opens one control connection to a peer, within a timeout.

use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;

use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::connection::OtherCookie;
use super::shared_state::SharedState;
use crate::ids::NodeId;

/// Name lookups that can run at the same time. Each one needs a thread, and it may hang.
static LOOKUPS: Semaphore = Semaphore::const_new(4);

/// Connects to a node at `address` and passes the connection to the node server. Returns when its
/// session is ready or has failed.
pub(super) async fn dial(shared: Arc<SharedState>, node: NodeId, address: String) {
    let connected = timeout(shared.timing.connect, connect(&address)).await;
    match connected {
        Ok(Ok(stream)) => {
            let Ok(tls) = shared.begin(true) else { return };
            let Ok(dialed) = stream.peer_addr() else { return };
            let (label, ready) = (shared.label(node), shared.timing.ready);
            let (stream, fate) = shared.guard.guard(stream, tls, label, Some(dialed), ready);
            shared.hand_over(stream, false);
            // Completes when the session is ready and when it has failed. The node server reports
            // which of the two has happened, but does not know nodes with another cookie.
            if let Ok(OtherCookie) = fate.await {
                shared.refuse(node);
            }
        }
        Ok(Err(refused)) => tracing::debug!(%address, %refused, "cannot connect to peer"),
        Err(_) => tracing::debug!(%address, "timeout while connecting to peer"),
    }
}

pub(super) async fn connect(address: &str) -> io::Result<TcpStream> {
    let stream = match address.parse::<SocketAddr>() {
        Ok(address) => TcpStream::connect(address).await?,
        Err(_) => TcpStream::connect(&*look_up(address.to_owned()).await?).await?,
    };
    stream.set_nodelay(true)?;
    Ok(stream)
}

async fn look_up(address: String) -> io::Result<Vec<SocketAddr>> {
    let lookup = LOOKUPS.acquire().await.map_err(io::Error::other)?;
    let looked_up = spawn_blocking(move || {
        // The lookup continues after a timeout of the caller.
        let _lookup = lookup;
        address.to_socket_addrs().map(Iterator::collect)
    });
    looked_up.await?
}
