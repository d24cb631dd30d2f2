//! Join: `rookery setup --join`, which makes this machine a further node of a running cluster.
//!
//! `rookery::admin::join` is the other side. Each request goes to the address of one machine, which
//! must show the certificate of the domain.

use std::collections::BTreeMap;
use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use actors::clock;
use hyper::{Method, StatusCode};
use rookery::admin::join::{
    JoinPreview, JoinRequest, JoinSettings, JoinStep, JoinToken, Machine, PATH,
};
use rookery::admin::needed;
use rookery::config::{host_of_url, port_of_url};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::checks::{self, Circumstances};
use super::configuration::{FIRST, Membership, new_cluster};
use super::{Configuration, Layout, Options, Report, port_test};
use crate::cli::admin::http::{self, NodeRequest, Pool};
use crate::cli::admin::{AdminClient, node_change, other_version, readiness};
use crate::cli::installation::{paths, secret};
use crate::cli::{Failure, Outcome};

/// File beside the configuration with the key of this machine, until it has joined.
const KEY_FILE: &str = "join.key";
/// Time for the answer to one step.
const ANSWER_WITHIN: Duration = Duration::from_secs(15);
/// Time in which the started node must wait to be added, and no other change may run.
const ADDED_WITHIN: Duration = Duration::from_secs(120);
/// Pause between two requests to add the node.
const PAUSE: Duration = Duration::from_millis(500);

/// Running node that takes the requests of this machine.
#[derive(Clone)]
pub(super) struct Inviter {
    pool: Pool,
    url: String,
    secret: [u8; 16],
    machine: String,
}

impl Inviter {
    /// Finds a node that accepts the token: the inviting one, or else any at the domain.
    async fn reach(
        options: &Options,
        token: &JoinToken,
        machine: String,
    ) -> Result<(Self, JoinPreview), Failure> {
        let (domain, secret) = (&options.domain, token.secret);
        let mut inviter =
            Self { pool: Pool::for_name(&domain.name)?, url: domain.url(), secret, machine };
        let direct =
            token.address.map(|ip| format!("https://{}", SocketAddr::new(ip, domain.port)));
        let mut first_failure = None;
        for url in direct.into_iter().chain([domain.url()]) {
            inviter.url = url;
            match inviter.send(JoinStep::Preview).await {
                Ok(answer) => return Ok((inviter.clone(), inviter.read(answer)?)),
                Err(failure) => drop(first_failure.get_or_insert(failure)),
            }
        }
        Err(first_failure.unwrap_or_else(|| Failure::new("no node answers")))
    }

    /// Returns the connection to another node.
    pub(super) fn at(&self, Machine { host, url, .. }: &Machine) -> Result<Self, Failure> {
        let (pool, port) = (Pool::for_name(host_of_url(url))?, port_of_url(url));
        Ok(Self { pool, url: format!("https://{host}:{port}"), ..self.clone() })
    }

    pub(super) async fn ask<T: DeserializeOwned>(&self, step: JoinStep) -> Result<T, Failure> {
        self.read(self.send(step).await?)
    }

    async fn send(&self, step: JoinStep) -> Result<(StatusCode, Value), Failure> {
        let body = json!(JoinRequest { secret: self.secret, machine: self.machine.clone(), step });
        let call = NodeRequest { method: Method::POST, path: PATH, token: None, body: Some(body) };
        let (status, body) = http::send_by(&self.pool, &self.url, call, ANSWER_WITHIN).await.map_err(|why| {
            Failure::new(format!(
                "{}: {why}\n  to do: check the domain, that this port is open, and that the node there has \
                 a valid certificate. A private authority needs SSL_CERT_FILE",
                self.url
            ))
        })?;
        Ok((status, serde_json::from_slice(&body).unwrap_or_default()))
    }

    fn read<T: DeserializeOwned>(&self, (status, body): (StatusCode, Value)) -> Result<T, Failure> {
        match (status, body["detail"].as_str()) {
            (StatusCode::OK, _) => serde_json::from_value(body).map_err(other_version),
            (StatusCode::FORBIDDEN, Some(detail)) => Err(Failure::configuration(detail)),
            (StatusCode::NOT_FOUND, _) | (_, None) => Err(Failure::configuration(format!(
                "{} takes no new machines ({status}); check the domain, and upgrade all nodes",
                self.url
            ))),
            (_, Some(detail)) => Err(Failure::new(detail)),
        }
    }

    /// Asks for the addition of the started node, until the cluster can begin it.
    async fn add(&self) -> Outcome {
        let deadline = clock::monotonic() + ADDED_WITHIN;
        loop {
            let answer = self.send(JoinStep::Add).await?;
            let is_temporary = answer.0 == StatusCode::CONFLICT || answer.0.is_server_error();
            if !is_temporary || clock::monotonic() > deadline {
                return self.read::<String>(answer).map(drop);
            }
            sleep(PAUSE).await;
        }
    }
}

/// Takes the missing steps of the join.
pub(super) async fn run(
    options: &Options,
    layout: &Layout,
    token: &JoinToken,
) -> Result<Report, Failure> {
    let found = Configuration::find(options, layout)?;
    let is_inviter = |found: &Configuration| {
        token.address.is_some() && found.node().turn_address == token.address
    };
    if found
        .as_ref()
        .is_some_and(|found| found.config.cluster.peers.is_empty() || is_inviter(found))
    {
        return Err(Failure::configuration(format!(
            "this machine has a server of its own\n  to do: run the command on the new machine. To use \
             this one, first stop its node, and move {} and its data away",
            layout.config.display()
        )));
    }
    let (was_running, is_member) = match found.as_ref().map(Configuration::node) {
        Some(node) => {
            (readiness::passes(node, "/healthz").await, readiness::passes(node, "/readyz").await)
        }
        None => (false, false),
    };
    let (configuration, inviter) = match found {
        Some(found) if is_member => (found, None),
        found => {
            let (configuration, inviter) =
                prepare(options, layout, token, found, was_running).await?;
            (configuration, Some(inviter))
        }
    };
    if options.dry_run {
        options.tell("would get the settings, start the node, and add it\nnothing was changed");
        return Ok(Report { running: was_running, ..Report::default() });
    }
    configuration.store(options, layout)?;
    if !super::start(options, layout, &configuration, was_running)? {
        return Ok(Report::default());
    }
    let node = configuration.node();
    let admin = readiness::wait_for("/healthz", &layout.config, node).await?;
    if let Some(inviter) = inviter {
        inviter.add().await?;
    }
    // A joining node passes `/healthz` at once, but ends its start only after it was added.
    readiness::wait_until(node, async || node_change::view(&admin).await.is_ok()).await?;
    node_change::follow(admin, 0, |line| options.tell(format!("    {line}")), false).await?;
    let admin = readiness::wait_for("/readyz", &layout.config, node).await?;
    let _missing_after_a_repetition = fs::remove_file(layout.config.with_file_name(KEY_FILE));
    options.tell(format!("ok  this machine is node {} of the cluster", node.name));
    super::finish(options, layout, &configuration, &admin, was_running).await?;
    conclude(options, &admin).await?;
    Ok(Report { running: true, ..Report::default() })
}

/// Checks token, machine and ports, and then gets the settings.
async fn prepare(
    options: &Options,
    layout: &Layout,
    token: &JoinToken,
    found: Option<Configuration>,
    is_running: bool,
) -> Result<(Configuration, Inviter), Failure> {
    let key_file = layout.config.with_file_name(KEY_FILE);
    let key = fs::read_to_string(&key_file).unwrap_or_else(|_| secret());
    let (inviter, JoinPreview { time, seen, machines }) =
        Inviter::reach(options, token, key).await?;
    options.tell(format!("ok  {} accepts the token", options.domain.name));
    let address: IpAddr = options.address.unwrap_or(seen);
    let own = |name, peers| Membership { name, address: Some(address), peers };
    let draft = match found {
        Some(found) => found,
        // The checks need the ports before the cluster gives its secrets.
        None => Configuration::adapt(
            &new_cluster(options),
            BTreeMap::new(),
            &own(FIRST, &[]),
            options,
            layout,
        )?,
    };
    let circumstances =
        Circumstances { is_running, needs_name: false, cluster_time: Some(time), data_bytes: 0 };
    checks::run(options, &draft, &circumstances).await?;
    port_test::run(options, &inviter, &machines, draft.node(), is_running).await?;
    if options.dry_run {
        return Ok((draft, inviter));
    }
    paths::write(&key_file, inviter.machine.as_bytes(), 0o600)?;
    let earlier_name = (!draft.is_new()).then(|| draft.node().name.clone());
    let JoinSettings { name, config, files, peers } =
        inviter.ask(JoinStep::Claim(earlier_name)).await?;
    if !draft.is_new() {
        return Ok((draft, inviter));
    }
    let files = files.into_iter().map(|(key, text)| (key, text.into_bytes())).collect();
    Ok((Configuration::adapt(&config, files, &own(&name, &peers), options, layout)?, inviter))
}

/// Prints the DNS records of all machines, and what they survive.
async fn conclude(options: &Options, admin: &AdminClient) -> Outcome {
    let view = admin.cluster().await?;
    options.tell(
        "at your DNS provider, set these records, and remove other addresses of these names:",
    );
    for (node, address) in view.nodes.iter().filter_map(|node| Some((&node.name, node.address?))) {
        options.domain.records(node, address).into_iter().for_each(|line| options.tell(line));
    }
    let danger = view.nodes.iter().find_map(|node| needed(&view, &node.name));
    options.tell(match (view.nodes.len(), danger) {
        (2, _) => "two machines survive nothing yet: the chat stops with the first one. Add a third, with a \
                   new `rookery nodes invite`".to_owned(),
        (_, Some((reason, _))) => format!("the chat does not survive each loss yet: {reason}. See `rookery status`"),
        (_, None) => "the data survives the loss of any one machine. `rookery status` shows when the \
                      domain does, too".to_owned(),
    });
    Ok(())
}
