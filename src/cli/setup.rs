//! `rookery setup`: from a domain name to a running node with a certificate and an invitation.
//!
//! Promises  a failed check changes nothing; a repetition completes the missing steps.
//! Never     overwrites a configuration, a unit or data.

mod checks;
mod configuration;
mod domain;
mod first_start;
mod layout;
mod service;

use std::fmt::Display;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use clap::Args;
use serde_json::json;

use super::{Outcome, invite, say};
use configuration::Configuration;
use domain::Domain;
use first_start::GROUP;
use layout::{Layout, quoted};

/// Arguments of `rookery setup`.
#[derive(Args)]
pub(crate) struct Options {
    /// Name under which people reach this machine, such as chat.example.org.
    domain: Domain,
    /// Only run the checks, and print the steps.
    #[arg(long)]
    dry_run: bool,
    /// Keep everything in this directory, and install no service [default without root or systemd:
    /// ./DOMAIN].
    #[arg(long)]
    dir: Option<PathBuf>,
    /// The name points to a router or a cloud that forwards the ports to this machine.
    #[arg(long)]
    behind_nat: bool,
    /// Fixed public address of this machine. The name is then not looked up.
    #[arg(long, value_name = "IP")]
    address: Option<IpAddr>,
    /// IP address and port for the chat [default: all addresses, port 443].
    #[arg(long, value_name = "IP:PORT")]
    listen: Option<SocketAddr>,
    /// Port for calls, UDP and TCP [default: 3478].
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    turn_port: Option<u16>,
    /// Number of people who can join by the first invitation, 1 to 1000.
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u16).range(1..=1000))]
    uses: u16,
    /// Mail address for the certificate authority.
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
    /// Prints a step. With `--json`, standard output has only the result.
    fn tell(&self, line: impl Display) {
        if self.json { eprintln!("{line}") } else { say(line) }
    }
}

/// Checks the machine, and carries out the missing steps.
pub(crate) async fn run(options: Options) -> Outcome {
    if rookery::IS_UNOPTIMISED {
        eprintln!(
            "warning: this build is unoptimised and several times slower; for a server, install a \
             package or use `cargo build --release`"
        );
    }
    let layout = Layout::of(&options)?;
    let configuration = Configuration::prepare(&options, &layout)?;
    let was_running = first_start::is_running(&configuration).await;
    checks::run(&options, &configuration, was_running).await?;
    let is_running = was_running || (layout.root.is_some() && !options.dry_run);
    let mut invitation = None;
    if options.dry_run {
        describe(&options, &layout, &configuration);
    } else {
        configuration.store(&options, &layout)?;
        if let Some(root) = &layout.root {
            service::install(root, &layout, &configuration.node().name, was_running)?;
            options.tell(format!(
                "ok  service enabled; backup every night to {}",
                layout.backups.display()
            ));
        }
        if is_running {
            invitation = finish(&options, &layout, &configuration, was_running).await?;
        } else {
            explain_start(&options, &layout, &configuration);
        }
    }
    if options.json {
        let (config, url) = (layout.config.to_string_lossy(), options.domain.url());
        say(json!({"config": config, "url": url, "running": is_running, "invitation": invitation}));
    }
    Ok(())
}

/// Prints the steps of a real run.
fn describe(options: &Options, layout: &Layout, configuration: &Configuration) {
    let verb = if configuration.is_new() { "write" } else { "keep" };
    options.tell(format!("would {verb} {}", layout.config.display()));
    if layout.root.is_some() {
        options.tell(format!(
            "would start the service rookery@{} as the user rookery",
            configuration.node().name
        ));
        options.tell(format!("would back up every night to {}", layout.backups.display()));
        options.tell("would wait for the certificate, and print the first invitation");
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
         0 4 * * * {program} backup --config {config} --to {backups} --keep 14 --verify\n\
         then repeat this setup: it waits for the certificate, and prints the first invitation",
        configuration.node().name
    ));
}

/// Waits for the node and its certificate. Returns the link of the first invitation.
async fn finish(
    options: &Options,
    layout: &Layout,
    configuration: &Configuration,
    was_running: bool,
) -> Result<Option<String>, super::Failure> {
    let node = configuration.node();
    let admin = first_start::ready(layout, node).await?;
    if configuration.config.acme.is_some() {
        let service = (was_running && layout.root.is_some()).then_some(node.name.as_str());
        let end = first_start::certificate(&admin, service).await?;
        options.tell(format!("ok  certificate until {end}, renews itself"));
    }
    let calls = node.turn_listen.map(|turn| format!(", calls on {} (UDP and TCP)", turn.port()));
    options.tell(format!(
        "ok  chat and files on port {}{}",
        node.listen.port(),
        calls.unwrap_or_default()
    ));
    options.tell(format!("ok  operator's page at {}", node.admin_url()));
    let Some(link) = first_start::invitation(&admin, options.uses).await? else {
        let config = quoted(&layout.config);
        options
            .tell(format!("invite more people: rookery invite --group {GROUP} --config {config}"));
        return Ok(None);
    };
    invite::show_qr_code(&link);
    options.tell(format!("open {}", link.url));
    let accounts = super::check::plural(options.uses.into(), "account");
    options.tell(format!(
        "make your own account first, then pass the link on: it creates {accounts} within 7 days"
    ));
    Ok(Some(link.url))
}
