//! Commands: the commands and procedures of operators.
mod admin_document;
mod archive;
mod backup;
mod bucket_backup;
mod command_line;
mod drain;
mod logging;
mod machine;
mod membership;
mod monitoring;
mod operator_page;
mod published_secrets;
mod rolling_restart;
mod safety;
mod setup;
mod single_server;
mod system_disk;
