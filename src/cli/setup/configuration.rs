//! Configuration: the file that `setup` finds or writes.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::path::Path;

use rookery::config::{Config, Node};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use socket2::{Domain, Socket, Type};

use super::Options;
use super::domain::HTTPS;
use super::layout::{self, Layout, cannot};
use crate::cli::secrets::secret;
use crate::cli::{Failure, Outcome, check};

/// Name of the copy of `--acme-root`. The service cannot read home directories.
const ROOT_CERTIFICATE: &str = "acme-root.pem";
/// Standard port of STUN and TURN.
const TURN_PORT: u16 = 3478;

/// Valid configuration with one node.
pub(super) struct Configuration {
    pub(super) config: Config,
    /// Text to write; `None` if the file exists.
    text: Option<String>,
    /// Content of `--acme-root`.
    root_certificate: Option<Vec<u8>>,
}

impl Configuration {
    /// Reads the file of an earlier run, or composes a new one. Writes nothing.
    pub(super) fn prepare(options: &Options, layout: &Layout) -> Result<Self, Failure> {
        let (file, url) = (layout.config.display(), options.domain.url());
        let root_certificate = options.acme_root.as_deref().map(read_certificate).transpose()?;
        let found = layout.config.exists().then(|| check::load(&layout.config)).transpose()?;
        if let Some(config) = found.filter(|config| !is_unused_example(config)) {
            let urls: Vec<&str> = config.nodes.iter().map(|node| node.url.as_str()).collect();
            if urls != [url.as_str()] {
                return Err(Failure::configuration(format!(
                    "{file} is for {}, not for one node at {url}\n  to do: edit that file. If it has never worked, \
                     stop the node, move the file and {} away, and repeat the command",
                    urls.join(", "),
                    config.nodes[0].data.display()
                )));
            }
            if let Some(setting) = contradicted(&config, options, root_certificate.as_deref()) {
                return Err(Failure::configuration(format!(
                    "`{setting}` in {file} differs from the option of this command\n  to do: edit \
                     that setting, restart the node, and repeat the command"
                )));
            }
            return Ok(Self { config, text: None, root_certificate: None });
        }
        if fs::read_dir(&layout.data).is_ok_and(|mut entries| entries.next().is_some()) {
            return Err(Failure::configuration(format!(
                "{} has data, but its configuration is missing\n  to do: copy cluster.toml from a \
                 backup to {file}, or move the data away",
                layout.data.display()
            )));
        }
        if !(1..=65_000).contains(&options.listen.map_or(options.domain.port, |at| at.port())) {
            return Err(Failure::configuration(
                "use --listen with a port from 1 up to 65000: the node also needs some above it",
            ));
        }
        let text = compose(options, layout);
        let config = Config::parse("the new configuration", &text).map_err(|error| {
            Failure::configuration(format!("{error}\n  to do: correct the options of this command"))
        })?;
        Ok(Self { config, text: Some(text), root_certificate })
    }

    pub(super) fn node(&self) -> &Node {
        &self.config.nodes[0]
    }

    pub(super) fn is_new(&self) -> bool {
        self.text.is_some()
    }

    /// Writes a new configuration. Only its owner can read it.
    pub(super) fn store(&self, options: &Options, layout: &Layout) -> Outcome {
        let file = &layout.config;
        let Some(text) = &self.text else {
            options.tell(format!(
                "ok  kept {}; to change a setting, edit it and restart the node",
                file.display()
            ));
            return Ok(());
        };
        if file.exists() {
            let aside = file.with_extension("toml.example");
            fs::rename(file, &aside).map_err(cannot("move", file))?;
            options.tell(format!("ok  moved the unused example to {}", aside.display()));
        }
        if let Some(certificate) = &self.root_certificate {
            layout::write(&file.with_file_name(ROOT_CERTIFICATE), certificate, 0o644)?;
        }
        layout::write(file, text.as_bytes(), 0o600)?;
        options.tell(format!("ok  wrote {} with new secrets", file.display()));
        Ok(())
    }
}

fn read_certificate(path: &Path) -> Result<Vec<u8>, Failure> {
    let text = fs::read(path).map_err(cannot("read", path))?;
    if CertificateDer::from_pem_slice(&text).is_err() {
        return Err(Failure::configuration(format!(
            "{} has no certificate in PEM format\n  to do: correct --acme-root",
            path.display()
        )));
    }
    Ok(text)
}

/// Returns a setting of an existing file for which an option asks for another value.
fn contradicted(config: &Config, options: &Options, root: Option<&[u8]>) -> Option<&'static str> {
    fn differs<T: PartialEq>(given: Option<T>, stored: Option<T>) -> bool {
        given.is_some() && given != stored
    }
    let (node, acme) = (&config.nodes[0], config.acme.clone().unwrap_or_default());
    let stored_root = acme.root_certificate.as_ref().and_then(|file| fs::read(file).ok());
    [
        ("listen", differs(options.listen, Some(node.listen))),
        ("turn_listen", differs(options.turn_port, node.turn_listen.map(|at| at.port()))),
        ("turn_address", differs(options.address, node.turn_address)),
        ("acme.directory", differs(options.acme_directory.as_ref(), Some(&acme.directory))),
        ("acme.contact", differs(options.contact.as_ref(), acme.contact.as_ref())),
        ("acme.root_certificate", differs(root, stored_root.as_deref())),
    ]
    .into_iter()
    .find_map(|(setting, differs)| differs.then_some(setting))
}

/// Returns whether a file is the example that the package installs, and no node has run with it.
fn is_unused_example(config: &Config) -> bool {
    let is_unused = |node: &Node| node.url.starts_with("http://127.0.0.1:") && !node.data.exists();
    config.cluster.name == "example" && config.nodes.iter().all(is_unused)
}

fn compose(options: &Options, layout: &Layout) -> String {
    let listen = options.listen.unwrap_or_else(|| (all_addresses(), options.domain.port).into());
    let at = |port| SocketAddr::new(listen.ip(), port);
    let is_standard = listen.port() == HTTPS;
    let can_redirect = is_standard && TcpListener::bind(at(80)).is_ok();
    [
        "# Written by `rookery setup`. All settings: docs/operate/configuration.md.\n[cluster]\n",
        &setting("name", "chat"),
        // A cookie of its own stays the same when the cluster grows, and so do the ids of files.
        &setting("cookie", secret()),
        "\n[[node]]\n",
        &setting("name", "a"),
        &setting("url", options.domain.url()),
        &setting("listen", listen),
        &optional("redirect_listen", can_redirect.then(|| at(80))),
        &optional("admin_listen", is_standard.then_some("127.0.0.1:8180")),
        &setting("turn_listen", at(options.turn_port.unwrap_or(TURN_PORT))),
        &optional("turn_address", options.address),
        &setting("data", layout.data.display()),
        "\n[auth]\n",
        &setting("token_secret", secret()),
        &setting("passkey_domain", &options.domain.name),
        "invite = \"users\"\ndirectory = true\n\n[admin]\n",
        &setting("token", secret()),
        &setting("audit_log", layout.audit_log.display()),
        "\n[http]\nchat = true\n\n# This section accepts the terms of the certificate authority.\n[acme]\n",
        &optional("directory", options.acme_directory.as_ref()),
        &optional("contact", options.contact.as_ref()),
        &optional("root_certificate", options.acme_root.as_ref().map(|_| ROOT_CERTIFICATE)),
    ]
    .concat()
}

fn setting(key: &str, value: impl ToString) -> String {
    format!("{key} = {}\n", toml::Value::String(value.to_string()))
}

fn optional(key: &str, value: Option<impl ToString>) -> String {
    value.map(|value| setting(key, value)).unwrap_or_default()
}

/// Returns the address for both IPv6 and IPv4 if the system has such sockets, or else that for IPv4.
fn all_addresses() -> IpAddr {
    match Socket::new(Domain::IPV6, Type::STREAM, None).and_then(|socket| socket.only_v6()) {
        Ok(false) => Ipv6Addr::UNSPECIFIED.into(),
        _ => Ipv4Addr::UNSPECIFIED.into(),
    }
}
