//! Configuration: the file that `setup` finds or writes.

use std::collections::BTreeMap;
use std::fs;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};

use actors::store::Identity;
use rookery::config::{Config, Node, SETUP_MARK};
use rookery::relay::is_of_this_machine;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use socket2::{Domain, Socket, Type};
use toml_edit::{Array, DocumentMut, Item, TomlError, value};

use super::{Layout, Options, old_data};
use crate::cli::installation::backup_directory::BackupDirectory;
use crate::cli::installation::config_file::{self, item};
use crate::cli::installation::domain::HTTPS;
use crate::cli::installation::peers::peer_settings;
use crate::cli::installation::{data_mark, paths, secret};
use crate::cli::{Failure, Outcome, cannot};

/// Settings that name a file, each with the name of its copy beside the configuration.
const COPIES: [(&str, &str); 3] = [
    ACME_ROOT,
    ("auth.issuer.jwks", "issuer-keys.json"),
    ("auth.issuer.public_key", "issuer-key.pem"),
];
pub(super) const ACME_ROOT: (&str, &str) = ("acme.root_certificate", "acme-root.pem");
/// Address of the admin API, where that of the chat would give a privileged port.
pub(super) const ADMIN_LISTEN: &str = "127.0.0.1:8180";
/// Name of the first node.
pub(super) const FIRST: &str = "a";
/// Difference between the ports of `listen` and `media_listen`.
pub(super) const MEDIA_PORT: u16 = 300;
/// Address for a proxy on the same machine.
const FOR_PROXY: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 8080);
/// Standard port of STUN and TURN.
pub(super) const TURN_PORT: u16 = 3478;

/// Valid configuration with one node.
pub(super) struct Configuration {
    pub(super) config: Config,
    /// Text to write; `None` if the file exists.
    text: Option<String>,
    /// Names and content of the files to write beside it.
    copies: Vec<(&'static str, Vec<u8>)>,
    /// Data directory in the existing file, if a restore has got another one.
    pub(super) former_data: Option<PathBuf>,
    /// Whether a restore leaves the data directory as it is.
    pub(super) keeps_data: bool,
}

/// Part of a machine in its cluster.
pub(super) struct Membership<'a> {
    pub(super) name: &'a str,
    /// Address at which other machines reach this one. `None` for a single node.
    pub(super) address: Option<IpAddr>,
    pub(super) peers: &'a [String],
}

/// Way of the clients to the node.
#[derive(Clone, Copy)]
struct Front {
    listen: SocketAddr,
    /// Whether a proxy has the certificate.
    is_proxy: bool,
}

impl Membership<'_> {
    pub(super) const SINGLE: Self = Self { name: FIRST, address: None, peers: &[] };
}

impl Configuration {
    /// Reads the file of an earlier run, if there is one.
    pub(super) fn find(options: &Options, layout: &Layout) -> Result<Option<Self>, Failure> {
        let (file, url) = (layout.config.display(), options.domain.url());
        let root_certificate = options.acme_root.as_deref().map(read_certificate).transpose()?;
        let found =
            layout.config.exists().then(|| config_file::load(&layout.config)).transpose()?;
        let Some(mut config) = found.filter(|config| !is_unused_example(config)) else {
            return Ok(None);
        };
        let urls: Vec<&str> = config.nodes.iter().map(|node| node.url.as_str()).collect();
        if urls != [url.as_str()] {
            return Err(Failure::configuration(format!(
                "{file} is for {}, not for one node at {url}\n  to do: edit that file. If it has never worked, \
                     stop the node, move the file and {} away, and repeat the command",
                urls.join(", "),
                config.nodes[0].data.display()
            )));
        }
        if options.behind_proxy && !config.is_behind_proxy() {
            return Err(Failure::configuration(format!(
                "{file} is for a node with a certificate of its own\n  to do: see \"Move a server behind a \
                 proxy\" in docs/operate/proxy.md"
            )));
        }
        if options.behind_proxy && config.http.trusted_proxies.is_empty() {
            return Err(Failure::configuration(format!(
                "{file} trusts no proxy, so the node cannot tell its clients apart\n  to do: remove \
                 the line `trusted_proxies = []`, restart the node, and repeat the command"
            )));
        }
        let node = &mut config.nodes[0];
        let chosen = layout.chosen_data.as_ref().map(|_| layout.data_of(&node.name));
        let stored = fs::canonicalize(&node.data).unwrap_or_else(|_| node.data.clone());
        let former_data = chosen
            .filter(|data| *data != stored)
            .map(|data| std::mem::replace(&mut node.data, data));
        let data = (former_data.is_some() && options.restore.is_none()).then_some("data");
        if let Some(setting) = data.or(contradicted(&config, options, root_certificate.as_deref()))
        {
            return Err(Failure::configuration(format!(
                "`{setting}` in {file} differs from the option of this command\n  to do: edit \
                     that setting, restart the node, and repeat the command"
            )));
        }
        Ok(Some(Self { config, text: None, copies: Vec::new(), former_data, keeps_data: false }))
    }

    /// Composes the file of a new cluster.
    pub(super) fn first(options: &Options, layout: &Layout) -> Result<Self, Failure> {
        Self::adapt(&new_cluster(options), BTreeMap::new(), &Membership::SINGLE, options, layout)
    }

    /// Composes the file for this machine from that of another one. `files` has the content of the
    /// files that it names, by their settings. Writes nothing.
    pub(super) fn adapt(
        text: &str,
        mut files: BTreeMap<String, Vec<u8>>,
        own: &Membership<'_>,
        options: &Options,
        layout: &Layout,
    ) -> Result<Self, Failure> {
        let data = layout.data_of(own.name);
        if old_data::exists(&data) && options.restore.is_none() {
            return Err(Failure::configuration(format!(
                "{} has data, but its configuration is missing\n  to do: for a single server, run \
                 `rookery setup --restore BACKUPS --keep-data`. Otherwise, copy this machine's \
                 cluster.toml to {}, or move the data away",
                data.display(),
                layout.config.display()
            )));
        }
        // The mark gives a server that was configured by hand the defaults of this command.
        let mark =
            if text.contains(SETUP_MARK) { String::new() } else { format!("{SETUP_MARK}\n") };
        let mut file = parse(&(mark + text))?;
        let front = Front::choose(&mut file, options)?;
        let section = parse(&node_section(options, layout, own, front))?;
        file["node"] = section["node"].clone();
        let peers = (!own.peers.is_empty()).then(|| own.peers.iter().collect::<Array>());
        *item(&mut file, "cluster.peers") = peers.map_or(Item::None, value);
        *item(&mut file, "admin.audit_log") = value(&*layout.audit_log.to_string_lossy());
        *item(&mut file, "http.chat_files") = Item::None;
        for (key, given) in
            [("acme.directory", &options.acme_directory), ("acme.contact", &options.contact)]
        {
            given.iter().for_each(|given| *item(&mut file, key) = value(given));
        }
        if let Some(root) = &options.acme_root {
            files.insert(ACME_ROOT.0.to_owned(), read_certificate(root)?);
        }
        let mut copies = Vec::new();
        for (key, name) in COPIES {
            if let Some(content) = files.remove(key) {
                *item(&mut file, key) = value(name);
                copies.push((name, content));
            }
        }
        let text = file.to_string();
        let config = validate(&text)?;
        let root = config.acme.as_ref().and_then(|acme| acme.root_certificate.as_ref());
        if root
            .is_some_and(|root| copies.is_empty() && !layout.config.with_file_name(root).exists())
        {
            return Err(Failure::configuration(
                "this cluster has a private certificate authority\n  to do: add --acme-directory and --acme-root",
            ));
        }
        Ok(Self { config, text: Some(text), copies, former_data: None, keeps_data: false })
    }

    /// Changes the text of a new file.
    pub(super) fn edit(self, edit: impl FnOnce(&mut DocumentMut)) -> Result<Self, Failure> {
        let Some(text) = &self.text else { return Ok(self) };
        let mut file = parse(text)?;
        edit(&mut file);
        let text = file.to_string();
        Ok(Self { config: validate(&text)?, text: Some(text), ..self })
    }

    pub(super) fn node(&self) -> &Node {
        &self.config.nodes[0]
    }

    pub(super) fn is_behind_proxy(&self) -> bool {
        self.config.is_behind_proxy()
    }

    pub(super) fn is_new(&self) -> bool {
        self.text.is_some()
    }

    /// Writes a new configuration. Only its owner can read it.
    pub(super) fn store(&self, options: &Options, layout: &Layout) -> Outcome {
        let file = &layout.config;
        if let Some(former) = &self.former_data {
            let mut document = config_file::document(file)?;
            document["node"][0]["data"] = value(&*self.node().data.to_string_lossy());
            config_file::replace(file, &document.to_string())?;
            options.tell(format!(
                "ok  changed {}; {} is no longer used",
                file.display(),
                former.display()
            ));
            return Ok(());
        }
        let Some(text) = &self.text else {
            options.tell(format!("ok  kept the secrets and settings in {}", file.display()));
            return Ok(());
        };
        if file.exists() {
            let aside = file.with_extension("toml.example");
            fs::rename(file, &aside).map_err(cannot("move", file))?;
            options.tell(format!("ok  moved the unused example to {}", aside.display()));
        }
        data_mark::remove(file)?;
        if options.restore.is_none() {
            BackupDirectory::store_former(None, file)?;
        }
        // The service cannot read home directories.
        for (name, content) in &self.copies {
            paths::write(&file.with_file_name(name), content, 0o644)?;
        }
        paths::write(file, text.as_bytes(), 0o600)?;
        options.tell(format!("ok  wrote {}", file.display()));
        Ok(())
    }
}

impl Front {
    /// Takes the options, and else what the file has had. Adapts the settings that do not fit.
    fn choose(file: &mut DocumentMut, options: &Options) -> Result<Self, Failure> {
        let had_proxy = !file.contains_key("acme") && !file.contains_key("tls");
        let asks_authority = options.acme_directory.is_some() || options.contact.is_some();
        let is_proxy = options.behind_proxy || had_proxy && !asks_authority;
        let saved =
            file.get("node").and_then(|nodes| nodes.get(0)?.get("listen")?.as_str()?.parse().ok());
        let saved = saved.filter(|at: &SocketAddr| had_proxy && is_of_this_machine(at.ip()));
        let usual = match is_proxy {
            true => saved.unwrap_or(FOR_PROXY),
            false => (all_addresses(), options.domain.port).into(),
        };
        let listen = options.listen.unwrap_or(usual);
        if !(1..=65_000).contains(&listen.port()) {
            return Err(Failure::configuration(
                "use --listen with a port from 1 up to 65000: the node also needs some above it",
            ));
        }
        if is_proxy {
            file.retain(|section, _| !matches!(section, "acme" | "tls"));
        }
        // A saved list was chosen for the saved way of the clients.
        let proxies = item(file, "http.trusted_proxies");
        if is_proxy != had_proxy || proxies.is_none() {
            *proxies = if is_proxy { Item::None } else { value(Array::new()) };
        }
        Ok(Self { listen, is_proxy })
    }
}

pub(super) fn parse(text: &str) -> Result<DocumentMut, Failure> {
    text.parse().map_err(|error: TomlError| Failure::configuration(error.message().to_owned()))
}

fn validate(text: &str) -> Result<Config, Failure> {
    Config::parse("the new configuration", text).map_err(|error| {
        Failure::configuration(format!("{error}\n  to do: correct the options of this command"))
    })
}

pub(super) fn read_certificate(path: &Path) -> Result<Vec<u8>, Failure> {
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
/// Its data directory can hold another cluster, whose disk has outlived the system.
pub(super) fn is_unused_example(config: &Config) -> bool {
    let has_other_cluster = |data: &Path| matches!(Identity::read(data), Ok(Some(found)) if found.is.cluster != config.cluster.name);
    let is_unused = |Node { url, data, .. }: &Node| {
        url.starts_with("http://127.0.0.1:") && (!data.exists() || has_other_cluster(data))
    };
    config.cluster.name == "example" && config.nodes.iter().all(is_unused)
}

/// Returns the settings of a new cluster, without those of its node.
pub(super) fn new_cluster(options: &Options) -> String {
    [
        SETUP_MARK,
        " All settings: docs/operate/configuration.md.\n[cluster]\n",
        &setting("name", "chat"),
        // A cookie of its own stays the same when the cluster grows, and so do the ids of files.
        &setting("cookie", secret()),
        "\n[auth]\n",
        &setting("token_secret", secret()),
        &setting("passkey_domain", &options.domain.name),
        "invite = \"users\"\ndirectory = true\nall_known = true\n\n[admin]\n",
        &setting("token", secret()),
        "\n[http]\nchat = true\n\n# This section accepts the terms of the certificate authority.\n[acme]\n",
    ]
    .concat()
}

fn node_section(options: &Options, layout: &Layout, own: &Membership<'_>, front: Front) -> String {
    let Front { listen, is_proxy } = front;
    let at = |port| SocketAddr::new(listen.ip(), port);
    let is_standard = listen.port() == HTTPS;
    let can_redirect = is_standard && !is_proxy && TcpListener::bind(at(80)).is_ok();
    // No proxy passes calls, so the relay is public also where the chat is not.
    let relay = match options.address {
        Some(address) if address.is_loopback() => listen.ip(),
        _ if is_proxy || listen.ip().is_loopback() => all_addresses(),
        _ => listen.ip(),
    };
    let media = SocketAddr::new(FOR_PROXY.ip(), listen.port() + MEDIA_PORT);
    let for_peers =
        own.address.map(|address| peer_settings(own.name, &options.domain, listen, address));
    [
        "\n[[node]]\n",
        &setting("name", own.name),
        &setting("url", options.domain.url()),
        &optional("media_url", is_proxy.then(|| options.domain.url())),
        &setting("listen", listen),
        &optional("media_listen", (is_proxy && !listen.ip().is_loopback()).then_some(media)),
        &optional("redirect_listen", can_redirect.then(|| at(80))),
        &optional("admin_listen", is_standard.then_some(ADMIN_LISTEN)),
        &setting("turn_listen", SocketAddr::new(relay, options.turn_port.unwrap_or(TURN_PORT))),
        &optional("turn_address", options.address.filter(|_| own.address.is_none())),
        &setting("data", layout.data_of(own.name).display()),
        &for_peers.into_iter().flatten().map(|(key, text)| setting(key, text)).collect::<String>(),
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
pub(super) fn all_addresses() -> IpAddr {
    match Socket::new(Domain::IPV6, Type::STREAM, None).and_then(|socket| socket.only_v6()) {
        Ok(false) => Ipv6Addr::UNSPECIFIED.into(),
        _ => Ipv4Addr::UNSPECIFIED.into(),
    }
}
