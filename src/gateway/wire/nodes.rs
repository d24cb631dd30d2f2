//! Events about nodes: `hello`, `nodes` and `goaway`.

use std::sync::Arc;

use actors::ids::Timestamp;

use super::writer::Writer;

/// Content of the event `hello`.
#[derive(Debug, Clone)]
pub(crate) struct Greeting<'a> {
    /// Name and version of the software.
    pub server: &'a str,
    /// Name of the node.
    pub node: &'a str,
    /// Maximum time between two frames of the client, in milliseconds.
    pub heartbeat_ms: u64,
    /// Time in which the client must authenticate, in milliseconds.
    pub auth_deadline_ms: u64,
    /// Maximum size of a frame from the client, in bytes.
    pub frame_bytes_max: u64,
    /// Maximum number of numbered events without acknowledgement.
    pub window: u64,
    /// Wall clock time of the node.
    pub server_time: Timestamp,
    /// Client addresses of the nodes that are up, this one first.
    pub nodes: &'a [Arc<str>],
}

/// Writes the fields of the event `hello`.
pub(super) fn write_greeting(frame: &mut Writer, greeting: &Greeting<'_>) {
    frame.map(9);
    frame.key("server").text(greeting.server);
    frame.key("node").text(greeting.node);
    frame.key("protocol").number(1);
    frame.key("heartbeat_ms").number(greeting.heartbeat_ms);
    frame.key("auth_deadline_ms").number(greeting.auth_deadline_ms);
    frame.key("frame_bytes_max").number(greeting.frame_bytes_max);
    frame.key("window").number(greeting.window);
    frame.key("server_time_ms").number(greeting.server_time.0);
    write_urls(frame.key("nodes"), greeting.nodes);
}

/// Writes the fields of the event `nodes`.
pub(super) fn write_members(frame: &mut Writer, urls: &[Arc<str>]) {
    frame.map(1);
    write_urls(frame.key("urls"), urls);
}

/// Writes the fields of the event `goaway`.
pub(super) fn write_farewell(frame: &mut Writer, wait_ms: u64, url: Option<&str>) {
    frame.map(2 + usize::from(url.is_some()));
    frame.key("reason").text("drain");
    frame.key("wait_ms").number(wait_ms);
    if let Some(url) = url {
        frame.key("url").text(url);
    }
}

fn write_urls(frame: &mut Writer, urls: &[Arc<str>]) {
    frame.list(urls.len());
    for url in urls {
        frame.item();
        frame.text(url);
    }
    frame.end_list();
}
