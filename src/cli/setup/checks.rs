//! Checks of name, ports, clock and disk. They change nothing, and each failure has a remedy.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr, TcpListener, UdpSocket};
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use actors::clock;
use bytes::Bytes;
use http_body_util::Empty;
use hyper::header::DATE;
use rookery::config::{Config, Node};
use rookery::dns::{self, Records};
use rookery::http::client::{self, KeepAlive};
use rookery::{pages, relay};
use rustix::fs::Access;

use super::{Configuration, Options, configuration};
use crate::cli::{Failure, Outcome};

/// Maximum error of the clock, in seconds.
const CLOCK_ERROR_MAX_S: u64 = 300;
/// A time before this program was written, in seconds since the Unix epoch: the start of 2026.
const EARLIEST_S: u64 = 1_767_225_600;
/// Time that the certificate authority has to tell its time.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// Free space for the first messages and files, beyond `media.free_min_mib`, in bytes.
const ROOM_MIN: u64 = 256 << 20;

/// Line for a check that lets the setup go on, or cause and remedy of a failed one.
type Verdict = Result<String, String>;

/// Facts that decide the checks.
pub(super) struct Circumstances {
    pub(super) is_running: bool,
    /// Whether the domain must lead to this machine, and to no other.
    pub(super) needs_name: bool,
    /// Time of the cluster that the machine joins, in milliseconds since the Unix epoch.
    pub(super) cluster_time: Option<u64>,
    /// Size of the data that the node starts with, in bytes.
    pub(super) data_bytes: u64,
}

/// Runs all checks, and reports all failures at once.
pub(super) async fn run(
    options: &Options,
    configuration: &Configuration,
    circumstances: &Circumstances,
) -> Outcome {
    let (config, node) = (&configuration.config, configuration.node());
    let reference = match circumstances.cluster_time {
        Some(time) => Some(time / 1_000),
        None => authority_time(config).await,
    };
    let name = match circumstances.cluster_time {
        Some(_) => None,
        None if configuration.is_behind_proxy() => Some(Ok(relay_name(options, node).await)),
        None => Some(name(options, node).await).filter(|it| it.is_ok() || circumstances.needs_name),
    };
    let verdicts = [
        if circumstances.is_running {
            Ok("ok  the node is running".into())
        } else {
            ports(options, configuration)
        },
        judge_clock(reference, clock::wall().0 / 1_000),
        disk(&node.data, config.media.free_min + ROOM_MIN + circumstances.data_bytes),
    ];
    let mut failures = Vec::new();
    for verdict in name.into_iter().chain(verdicts) {
        match verdict {
            Ok(finding) => options.tell(finding),
            Err(failure) => failures.push(failure),
        }
    }
    failures.extend(pages::warning(config.http.chat_files.as_deref()));
    if failures.is_empty() {
        return Ok(());
    }
    Err(Failure::new(format!("{}\nnothing was changed", failures.join("\n"))))
}

async fn name(options: &Options, node: &Node) -> Verdict {
    let name = options.domain.name.as_str();
    if let Some(address) = options.address.or(node.turn_address) {
        return Ok(format!("    not tried: whether {name} leads to the given address {address}"));
    }
    let Records { addresses: found, is_authoritative } = dns::look_up(name).await;
    let is_public_authority = options.acme_directory.is_none();
    let leads_here = |ip| options.behind_nat || relay::is_of_this_machine(ip);
    judge_name(name, &found, |ip| !is_public_authority || relay::is_public(ip), leads_here).map(
        |finding| {
            if is_authoritative {
                finding
            } else {
                format!("{finding}, says the resolver of this machine")
            }
        },
    )
}

/// Tells whether calls find the relay of a node behind a proxy. The chat needs no record for this machine.
async fn relay_name(options: &Options, node: &Node) -> String {
    let name = options.domain.name.as_str();
    if let Some(address) = options.address.or(node.turn_address) {
        return format!("    calls use the relay at {address}");
    }
    let found = dns::look_up(name).await.addresses;
    let other = found
        .iter()
        .find(|ip| ip.is_loopback() || !options.behind_nat && !relay::is_of_this_machine(**ip));
    let fault = match (found.first(), other) {
        (Some(first), None) => {
            return format!("ok  {name} points to {first}, where calls look for the relay");
        }
        (_, Some(other)) => {
            format!("points to {other}, which is no public address of this machine")
        }
        (None, _) => "has no address".to_owned(),
    };
    let port = node.turn_listen.map_or(configuration::TURN_PORT, |at| at.port());
    format!(
        "warning: {name} {fault}, so calls between networks will lack the relay\n  to do: no proxy or tunnel \
         passes calls. If the internet can reach port {port} of this machine, run `rookery setup --address IP` \
         with its public address. If a router forwards that port from the address of the name, nothing is missing"
    )
}

/// Requires that the authority can reach all addresses of a name, and that they lead to this machine.
fn judge_name(
    name: &str,
    found: &[IpAddr],
    is_reachable: impl Fn(IpAddr) -> bool,
    leads_here: impl Fn(IpAddr) -> bool,
) -> Verdict {
    let Some(first) = found.first() else {
        return Err(format!(
            "{name} has no address\n  to do: at your DNS provider, add an A record with the public \
             address of this machine. It can take some minutes to appear"
        ));
    };
    if let Some(ip) = found.iter().find(|ip| !is_reachable(**ip)) {
        return Err(format!(
            "{name} points to {ip}, which the internet cannot reach\n  to do: correct the DNS \
             record. If only /etc/hosts or your own network has this address, give the public one with \
             --address. For a server only in your own network or tailnet, use --behind-proxy: see \
             docs/operate/home.md"
        ));
    }
    if let Some(ip) = found.iter().find(|ip| !leads_here(**ip)) {
        let record = rookery::admin::record_type(*ip);
        return Err(format!(
            "{name} points to {ip}, which is no address of this machine\n  to do: correct the {record} \
             record. If a router or a cloud forwards that address to this machine, add --behind-nat"
        ));
    }
    Ok(format!("ok  {name} points to {first}"))
}

fn ports(options: &Options, configuration: &Configuration) -> Verdict {
    let (node, public) = (configuration.node(), options.domain.port);
    let media = node.media.as_ref().map(|media| media.listen);
    let mut chat = [node.listen, node.admin_listen, node.cluster_listen]
        .into_iter()
        .chain(media)
        .chain(node.redirect_listen);
    // The authority connects to the port of the domain, so another one gets no certificate by itself.
    let may_have_proxy = !configuration.is_behind_proxy() && options.join.is_none();
    let proxy = format!("If a web server or a tunnel has port {public}, use --behind-proxy");
    let chat = chat.find_map(|at| {
        let error = TcpListener::bind(at).err()?;
        let is_public = at.port() == public && error.kind() == ErrorKind::AddrInUse;
        let failure = port_failure(at, &error, (!is_public).then_some("--listen"));
        Some(if may_have_proxy && at == node.listen {
            format!("{failure}. {proxy}")
        } else {
            failure
        })
    });
    let calls = node.turn_listen.and_then(|at| {
        let error = TcpListener::bind(at).and_then(|_| UdpSocket::bind(at)).err()?;
        Some(port_failure(at, &error, Some("--turn-port")))
    });
    let failures: Vec<String> = chat.into_iter().chain(calls).collect();
    if !failures.is_empty() {
        return Err(failures.join("\n"));
    }
    let is_taken = || {
        TcpListener::bind((node.listen.ip(), public))
            .is_err_and(|it| it.kind() == ErrorKind::AddrInUse)
    };
    Ok(if may_have_proxy && node.listen.port() != public && is_taken() {
        format!(
            "warning: another program has port {public}. The node gets no certificate, unless that port of the \
             domain is passed to {} with its encryption\n  to do: {proxy}",
            node.listen
        )
    } else {
        "ok  the ports are free".to_owned()
    })
}

/// Describes a port that cannot be opened. `option` chooses another one, if that can help.
fn port_failure(address: SocketAddr, error: &io::Error, option: Option<&str>) -> String {
    let port = address.port();
    let stop = format!("stop the program that `ss -tulpn sport = :{port}` shows");
    let remedy = match (error.kind(), option) {
        (_, None) => stop,
        (ErrorKind::AddrInUse, Some(option)) => format!("{stop}, or use {option}"),
        (ErrorKind::PermissionDenied, Some(option)) => {
            format!(
                "run this command with sudo, or forward port {port} to one above 1023 and use {option}"
            )
        }
        _ => "give an address of this machine with --listen".into(),
    };
    format!("cannot listen on {address}: {error}\n  to do: {remedy}")
}

/// Returns the time of the certificate authority, in seconds since the Unix epoch. The node reports
/// an authority that does not answer.
async fn authority_time(config: &Config) -> Option<u64> {
    let client = client::https::<Empty<Bytes>>(KeepAlive::Off).ok()?;
    let request = client.get(config.acme.as_ref()?.directory.parse().ok()?);
    let response = tokio::time::timeout(ANSWER_WITHIN, request).await.ok()?.ok()?;
    let time = httpdate::parse_http_date(response.headers().get(DATE)?.to_str().ok()?).ok()?;
    Some(time.duration_since(UNIX_EPOCH).ok()?.as_secs())
}

fn judge_clock(reference_s: Option<u64>, now_s: u64) -> Verdict {
    let shown = httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_secs(now_s));
    let fault = match reference_s.map(|time| time.abs_diff(now_s)) {
        Some(..=CLOCK_ERROR_MAX_S) => return Ok("ok  the clock is right".into()),
        Some(error) => format!("{} minutes from the time of other servers", error / 60),
        None if now_s < EARLIEST_S => "in the past".into(),
        None => return Ok(format!("    not tried: whether the clock is right. It shows {shown}")),
    };
    Err(format!(
        "the clock shows {shown}, which is {fault}\n  to do: run `timedatectl set-ntp true`"
    ))
}

fn disk(data: &Path, needed: u64) -> Verdict {
    let existing = data.ancestors().find(|path| path.exists()).unwrap_or(data);
    let shown = existing.display();
    // The dot fails for a file that is no directory.
    let stats = rustix::fs::access(existing.join("."), Access::WRITE_OK)
        .and_then(|()| rustix::fs::statvfs(existing))
        .map_err(|error| {
            format!(
                "cannot write to {shown}: {error}\n  to do: choose another directory with --data or --dir"
            )
        })?;
    let free = stats.f_bavail.saturating_mul(stats.f_frsize);
    if free < needed {
        return Err(format!(
            "the disk of {shown} has {} MiB free, and photos need {} MiB\n  to do: free some space, \
             or mount a larger disk there",
            free >> 20,
            needed >> 20
        ));
    }
    Ok(format!("ok  {} GiB of disk are free", free >> 30))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_address_of_the_name_must_lead_here() {
        let [own, other, hosts] =
            ["11.0.0.1", "2a00::1", "127.0.1.1"].map(|ip| ip.parse::<IpAddr>().unwrap());
        let judge =
            |found: &[IpAddr]| judge_name("a.test", found, relay::is_public, |ip| ip != other);
        assert_eq!(judge(&[own]).unwrap(), "ok  a.test points to 11.0.0.1");
        assert!(judge(&[]).unwrap_err().contains("add an A record"));
        assert!(judge(&[own, other]).unwrap_err().contains("correct the AAAA record"));
        assert!(judge(&[hosts]).unwrap_err().contains("/etc/hosts"));
        let tailnet = "100.101.0.9".parse().unwrap();
        assert!(judge(&[tailnet]).unwrap_err().contains("--behind-proxy"));
    }

    #[test]
    fn a_wrong_clock_is_refused() {
        let now = EARLIEST_S + 1;
        assert!(judge_clock(Some(now + 300), now).is_ok() && judge_clock(None, now).is_ok());
        for (authority, now) in [(Some(now + 301), now), (Some(now - 301), now), (None, 0)] {
            assert!(judge_clock(authority, now).unwrap_err().contains("timedatectl"));
        }
    }

    #[test]
    fn a_small_disk_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().join("not/yet");
        assert!(disk(&data, 0).is_ok());
        assert!(disk(&data, u64::MAX).unwrap_err().contains("free some space"));
    }
}
