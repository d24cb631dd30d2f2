//! Events about nodes: `hello`, `nodes` and `goaway`.

use std::sync::Arc;

use super::encode::outgoing;

outgoing! {
    /// Server version, and limits of the connection.
    #[schema(as = ConnectionLimits)]
    pub(crate) struct Greeting<'a> {
        /// Name and version of the server software.
        pub server: &'a str,
        /// Name of the node that serves this connection.
        pub node: &'a str,
        /// Version of the WebSocket protocol: 1.
        pub protocol: u64,
        /// Maximum time between two frames of the client, in milliseconds, unless `auth` requests
        /// another one. Default: 5,000. The server closes the connection after three times this
        /// time without a frame.
        pub heartbeat_ms: u64,
        /// Time in which the client must authenticate, in milliseconds. Default: 10,000.
        pub auth_deadline_ms: u64,
        /// Maximum size of a frame that the client sends, in bytes. Default: 262,144.
        pub frame_bytes_max: u64,
        /// Maximum number of numbered events without acknowledgement. Default: 256. The server
        /// sends no further ones until the client sends `ack`.
        pub window: u64,
        /// Current time of the node, in milliseconds since the Unix epoch.
        pub server_time_ms: u64,
        /// Client addresses of the nodes that are up, for later connections. The first one is the
        /// node that serves this connection.
        pub nodes: &'a [Arc<str>] as Vec<String>,
    }

    /// Nodes of the cluster.
    pub(super) struct ClusterNodes<'a> {
        /// Client addresses of all nodes, also of those that are down at present.
        pub urls: &'a [Arc<str>] as Vec<String>,
    }

    /// Announcement that the node ends its connections.
    pub(crate) struct ShutdownNotice {
        /// Reason of the announcement. Always `drain`.
        pub reason: &'static str,
        /// Time to wait before the client reconnects, in milliseconds.
        pub wait_ms: u64,
        /// Address of another node, `http://…` or `https://…`. Missing if no other node is up.
        #[schema(nullable = false)]
        pub url: Option<Arc<str>> as Option<String>,
    }
}
