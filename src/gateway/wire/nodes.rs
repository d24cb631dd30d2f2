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
        /// Heartbeat interval, in milliseconds, unless `auth` overrides it. Default: 5,000. The
        /// server closes the connection after three intervals without a frame.
        pub heartbeat_ms: u64,
        /// Deadline for `auth`, in milliseconds. Default: 10,000.
        pub auth_deadline_ms: u64,
        /// Maximum size of a client's frame, in bytes. Default: 262,144.
        pub frame_bytes_max: u64,
        /// Maximum number of unacknowledged events, at which delivery pauses. Default: 256.
        pub window: u64,
        /// Current time of the node, in milliseconds since the Unix epoch.
        pub server_time_ms: u64,
        /// URLs of the nodes that are up, for failover. The first is this node.
        pub nodes: &'a [Arc<str>] as Vec<String>,
    }

    /// Nodes of the cluster.
    pub(super) struct ClusterNodes<'a> {
        /// URLs of all nodes, including those that are down.
        pub urls: &'a [Arc<str>] as Vec<String>,
    }

    /// Announcement that the node is closing its connections.
    pub(crate) struct ShutdownNotice {
        /// Always `drain`.
        pub reason: &'static str,
        /// Delay before reconnecting, in milliseconds.
        pub wait_ms: u64,
        /// URL of another node, `http://…` or `https://…`. Missing if no other node is up.
        #[schema(nullable = false)]
        pub url: Option<Arc<str>> as Option<String>,
    }
}
