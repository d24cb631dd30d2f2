//! `rookery probe`: tries a server as its users reach it. `rookery::probe` is the other side.
//!
//! Promises  "ok" stands only for a test that has run; each failure has a cause and a remedy.
//! Never     creates an account, or sends a secret.

mod client_address;
mod relay;
mod site;
mod web;

use std::net::IpAddr;
use std::path::PathBuf;

use clap::Args;
use rookery::addresses::{is_of_this_machine, source_for};
use rookery::config::Config;
use rookery::dns;
use rookery::probe::Description;
use serde::Serialize;
use serde_json::json;
use url::Host;

use super::installation::config_file;
use super::output::plural;
use super::{Failure, Outcome, say};
use site::{Origin, Site};

/// Maximum number of addresses of a name that are tried.
const ADDRESSES_MAX: usize = 8;

/// Arguments of `rookery probe`.
#[derive(Args)]
pub(crate) struct Options {
    /// Domain of the server, such as chat.example.org, or a URL.
    #[arg(value_name = "DOMAIN")]
    origin: Origin,
    /// Test only this address of the domain [default: each of its DNS records].
    #[arg(long, value_name = "IP")]
    address: Option<IpAddr>,
    /// Address of the call relay, for a server behind a proxy, which reveals it only to its users.
    #[arg(long, value_name = "HOST[:PORT]")]
    relay: Option<String>,
    /// Configuration of the server, instead of --relay [default: that of this machine, if any].
    #[arg(long, conflicts_with = "relay")]
    config: Option<PathBuf>,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

/// Result of one test.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "result", rename_all = "snake_case")]
enum Verdict {
    Ok { text: String },
    NotTried { text: String },
    Failed { text: String, remedy: String },
}

impl Verdict {
    fn ok(text: impl Into<String>) -> Self {
        Self::Ok { text: text.into() }
    }

    fn not_tried(text: impl Into<String>) -> Self {
        Self::NotTried { text: text.into() }
    }

    fn failed(text: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self::Failed { text: text.into(), remedy: remedy.into() }
    }
}

/// Test with its result.
#[derive(Serialize)]
struct Finding {
    test: &'static str,
    address: Option<IpAddr>,
    #[serde(flatten)]
    verdict: Verdict,
}

/// Findings so far. Without `--json`, each is printed at once.
struct Report {
    is_json: bool,
    /// Address that the present tests use.
    address: Option<IpAddr>,
    findings: Vec<Finding>,
}

impl Report {
    fn note(&self, line: String) {
        if !self.is_json {
            say(line);
        }
    }

    fn add(&mut self, test: &'static str, verdict: Verdict) {
        // The texts quote the server, which must not control the terminal.
        let plain = |text: &str| text.replace(char::is_control, " ");
        self.note(match &verdict {
            Verdict::Ok { text } => format!("ok      {test}: {}", plain(text)),
            Verdict::NotTried { text } => format!("untried {test}: {}", plain(text)),
            Verdict::Failed { text, remedy } => {
                format!("FAILED  {test}: {}\n  to do: {}", plain(text), plain(remedy))
            }
        });
        self.findings.push(Finding { test, address: self.address, verdict });
    }
}

/// Tries each address of the server.
pub(crate) async fn run(options: Options) -> Outcome {
    let given_relay = given_relay(&options)?;
    let mut report = Report { is_json: options.json, address: None, findings: Vec::new() };
    let name = options.origin.name();
    let mut addresses = match options.address {
        Some(address) => vec![address],
        None => addresses_of(&options.origin.host).await,
    };
    addresses.truncate(ADDRESSES_MAX);
    if addresses.is_empty() {
        let remedy = "check the name, and add its record at your DNS provider";
        report.add("name", Verdict::failed(format!("{name} has no address"), remedy));
    }
    for &address in &addresses {
        report.address = Some(address);
        report.note(format!("{} at {address}", options.origin));
        match source_for(address) {
            Some(_) => {
                try_site(&Site::new(&options.origin, address)?, given_relay.as_deref(), &mut report)
                    .await
            }
            None => {
                report.add("page", Verdict::not_tried("this machine has no route to that address"))
            }
        }
    }
    if addresses.iter().any(|ip| !ip.is_loopback() && is_of_this_machine(*ip)) {
        report.note("this machine is the server. To include its firewall, repeat the command in another network".into());
    }
    let count = |is_it: fn(&Verdict) -> bool| {
        report.findings.iter().filter(|it| is_it(&it.verdict)).count()
    };
    let (passed, failed) = (
        count(|it| matches!(it, Verdict::Ok { .. })),
        count(|it| matches!(it, Verdict::Failed { .. })),
    );
    if options.json {
        say(json!({"url": options.origin.to_string(), "findings": report.findings}));
    }
    match (passed, failed) {
        (0, 0) => Err(Failure::new("no test could run; check the network of this machine")),
        (_, 0) => Ok(()),
        _ => Err(Failure::new(format!("{} failed", plural(failed, "test")))),
    }
}

/// Runs all tests at one address.
async fn try_site(site: &Site, given_relay: Option<&[String]>, report: &mut Report) {
    let description = match web::description(site).await {
        Ok(description) => description,
        Err(verdict) => return report.add("page", verdict),
    };
    report.add("page", web::page(site, description.as_ref()).await);
    if description.as_ref().is_some_and(|it| it.has_chat) {
        report.add("worker", web::service_worker(site).await);
    }
    report.add("api", web::api(site).await);
    report.add("socket", web::socket(site).await);
    let Some(Description { media_url, relay, client, .. }) = description else {
        let why =
            Verdict::not_tried("it needs version 0.5.0 on the server, as do address and relay");
        return report.add("upload", why);
    };
    report.add("upload", web::upload(site, media_url.as_deref()).await);
    let (verdicts, mapped) = relay::try_all(given_relay.or(relay.as_deref()), site).await;
    report.add("address", client_address::try_at(site, client, mapped).await);
    verdicts.into_iter().for_each(|verdict| report.add("relay", verdict));
}

/// Returns the addresses of the relay, if an option or the configuration of this machine has them.
fn given_relay(options: &Options) -> Result<Option<Vec<String>>, Failure> {
    if let Some(relay) = &options.relay {
        let relay = relay.parse().map_or(relay.clone(), |ip: std::net::Ipv6Addr| format!("[{ip}]"));
        return Ok(Some(["udp", "tcp"].map(|by| format!("turn:{relay}?transport={by}")).into()));
    }
    let config = match &options.config {
        Some(file) => Some(config_file::load(file)?),
        None => config_file::find().and_then(|file| Config::load(&file).ok()),
    };
    Ok(config.filter(Config::is_behind_proxy).and_then(|config| {
        let own = config.nodes.iter().find(|node| options.origin.is(&node.url))?;
        Some(config.turn_urls(Some(own)))
    }))
}

/// Returns the addresses of a host, as the internet knows them.
async fn addresses_of(host: &Host) -> Vec<IpAddr> {
    match host {
        Host::Ipv4(ip) => vec![(*ip).into()],
        Host::Ipv6(ip) => vec![(*ip).into()],
        Host::Domain(name) if name == "localhost" => vec![[127, 0, 0, 1].into()],
        Host::Domain(name) => dns::look_up(name).await.addresses,
    }
}
