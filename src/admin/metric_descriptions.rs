//! Metric descriptions: help texts of all metrics, for `/metrics`.

/// Each metric with its meaning.
const ALL: &[(&str, &str)] = &[
    ("process_cpu_seconds_total", "Processor time of the process."),
    ("process_max_fds", "Maximum number of open files."),
    ("process_open_fds", "Number of open files, including sockets."),
    ("process_resident_memory_bytes", "Memory of the process."),
    ("process_start_time_seconds", "Start of the process, in seconds since the Unix epoch."),
    ("rookery_backup_age_seconds", "Age of the last complete backup. Missing before the first."),
    ("rookery_build_info", "Always 1. The label is the version of the program."),
    ("rookery_certificate_end_seconds", "End of the certificate in use, since the Unix epoch."),
    ("rookery_certificate_failing_names", "Names of this node whose last ACME order has failed."),
    ("rookery_certificate_wrong_names", "Names of this node that its certificate file lacks."),
    ("rookery_clock_offset_seconds", "Difference of this clock from the clock of the cluster."),
    ("rookery_connections_refused_total", "HTTP connections above the limit."),
    ("rookery_disk_free_bytes", "Free space on the disk of the data directory."),
    ("rookery_disk_size_bytes", "Size of the disk of the data directory."),
    ("rookery_draining", "1 while the node moves its clients to other nodes."),
    (
        "rookery_elections_total",
        "Elections of the leaders of this node's shards, since their creation.",
    ),
    ("rookery_http_request_seconds", "Duration of HTTP requests."),
    ("rookery_http_requests_total", "Answered HTTP requests."),
    ("rookery_journal_entries_total", "Raft entries written to the journal."),
    ("rookery_journal_flushes_total", "Writes to the journal, each with a flush."),
    (
        "rookery_journal_write_p99_seconds",
        "99th percentile of the journal writes of the last seconds.",
    ),
    ("rookery_journal_write_seconds", "Duration of a journal write with its flush."),
    ("rookery_level", "Lowest level of the shards on this node."),
    ("rookery_link_reaped_total", "Times at which a silent node was disconnected."),
    ("rookery_link_rtt_seconds", "Round trip time to another node."),
    ("rookery_link_too_long_total", "Dropped packets that were too long. Above 0, report a bug."),
    ("rookery_link_up", "1 while the link to another node works."),
    ("rookery_mailboxes", "Mailboxes on this node."),
    ("rookery_media_bytes_total", "Bytes of files from (in) and to (out) clients."),
    ("rookery_media_damaged_total", "Damaged copies of files found on this node."),
    ("rookery_media_hot_total", "Requests for hot files."),
    ("rookery_media_lost_files", "Files of the cluster without a copy on any node."),
    ("rookery_media_repaired_total", "Files copied from other nodes."),
    ("rookery_media_saved_bytes_total", "Bytes that clients did not have to upload again."),
    ("rookery_media_short_files", "Files of the cluster with too few reachable copies."),
    (
        "rookery_media_single_copies",
        "Files of which only this node has a copy, although others should.",
    ),
    ("rookery_media_stored_bytes", "Size of the files on this node."),
    ("rookery_media_transfers", "Uploads and downloads in progress."),
    ("rookery_memory_budget_bytes", "Limit for the memory of the mailboxes."),
    ("rookery_messages_accepted_total", "Messages of clients that the cluster has stored."),
    ("rookery_messages_delivered_total", "Messages written to client sockets."),
    ("rookery_messages_refused_total", "Messages of clients refused with an error code."),
    ("rookery_outbox_bytes", "Size of the messages between shards that wait."),
    ("rookery_push_total", "Notifications passed to the push service of the operator."),
    ("rookery_push_waiting", "Notifications that wait for the push service of the operator."),
    ("rookery_replica_lag_entries", "Largest lag of a replica behind this node, in log entries."),
    ("rookery_send_seconds", "Time from the arrival of a message to its check mark."),
    ("rookery_sends_in_flight", "Messages without an answer yet."),
    ("rookery_sends_turned_away_total", "Messages refused because the node was overloaded."),
    ("rookery_sends_without_place", "Messages that wait for a free place."),
    ("rookery_sessions", "Open client sockets."),
    ("rookery_sessions_crashed_total", "Client sockets that ended by an error in the program."),
    ("rookery_shards_at_risk", "Shards that stop if one more node fails."),
    ("rookery_shards_led", "Shards that this node leads."),
    ("rookery_shards_without_leader", "Shards whose users cannot send or receive messages."),
    ("rookery_sockets_closed_total", "Closed client sockets by close code."),
    ("rookery_sockets_crashed_total", "The same as rookery_sessions_crashed_total."),
    ("rookery_sockets_opened_total", "Opened client sockets."),
    ("rookery_sockets_refused_total", "Client sockets refused because of a limit."),
    ("rookery_state_bytes", "Approximate memory of the mailboxes."),
    ("rookery_web_push_total", "Notifications passed to the push services of browsers."),
    ("rookery_web_push_waiting", "Notifications that wait for the push services of browsers."),
];

/// Adds the help texts to the metrics of this process.
pub(super) fn describe() {
    for (name, help) in ALL {
        // The text format has the type from the values.
        metrics::describe_gauge!(*name, *help);
    }
}
