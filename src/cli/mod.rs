//! Command line: arguments, output and exit codes of `rookery`.
//!
//! Owns      the arguments of every command and the meaning of every exit code.
//! Promises  exit code 0 for success, 1 for a failure or an incomplete cluster, 2 for a wrong
//!           configuration or wrong arguments, 3 for a refused data directory; every error says how
//!           to correct it.
//! Never     contains chat logic: it starts nodes, queries them and prints.
//! Fails by  exiting; `dev` stops its nodes, and a node whose `dev` was killed stops by itself.
//!
//! Each command has a module, and imports no other command. Shared code is in the layers below them,
//! from top to bottom: `backups`, `admin`, `installation`, `output` and `signals`.

mod actor_tree;
mod admin;
mod archive;
mod backup;
mod backups;
mod bot;
mod check;
mod dev;
mod drain;
mod explain;
mod files;
mod installation;
mod invite;
mod manual;
mod moderation;
mod node;
mod nodes;
mod output;
mod probe;
mod renew;
mod restore;
mod restore_data;
mod secrets;
mod setup;
mod signals;
mod status;
mod token;
mod upgrade;
mod user;
mod verify;

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, Parser, Subcommand};
use rookery::log_queue;
use tokio::runtime::Builder;

use installation::config_file::or_default;

/// Failure of a command: error message and exit code.
#[derive(Debug)]
pub(crate) struct Failure {
    code: u8,
    message: String,
}

impl Failure {
    /// Returns a general failure, exit code 1.
    pub(crate) fn new(message: impl Into<String>) -> Self {
        Self { code: 1, message: message.into() }
    }

    /// Returns a failure for a wrong configuration or wrong arguments, exit code 2.
    pub(crate) fn configuration(message: impl Into<String>) -> Self {
        Self { code: 2, message: message.into() }
    }

    /// Returns a failure with this exit code.
    pub(crate) fn with_code(code: u8, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    /// Returns the lines to print. Each line is an error of its own; indented lines continue the
    /// error before them.
    fn lines(&self) -> impl Iterator<Item = String> {
        self.message.lines().map(|line| match line.starts_with(' ') {
            true => line.to_owned(),
            false => format!("error: {line}"),
        })
    }
}

/// Returns the conversion of an error with a file.
pub(crate) fn cannot(verb: &str, path: &Path) -> impl FnOnce(std::io::Error) -> Failure {
    move |error| {
        Failure::new(format!(
            "cannot {verb} {}: {error}; correct this, and repeat the command",
            path.display()
        ))
    }
}

/// Result of a command.
pub(crate) type Outcome = Result<(), Failure>;

#[derive(Parser)]
#[command(
    name = "rookery",
    version,
    about = "A self-hosted chat cluster.",
    after_help = "First steps: `rookery dev` starts a cluster on this machine.",
    after_long_help = "First steps: `rookery dev` starts a cluster on this machine.\n\n\
        Exit codes:\n  \
        0  success\n  \
        1  failure, `status` found an incomplete cluster, or a node must not stop now\n  \
        2  wrong arguments or configuration\n  \
        3  data directory or backup refused\n  \
        4  no such user, group, report or message, or the name is taken"
)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run a cluster on this machine for trials and development.
    ///
    /// Starts one process for each node, on loopback addresses.
    /// Prints `ready` and the URLs for clients as soon as the cluster accepts messages.
    /// Ctrl-C stops all nodes and keeps their data.
    #[command(
        after_help = "Example: rookery dev --nodes 5 --port 9000 --data ./data/five",
        verbatim_doc_comment
    )]
    Dev(Dev),
    /// Set up this machine as a chat server: configuration, certificate, service and backup.
    ///
    /// First checks the domain, the ports, the clock and the disk. Prints an invitation link at the
    /// end. Safe to run again: it never overwrites secrets. With this command you accept the terms
    /// of the certificate authority, by default Let's Encrypt.
    #[command(after_help = "Examples:\n  \
        rookery setup chat.example.org\n  \
        rookery setup chat.example.org --behind-proxy\n  \
        rookery setup chat.example.org --join TOKEN\n  \
        rookery setup chat.example.org --data /srv/rookery --backup-to /mnt/usb/rookery\n  \
        rookery setup --backup-to 's3://chat/backups?endpoint=https://s3.example.org'\n  \
        rookery setup --restore 's3://chat/backups?endpoint=https://s3.example.org'")]
    Setup(Box<setup::Options>),
    /// Test a server from the outside: page, socket, upload, client address and relay.
    ///
    /// Needs no account and no configuration, and stores nothing. Run it on a machine in another
    /// network to include your firewall and router. Exits with 1 if a test fails.
    #[command(after_help = "Example: rookery probe chat.example.org")]
    Probe(probe::Options),
    /// Upgrade the node on this machine, or roll it back.
    ///
    /// Checks the configuration with the new binary, makes a backup, waits until the node can stop
    /// safely, replaces the binary, and restarts the node. Rolls back if the node does not become
    /// ready. Run it as root, on one machine at a time.
    #[command(after_help = "Examples:\n  \
        rookery upgrade rookery_0.5.0_amd64.deb\n  \
        ./rookery upgrade ./rookery\n  \
        rookery upgrade --back\n  \
        rookery upgrade --finish")]
    Upgrade(upgrade::Options),
    /// Run one node of a cluster in the foreground.
    ///
    /// Logs to standard error. The environment variable RUST_LOG sets the log level, such as
    /// RUST_LOG=debug. SIGTERM or Ctrl-C stops the node after its clients have moved to other
    /// nodes. A second signal stops it at once. SIGHUP reloads keys, certificate and log level.
    #[command(
        after_help = "Example: rookery node --config cluster.toml --name a",
        verbatim_doc_comment
    )]
    Node(Node),
    /// Report every error and warning in a configuration file.
    #[command(after_help = "Example: rookery check cluster.toml")]
    Check {
        /// Configuration file [default: ROOKERY_CONFIG, or that of `rookery dev` or `rookery setup`].
        file: Option<PathBuf>,
        /// The same as FILE.
        #[arg(long, conflicts_with = "file")]
        config: Option<PathBuf>,
        /// Print the result as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Replace the example's published secrets in a configuration file with random ones.
    ///
    /// Run it once, and copy the file to all machines. Other secrets and comments stay. For a cluster
    /// with data, first read docs/operate/upgrade.md.
    #[command(after_help = "Example: rookery secrets cluster.toml")]
    Secrets {
        /// Configuration file.
        config: PathBuf,
        /// Print the result as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Restore data that a node has set aside as damaged.
    ///
    /// Lists the data that was set aside, with dates and sizes, and restores the newest. The node
    /// must be stopped. Nothing is deleted: the current data is set aside instead.
    #[command(
        after_help = "Example: rookery restore-data --config cluster.toml --name a",
        verbatim_doc_comment
    )]
    RestoreData(RestoreData),
    /// Back up a running cluster: all messages, files and the configuration.
    ///
    /// The chat stays available. Only new files are copied. Exits with 0 only if the backup is
    /// complete. Without --config, set --url and the environment variable ROOKERY_ADMIN_TOKEN. A
    /// bucket needs ROOKERY_BUCKET_KEY_ID, ROOKERY_BUCKET_SECRET and ROOKERY_BACKUP_KEY, unless it
    /// is that of `rookery setup --backup-to`.
    #[command(after_help = "Examples:\n  \
        rookery backup\n  \
        rookery backup --config cluster.toml --to /var/backups/rookery --keep 14\n  \
        rookery backup --to 's3://chat/backups?endpoint=https://s3.example.org'\n  \
        rookery backup --verify /var/backups/rookery")]
    Backup(backup::Options),
    /// Save a stopped cluster from the data directories of its nodes.
    ///
    /// Needs the data directories of most nodes, and of all nodes for all files. Stop all nodes
    /// first: SIGTERM is enough. For a running cluster, use `backup`.
    #[command(after_help = "Example: rookery archive --data /mnt/a --data /mnt/b --to archive")]
    Archive(archive::Options),
    /// Restore the data directories of nodes from a backup or an archive.
    ///
    /// Run it on each machine, with the same backup. The configuration can have a different number
    /// of nodes. Everything after the backup is undone on the nodes; devices keep their messages.
    /// After an interruption, run the command again.
    #[command(
        after_help = "Example: rookery restore /var/backups/rookery --config cluster.toml --name a"
    )]
    Restore(restore::Options),
    /// Renew all mailboxes after a rollback to a snapshot or a disk image.
    ///
    /// Devices keep their messages, and reload their chats. Invitation, reset and bot links are
    /// revoked, because they may have been used or revoked since the snapshot. The chat stays
    /// available. After an interruption, run the command again.
    #[command(after_help = "Example: rookery renew --config cluster.toml")]
    Renew(renew::Options),
    /// Show the nodes and shards of a running cluster, and which failures it survives.
    ///
    /// Exits with 1 if no node answers, if a shard lacks its leader or a replica, if a file lacks a
    /// copy, if a node is unfit or damaged, if a link is bad, if settings differ between the nodes,
    /// if a certificate is for another name, or if the nightly backup has failed or is overdue.
    #[command(after_help = "Examples:\n  \
        rookery status --url http://127.0.0.1:8180\n  \
        rookery status --watch --config cluster.toml\n  \
        rookery status --safe-to-stop b --config cluster.toml && ssh b systemctl restart rookery@b")]
    Status(Status),
    /// Scrub the stored state and the files on all nodes now, and repair damage from other copies.
    ///
    /// The chat stays available. Each node also does this in the background: the state about once a
    /// week, the files once a month. Exits with 1 if damage remains, if a file is lost, or if a
    /// node is down. After Ctrl-C, the nodes continue.
    #[command(after_help = "Example: rookery verify --config cluster.toml")]
    Verify(verify::Options),
    /// Move clients and shard leaderships away from a node, before you stop it.
    ///
    /// The node keeps its data and stays in the cluster. The command exits when the node is empty.
    /// Refused if shards would then lose their majority, or files their last copy. SIGTERM drains a
    /// node before it stops.
    #[command(after_help = "Examples:\n  \
        rookery drain b --config cluster.toml\n  \
        rookery drain b --config cluster.toml --undo")]
    Drain(drain::Options),
    /// List the nodes of a running cluster, or add, remove, replace and rename them.
    ///
    /// Each change prints its plan first, and asks for confirmation. The chat stays available.
    /// Exits with 2 if a plan is refused, and with 1 if it may succeed later. Without --config, set
    /// --url and the environment variable ROOKERY_ADMIN_TOKEN.
    #[command(after_help = "Examples:\n  \
        rookery nodes --config cluster.toml\n  \
        rookery nodes add d e --config cluster.toml --dry-run")]
    Nodes(nodes::Options),
    /// Block a file, or show and restore the files that a running cluster has lost.
    #[command(after_help = "Example: rookery files lost --config cluster.toml")]
    Files(files::Options),
    /// Trace one message: when it was accepted, and which devices have it.
    ///
    /// Shows no content. The message id is in the reply to the sender, and in each event about the
    /// message.
    #[command(
        after_help = "Example: rookery explain 01KDVDNA3V1HEAD8X4A1JH69RE --user bob --config cluster.toml"
    )]
    Explain(explain::Options),
    /// Show the supervision trees of all nodes, or the actors of one user or group.
    #[command(
        after_help = "Examples:\n  rookery actors --config cluster.toml\n  rookery actors --user bob --crash"
    )]
    Actors(actor_tree::Options),
    /// Print a login token for a user.
    ///
    /// Use it where users cannot register or log in with a password. For 24 hours, the token also
    /// sets a new password without the old one: POST /v1/password. No running node is needed.
    #[command(after_help = "Example: rookery token --config cluster.toml --user alice --days 7")]
    Token(Token),
    /// Manage the accounts of a running cluster.
    ///
    /// The configuration file has the addresses of the nodes and the admin token. On a machine
    /// without that file, set --url and the environment variable ROOKERY_ADMIN_TOKEN.
    #[command(after_help = "Example: rookery user add alice --config cluster.toml")]
    User(user::Options),
    /// Print a link with which people create an account, or replace a forgotten password.
    ///
    /// Works even while registration is closed. A terminal also shows the link as a QR code.
    #[command(after_help = "Examples:\n  \
        rookery invite --group Family --uses 30 --config cluster.toml\n  \
        rookery invite --reset alice --config cluster.toml")]
    Invite(invite::Invite),
    /// Create a bot account, or a new link for it.
    ///
    /// `rookery user` lists, locks and deletes bots like other accounts.
    #[command(after_help = "Example: rookery bot add backups --owner alice --config cluster.toml")]
    Bot(bot::Options),
    /// List, show and close the reports that users have sent about people and groups.
    ///
    /// The reporter supplies the messages in a report, and the server cannot verify them.
    #[command(after_help = "Example: rookery reports --config cluster.toml")]
    Reports(moderation::reports::Options),
    /// Find and show groups, appoint an admin, remove a member, or close a group.
    #[command(after_help = "Example: rookery groups list --member eve --config cluster.toml")]
    Groups(moderation::groups::Options),
    /// Write man pages and shell completions, for packages.
    #[command(hide = true)]
    Manual {
        /// Folder for all files, such as /usr/share.
        #[arg(long)]
        to: PathBuf,
    },
}

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
struct Dev {
    #[command(subcommand)]
    command: Option<DevCommand>,
    /// Number of nodes of a new cluster, 1 to 25 [default: 3]. An existing cluster keeps its
    /// number.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=25))]
    nodes: Option<u16>,
    #[command(flatten)]
    layout: DevOptions,
    /// Delete the cluster in the data directory and create a new one.
    #[arg(long)]
    fresh: bool,
    /// Create the new cluster without demo accounts and conversations.
    #[arg(long)]
    empty: bool,
}

#[derive(Subcommand)]
enum DevCommand {
    /// Start one stopped node of the development cluster again, in the foreground.
    #[command(after_help = "Example: rookery dev start b")]
    Start {
        /// Name of the node: a, b, c …
        node: String,
        #[command(flatten)]
        layout: DevOptions,
    },
}

#[derive(Args, Clone)]
struct DevOptions {
    /// Port for clients of the first node, 1 to 65000. Each additional node uses the next port. The
    /// admin API of a node has its port plus 100, the links between nodes plus 200.
    #[arg(long, default_value_t = 8080, value_parser = clap::value_parser!(u16).range(1..=65000))]
    port: u16,
    /// Directory for the configuration, the logs and the data of all nodes.
    #[arg(long, default_value = "./data/dev")]
    data: PathBuf,
}

#[derive(Args)]
struct Node {
    /// Configuration file of the cluster.
    #[arg(long)]
    config: PathBuf,
    /// Name of the node to run, as in its [[node]] section.
    #[arg(long)]
    name: String,
    /// Stop when standard input ends. `dev` holds the other end, so its nodes stop when it is
    /// killed.
    #[arg(long, hide = true)]
    exit_with_stdin: bool,
}

#[derive(Args)]
struct RestoreData {
    /// Configuration file of the cluster.
    #[arg(long)]
    config: PathBuf,
    /// Name of the node, as in its [[node]] section.
    #[arg(long)]
    name: String,
    /// Only list the data that was set aside.
    #[arg(long)]
    list: bool,
    /// Name of the data to restore, as in the list, such as journal.damaged-1 [default: the
    /// newest].
    data: Option<String>,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Args)]
struct Status {
    /// URL of a node's `admin_listen` address. Can be repeated: the first node that answers is used
    /// [default: the nodes of `rookery dev` or `rookery setup`].
    #[arg(long)]
    url: Vec<String>,
    /// Configuration file of the cluster, with the addresses of the nodes and the admin token. The
    /// token is needed if `admin_listen` is not a loopback address and `admin.token` is set.
    #[arg(long)]
    config: Option<PathBuf>,
    /// Print the response of the node as JSON instead of a table.
    #[arg(long)]
    json: bool,
    /// Refresh the table every second, with each node's messages per second. Stop with Ctrl-C.
    #[arg(long)]
    watch: bool,
    /// Only report whether every shard keeps a majority, and every file a copy, without this node.
    /// Exits with 1 if not. The only node of a cluster can always stop.
    #[arg(long, value_name = "NODE", conflicts_with = "watch")]
    safe_to_stop: Option<String>,
}

#[derive(Args)]
struct Token {
    /// Configuration file of the cluster. Its `auth.token_secret` signs the token [default: as
    /// for `rookery check`].
    #[arg(long)]
    config: Option<PathBuf>,
    /// Name of the user.
    #[arg(long)]
    user: String,
    /// Lifetime of the token in days, 1 to 3650.
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u32).range(1..=3650))]
    days: u32,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

/// Flushes the log of a node when dropped, which includes a panic of the main thread.
struct LogGuard;

impl Drop for LogGuard {
    fn drop(&mut self) {
        log_queue::flush();
    }
}

/// Runs the command given by the arguments of the process.
pub(crate) fn main() -> ExitCode {
    let _log = LogGuard;
    let outcome = match Arguments::parse().command {
        Command::Dev(dev) => run_dev(dev),
        Command::Setup(options) => block_on(setup::run(*options)),
        Command::Probe(options) => block_on(probe::run(options)),
        Command::Upgrade(options) => block_on(upgrade::run(options)),
        Command::Node(node) => node::run(&node.config, &node.name, node.exit_with_stdin),
        Command::Check { file, config, json } => or_default(file.or(config).as_deref())
            .and_then(|file| block_on(check::run(&file, json))),
        Command::Secrets { config, json } => secrets::run(&config, json),
        Command::RestoreData(RestoreData { config, name, list, data, json }) => {
            restore_data::run(&config, &name, data.as_deref(), list, json)
        }
        // A thread of its own renews the lock of a bucket while the command waits for the disk.
        Command::Backup(options) => {
            run_in(Builder::new_multi_thread().worker_threads(1), backup::run(options))
        }
        Command::Archive(options) => block_on(archive::run(options)),
        Command::Restore(options) => block_on(restore::run(options)),
        Command::Renew(options) => block_on(renew::run(options)),
        Command::Status(status) => block_on(status::run(status)),
        Command::Verify(options) => block_on(verify::run(options)),
        Command::Drain(options) => block_on(drain::run(options)),
        Command::Nodes(options) => block_on(nodes::run(options)),
        Command::Files(options) => block_on(files::run(options)),
        Command::Explain(options) => block_on(explain::run(options)),
        Command::Actors(options) => block_on(actor_tree::run(options)),
        Command::Token(token) => or_default(token.config.as_deref())
            .and_then(|file| token::run(&file, &token.user, token.days, token.json)),
        Command::Invite(invite) => block_on(invite::run(invite)),
        Command::Bot(options) => block_on(bot::run(options)),
        Command::User(user) => block_on(user::run(user)),
        Command::Reports(options) => block_on(moderation::reports::run(options)),
        Command::Groups(options) => block_on(moderation::groups::run(options)),
        Command::Manual { to } => manual::run(&to),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            let text: String = failure.lines().map(|line| line + "\n").collect();
            let _nobody_reads = log_queue::stderr().write_all(text.as_bytes());
            ExitCode::from(failure.code)
        }
    }
}

fn run_dev(dev: Dev) -> Outcome {
    match dev.command {
        None => dev::run(
            &dev::DevLayout::new(dev.layout.port, &dev.layout.data),
            dev.nodes,
            dev.fresh,
            dev.empty,
        ),
        Some(DevCommand::Start { node, layout }) => {
            let layout = dev::DevLayout::new(layout.port, &layout.data);
            layout.check_started_before()?;
            node::run(&layout.config_file(), &node, false)
        }
    }
}

/// Runs an asynchronous command.
fn block_on(command: impl Future<Output = Outcome>) -> Outcome {
    run_in(&mut Builder::new_current_thread(), command)
}

fn run_in(runtime: &mut Builder, command: impl Future<Output = Outcome>) -> Outcome {
    let runtime = runtime.enable_all().build();
    let runtime = runtime
        .map_err(|error| Failure::new(format!("cannot start the async runtime: {error}")))?;
    runtime.block_on(command)
}

/// Prints a line to standard output. Ends the command if nobody reads it any more.
pub(crate) fn say(line: impl std::fmt::Display) {
    let written = writeln!(std::io::stdout(), "{line}");
    if written.is_err_and(|error| error.kind() == std::io::ErrorKind::BrokenPipe) {
        std::process::exit(0);
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::{Arguments, Failure};

    #[test]
    fn each_line_is_an_error_and_what_is_indented_belongs_to_it() {
        let failure = Failure::new("a: wrong\nb: wrong\n  see there\n");
        let lines: Vec<String> = failure.lines().collect();
        assert_eq!(lines, ["error: a: wrong", "error: b: wrong", "  see there"]);
        assert_eq!(Failure::new("").lines().count(), 0);
    }

    #[test]
    fn the_arguments_do_not_contradict_each_other() {
        Arguments::command().debug_assert();
    }
}
