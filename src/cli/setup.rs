//! `rookery setup`: from a domain name to a running node: the first one, a further one (`join`), or
//! one from a backup (`restoration`). Without a domain, it `changes` an existing server.
//!
//! Promises  a failed check of a new server changes nothing; a repetition applies changed options
//!           (`settings`), and completes the missing steps.
//! Never     overwrites data, or a setting that no option names.

mod address;
mod changes;
mod checks;
mod configuration;
mod directories;
mod first_start;
mod former_data;
mod heartbeat;
mod join;
mod layout;
mod nightly_backup;
mod old_data;
mod port_test;
mod proxy;
mod restoration;
mod settings;

use std::fmt::Display;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use clap::Args;
use rookery::admin::join::JoinToken;
use serde::Serialize;
use serde_json::json;

use super::admin::{AdminClient, readiness};
use super::installation::domain::Domain;
use super::installation::paths::{Layout, quoted};
use super::installation::{config_file, data_mark, service};
use super::output::{plural, show_qr_code};
use super::{Failure, Outcome, say};
use checks::Circumstances;
use configuration::Configuration;
use first_start::GROUP;
use restoration::Restoration;

/// Arguments of `rookery setup`.
#[derive(Args)]
pub(crate) struct Options {
    /// Domain of this server, such as chat.example.org.
    #[arg(value_name = "DOMAIN", required_unless_present_any = ["restore", "backup_to", "heartbeat", "address", "update_units", "data", "listen", "turn_port"])]
    given: Option<Domain>,
    /// The given domain, or that of the backup.
    #[arg(skip)]
    domain: Domain,
    /// Join this machine to a cluster, with the token from `rookery nodes invite`.
    #[arg(long, value_name = "TOKEN", requires = "given", conflicts_with_all = ["restore", "backup_to", "heartbeat", "acme_directory", "contact"])]
    join: Option<JoinToken>,
    /// Directory for the data, such as one on a second disk. The node gets a folder in it [default:
    /// /var/lib/rookery].
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Destination of the nightly backups: a directory on another disk, `local` for the default
    /// one, or a bucket such as s3://BUCKET/FOLDER?endpoint=URL. For a bucket, asks for the access
    /// key, unless ROOKERY_BUCKET_KEY_ID and ROOKERY_BUCKET_SECRET are set. Without DOMAIN, changes
    /// only this.
    #[arg(long, value_name = "DIR|URL")]
    backup_to: Option<String>,
    /// URL of an external monitor, such as Healthchecks or Uptime Kuma, or `off`. The server calls
    /// it while `rookery status` has no error and no warning. Without DOMAIN, changes only this.
    #[arg(long, value_name = "URL")]
    heartbeat: Option<heartbeat::Heartbeat>,
    /// Only update the systemd units, after an upgrade. Your edits are kept.
    #[arg(long, conflicts_with_all = ["given", "restore"])]
    update_units: bool,
    /// Restore a lost or damaged server from the backups in this bucket or directory, as a single
    /// node. Existing data on this machine is kept or moved aside, after confirmation. Asks for the
    /// backup key, unless ROOKERY_BACKUP_KEY is set.
    #[arg(long, value_name = "SOURCE")]
    restore: Option<PathBuf>,
    /// Do not ask before moving existing data aside.
    #[arg(long, short, requires = "restore")]
    yes: bool,
    /// Restore only the configuration, and keep the server's data on this machine, as after the loss
    /// of the system disk.
    #[arg(long, requires = "restore", conflicts_with = "yes")]
    keep_data: bool,
    /// Leave out photos and other files that are damaged in the backup, instead of refusing it.
    #[arg(long, requires = "restore")]
    without_damaged_files: bool,
    /// Accept the loss of stored data that was too damaged to be saved in the backup.
    #[arg(long, requires = "restore")]
    incomplete: bool,
    /// Only run the checks, and print the steps.
    #[arg(long)]
    dry_run: bool,
    /// Keep everything in this directory, and install no service [default without root or systemd:
    /// ./DOMAIN].
    #[arg(long)]
    dir: Option<PathBuf>,
    /// The domain points at a router or cloud gateway that forwards the ports to this machine.
    #[arg(long)]
    behind_nat: bool,
    /// Run behind a web server or tunnel that terminates TLS on port 443, and print its settings.
    #[arg(long, conflicts_with_all = ["join", "acme_directory", "contact", "update_units"])]
    behind_proxy: bool,
    /// Proxy whose settings --behind-proxy prints [default: each that is installed, or all].
    #[arg(long, value_enum, ignore_case = true, requires = "behind_proxy")]
    proxy: Option<proxy::Proxy>,
    /// Fixed public address of this machine. Skips the DNS lookup. On an existing server, changes
    /// the address, and restarts the node.
    #[arg(long, value_name = "IP", value_parser = address::parse)]
    address: Option<IpAddr>,
    /// IP address and port for the chat [default: all addresses, port 443, or
    /// 127.0.0.1:8080 behind a proxy].
    #[arg(long, value_name = "IP:PORT")]
    listen: Option<SocketAddr>,
    /// Port for calls, UDP and TCP [default: 3478].
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    turn_port: Option<u16>,
    /// Number of people who can join by the first invitation, 1 to 1000.
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u16).range(1..=1000))]
    uses: u16,
    /// Email address for the certificate authority.
    #[arg(long, value_name = "MAIL")]
    contact: Option<String>,
    /// ACME directory of the certificate authority [default: that of Let's Encrypt].
    #[arg(long, value_name = "URL")]
    acme_directory: Option<String>,
    /// Root certificate for the connection to a private certificate authority.
    #[arg(long, value_name = "FILE", requires = "acme_directory")]
    acme_root: Option<PathBuf>,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
    /// Directory that stands for `/`, for tests of the service.
    #[arg(long, hide = true, conflicts_with = "dir")]
    root: Option<PathBuf>,
}

impl Options {
    /// Returns whether the command only changes single settings of an existing server.
    const fn is_change(&self) -> bool {
        self.given.is_none() && self.restore.is_none()
    }

    /// Prints a step. With `--json`, standard output has only the result.
    fn tell(&self, line: impl Display) {
        if self.json { eprintln!("{line}") } else { say(line) }
    }
}

/// Checks the machine, and carries out the missing steps.
pub(crate) async fn run(mut options: Options) -> Outcome {
    if rookery::IS_UNOPTIMISED {
        eprintln!(
            "warning: this build is unoptimised and several times slower; for a server, install a \
             package or use `cargo build --release`"
        );
    }
    let restoration = Restoration::open(&options).await?;
    options.domain = match (&restoration, &options.given) {
        (Some(restoration), _) => restoration.domain(&options)?,
        (None, Some(given)) => given.clone(),
        (None, None) => {
            let config = changes::config(&options)?;
            settings::apply(&options, &config).await?;
            return changes::run(&options, &config).await;
        }
    };
    let layout = Layout::of(&options)?;
    let has_differed = settings::apply(&options, &layout.config).await?;
    if has_differed && options.dry_run || address::is_changed(&options, &layout.config) {
        return changes::run(&options, &layout.config).await;
    }
    let report = match &options.join {
        Some(token) => join::run(&options, &layout, token).await?,
        None => first_node(&options, &layout, restoration.as_ref()).await?,
    };
    if options.json {
        let mut report = json!(report);
        (report["config"], report["url"]) =
            (layout.config.to_string_lossy().into(), options.domain.url().into());
        say(report);
    }
    Ok(())
}

/// Result of a setup.
#[derive(Default, Serialize)]
struct Report {
    running: bool,
    /// Link of the first invitation.
    invitation: Option<String>,
    backup_key: Option<String>,
}

/// Sets up a cluster of one node, empty or from a backup.
async fn first_node(
    options: &Options,
    layout: &Layout,
    restoration: Option<&Restoration>,
) -> Result<Report, Failure> {
    let configuration = match (Configuration::find(options, layout)?, restoration) {
        (found, Some(restoration)) => restoration.configuration(found, options, layout)?,
        (Some(found), None) => found,
        (None, None) => Configuration::first(options, layout)?,
    };
    if restoration.is_none() {
        data_mark::require_data(&configuration.config)?;
    }
    let mut was_running = first_start::is_running(&configuration).await;
    let circumstances = Circumstances {
        is_running: was_running,
        needs_name: !was_running && restoration.is_none(),
        cluster_time: None,
        data_bytes: restoration.map_or(0, |it| it.bytes_for(&configuration)),
    };
    checks::run(options, &configuration, &circumstances).await?;
    let known = match restoration {
        _ if was_running => nightly_backup::bucket_of(&layout.config).await,
        restoration => restoration.and_then(Restoration::bucket),
    };
    let destination = nightly_backup::choose(options, &layout.config, known.as_ref()).await?;
    if options.dry_run {
        describe(options, layout, &configuration);
        return Ok(Report { running: was_running, ..Report::default() });
    }
    match restoration {
        Some(restoration) => restoration.write(options, layout, &configuration).await?,
        None => configuration.store(options, layout)?,
    }
    // A restore can have stopped it.
    was_running &= restoration.is_none() || first_start::is_running(&configuration).await;
    if configuration.is_behind_proxy() && (options.behind_proxy || restoration.is_some()) {
        proxy::explain(options, configuration.node().listen);
    }
    if !start(options, layout, &configuration, was_running)? {
        nightly_backup::prepare(options, &layout.config, &destination)?;
        return Ok(Report::default());
    }
    let admin = readiness::wait_for("/readyz", &layout.config, configuration.node()).await?;
    data_mark::record(&config_file::load(&layout.config)?)?;
    let backup_key = nightly_backup::schedule(options, &layout.config, &admin, destination).await?;
    finish(options, layout, &configuration, &admin, was_running).await?;
    heartbeat::set(options, &admin).await?;
    Ok(Report { running: true, invitation: invite_first(options, &admin).await?, backup_key })
}

/// Installs the service, or says how to start the node. Returns whether the node runs.
fn start(
    options: &Options,
    layout: &Layout,
    configuration: &Configuration,
    was_running: bool,
) -> Result<bool, Failure> {
    match &layout.root {
        Some(root) => {
            service::install(root, layout, configuration.node(), was_running)?;
            options.tell("ok  service enabled");
        }
        None if !was_running => explain_start(options, layout, configuration),
        None => {}
    }
    Ok(was_running || layout.root.is_some())
}

/// Prints the steps of a real run.
fn describe(options: &Options, layout: &Layout, configuration: &Configuration) {
    let verb = if configuration.is_new() { "write" } else { "keep" };
    options.tell(format!("would {verb} {}", layout.config.display()));
    if let Some(source) = &options.restore {
        options.tell(match configuration.keeps_data {
            true => format!("would keep the data in {}", configuration.node().data.display()),
            false => format!("would restore the newest backup in {}", source.display()),
        });
    }
    if layout.root.is_some() {
        options.tell(format!(
            "would start the service rookery@{} as the user rookery",
            configuration.node().name
        ));
        options.tell(match configuration.is_behind_proxy() {
            true => "would back up every night, and print the settings of the proxy",
            false => "would back up every night, and wait for the certificate",
        });
    } else {
        options.tell("would print the commands that start the node and back it up");
    }
    options.tell("nothing was changed");
}

/// Prints the commands that replace the service.
fn explain_start(options: &Options, layout: &Layout, configuration: &Configuration) {
    let [program, config, backups] =
        [&layout.program, &layout.config, &layout.backups].map(|path| quoted(path));
    options.tell(format!(
        "no service was installed. Start the node, and keep it running:\n  \
         {program} node --config {config} --name {}\n\
         for a backup every night, add this line with `crontab -e`:\n  \
         0 4 * * * {program} backup --config {config} --nightly --to {backups} --keep 14\n\
         then repeat this setup, which takes the remaining steps",
        configuration.node().name
    ));
}

/// Waits for the certificate of a running node, and prints its addresses.
async fn finish(
    options: &Options,
    layout: &Layout,
    configuration: &Configuration,
    admin: &AdminClient,
    was_running: bool,
) -> Outcome {
    let node = configuration.node();
    if configuration.config.acme.is_some() {
        let service = (was_running && layout.root.is_some()).then_some(node.name.as_str());
        let end = first_start::certificate(admin, service).await?;
        options.tell(format!("ok  certificate until {end}, renews itself"));
    }
    let chat = match configuration.is_behind_proxy() {
        true => format!("the proxy at {}", node.listen),
        false => format!("chat and files on port {}", node.listen.port()),
    };
    let calls =
        node.turn_listen.map(|turn| format!(", for calls on {} (UDP and TCP)", turn.port()));
    options.tell(format!("ok  the node listens for {chat}{}", calls.unwrap_or_default()));
    options.tell(format!(
        "    not tried: whether people reach it. On a machine in another network, run: rookery probe {}",
        options.domain
    ));
    options.tell(format!("ok  operator's page at {}", node.admin_url()));
    Ok(())
}

/// Prints the first invitation, unless the server has an account. Returns its link.
async fn invite_first(options: &Options, admin: &AdminClient) -> Result<Option<String>, Failure> {
    let Some(link) = first_start::invitation(admin, options.uses).await? else {
        options.tell(format!("invite more people: rookery invite --group {GROUP}"));
        return Ok(None);
    };
    show_qr_code(&link);
    options.tell(format!("open {}", link.url));
    let accounts = plural(options.uses.into(), "account");
    options.tell(format!(
        "make your own account first, then pass the link on: it creates {accounts} within 7 days"
    ));
    options
        .tell("to get the problems of the server as chat messages: rookery user alerts YOUR-NAME");
    Ok(Some(link.url))
}
