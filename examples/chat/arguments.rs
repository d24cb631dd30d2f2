//! Arguments: options of the command line.

use std::path::PathBuf;

use clap::Parser;
use rookery_client::http;

/// Terminal chat. Type /help in it to list all commands.
#[derive(Parser, Clone)]
pub(super) struct Arguments {
    /// Address of a node. With several, the chat uses the next one if a node fails.
    #[arg(long = "url", value_parser = http::address, default_values = [
        "http://127.0.0.1:8080", "http://127.0.0.1:8081", "http://127.0.0.1:8082",
    ])]
    pub(super) urls: Vec<String>,
    /// Your user name.
    #[arg(long)]
    pub(super) user: String,
    /// First conversation: a user name, or the id of a group.
    #[arg(long = "with")]
    pub(super) peer: String,
    /// Your password. If the cluster allows registration, it also registers a new user.
    #[arg(long, default_value = "rookery-dev")]
    pub(super) password: String,
    /// Token from `rookery token`, instead of a password.
    #[arg(long)]
    pub(super) token: Option<String>,
    /// Sign in with your recovery code, and get your chats back. The code is the first input line.
    #[arg(long, conflicts_with_all = ["token", "unencrypted"])]
    pub(super) recover: bool,
    /// Name of this device.
    #[arg(long, default_value = "terminal")]
    pub(super) device: String,
    /// Folder for the keys of this device. Default: a folder of your account.
    #[arg(long)]
    pub(super) keys: Option<PathBuf>,
    /// Do not encrypt messages. The nodes can then read them.
    #[arg(long)]
    pub(super) unencrypted: bool,
    /// Print plain lines, even in a terminal.
    #[arg(long)]
    pub(super) plain: bool,
    /// In a pipe: seconds to stay connected after the last line is acknowledged.
    #[arg(long, default_value_t = 0)]
    pub(super) linger: u64,
}
