//! Operations: the commands and procedures of operators.

mod archive;
pub(crate) mod backup;
mod command_line;
mod drain;
mod logging;
mod membership;
mod monitoring;
mod operator_page;
mod published_secrets;
mod rolling_restart;
mod setup;
pub(crate) mod stored_formats;
mod upgrade;
