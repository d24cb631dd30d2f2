//! Network: name resolution and connections, which tests replace.

use std::net::{IpAddr, ToSocketAddrs};
use std::sync::Arc;

use tokio::net::TcpStream;
use tokio::sync::Semaphore;

use crate::addresses::is_of_this_machine;

const HTTPS_PORT: u16 = 443;
/// Maximum number of threads that resolve names. A timeout cannot stop such a thread.
const LOOKUPS_MAX: usize = 32;

/// Access to other hosts.
pub(crate) trait Network {
    /// Returns the addresses of a host.
    async fn resolve(&self, host: &str) -> Option<Vec<IpAddr>>;
    /// Returns whether this machine has an address.
    fn is_own(&self, ip: IpAddr) -> bool;
    /// Connects to port 443.
    async fn connect(&self, ip: IpAddr) -> Option<TcpStream>;
}

/// Network of the operating system.
pub(crate) struct Internet {
    lookups: Arc<Semaphore>,
}

impl Default for Internet {
    fn default() -> Self {
        Self { lookups: Arc::new(Semaphore::new(LOOKUPS_MAX)) }
    }
}

impl Network for Internet {
    async fn resolve(&self, host: &str) -> Option<Vec<IpAddr>> {
        let permit = Arc::clone(&self.lookups).acquire_owned().await.ok()?;
        // The final dot turns off the search domains of this machine.
        let name = (format!("{host}."), HTTPS_PORT);
        let lookup = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            name.to_socket_addrs()
        });
        Some(lookup.await.ok()?.ok()?.map(|address| address.ip()).collect())
    }

    fn is_own(&self, ip: IpAddr) -> bool {
        is_of_this_machine(ip)
    }

    async fn connect(&self, ip: IpAddr) -> Option<TcpStream> {
        TcpStream::connect((ip, HTTPS_PORT)).await.ok()
    }
}
