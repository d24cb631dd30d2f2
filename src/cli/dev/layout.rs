//! Development cluster: its data directory, its configuration file and its ports.

use std::fs::{File, TryLockError};
use std::io::{ErrorKind, Read, Seek, SeekFrom};
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};

use rookery::config::{Config, DemoAccount};

use super::{Failure, Outcome};
use crate::cli::installation::{config_file, secret};
use crate::cli::output::plural;

/// Number of nodes of a new cluster without `--nodes`.
const NODES: u16 = 3;

/// First line of a configuration written by `dev`. `--fresh` deletes only directories that have
/// one.
const MARK: &str = "# Written by `rookery dev`";

/// Data directory and first client port of a development cluster.
pub(crate) struct DevLayout {
    port: u16,
    data: PathBuf,
}

impl DevLayout {
    /// Takes port and directory without checking them.
    pub(crate) fn new(port: u16, data: &Path) -> Self {
        Self { port, data: data.to_owned() }
    }

    /// Returns the path of the configuration file.
    pub(crate) fn config_file(&self) -> PathBuf {
        self.data.join("cluster.toml")
    }

    /// Returns the path of a node's log file.
    pub(crate) fn log_file(&self, name: &str) -> PathBuf {
        self.data.join(format!("{name}.log"))
    }

    /// Returns the command that starts a node again.
    pub(crate) fn start_command(&self, name: &str) -> String {
        let program = std::env::args().next().unwrap_or_else(|| "rookery".to_owned());
        let data = self.data.display();
        format!("{program} dev start {name} --port {} --data {data}", self.port)
    }

    /// Creates the directory and locks it against other `rookery dev` processes until the returned
    /// file is dropped.
    pub(crate) fn lock(&self) -> Result<File, Failure> {
        let cannot = |error: std::io::Error| {
            Failure::new(format!(
                "cannot use the data directory {}: {error}; choose another with --data",
                self.data.display()
            ))
        };
        std::fs::create_dir_all(&self.data).map_err(cannot)?;
        let lock = File::create(self.data.join("dev.lock")).map_err(cannot)?;
        match lock.try_lock() {
            Ok(()) => Ok(lock),
            Err(TryLockError::WouldBlock) => Err(Failure::new(format!(
                "another `rookery dev` is using {}; stop it, or choose another --data and --port",
                self.data.display()
            ))),
            Err(TryLockError::Error(error)) => Err(cannot(error)),
        }
    }

    /// Deletes the data of earlier runs. Refuses a directory that `dev` did not create.
    pub(crate) fn clear(&self) -> Outcome {
        let left: Vec<PathBuf> = std::fs::read_dir(&self.data)
            .and_then(|entries| entries.map(|entry| entry.map(|e| e.path())).collect())
            .map_err(|error| self.unreadable(&error))?;
        let left: Vec<&PathBuf> = left.iter().filter(|path| !path.ends_with("dev.lock")).collect();
        if left.is_empty() {
            return Ok(());
        }
        let ours =
            std::fs::read_to_string(self.config_file()).is_ok_and(|text| text.starts_with(MARK));
        if !ours {
            return Err(Failure::new(format!(
                "--fresh refuses to delete {}: it has files but no cluster of `rookery dev`; choose another --data",
                self.data.display()
            )));
        }
        // The configuration marks the directory as created by `dev`. Deleted last, it allows
        // another try after an error.
        let (config, others): (Vec<&PathBuf>, Vec<&PathBuf>) =
            left.into_iter().partition(|path| **path == self.config_file());
        for path in others.into_iter().chain(config) {
            remove(path).map_err(|error| {
                Failure::new(format!("cannot delete {}: {error}", path.display()))
            })?;
        }
        Ok(())
    }

    /// Reads the configuration. Writes it first if it does not exist or is for other ports or
    /// another directory.
    pub(crate) fn configuration(
        &self,
        nodes: Option<u16>,
        demo: &[DemoAccount],
    ) -> Result<Config, Failure> {
        let file = self.config_file();
        if !file.exists() {
            self.write(nodes.unwrap_or(NODES), &secret(), &secret(), demo)?;
            return config_file::load(&file);
        }
        self.add_chat(&file)?;
        let config = config_file::load(&file)?;
        let there = u16::try_from(config.nodes.len()).unwrap_or(u16::MAX);
        if nodes.is_some_and(|nodes| nodes != there) {
            return Err(Failure::configuration(format!(
                "the cluster in {} has {}; omit --nodes, delete the cluster with --fresh, or choose another --data",
                self.data.display(),
                plural(there.into(), "node"),
            )));
        }
        if self.matches(&config)? {
            return Ok(config);
        }
        let (secret, cookie) = (config.auth.token_secret.reveal(), config.cluster.cookie.reveal());
        self.write(there, secret, cookie, &config.http.demo_accounts)?;
        config_file::load(&file)
    }

    /// Adds the web chat to a configuration that an earlier version of `dev` has written.
    fn add_chat(&self, file: &Path) -> Outcome {
        let text = std::fs::read_to_string(file).map_err(|error| self.unreadable(&error))?;
        if !text.starts_with(MARK) || text.lines().any(|line| line.trim() == "[http]") {
            return Ok(());
        }
        replace(file, &format!("{text}{}", http(&[])))
    }

    /// Fails if the directory has no cluster, or one with other ports.
    pub(crate) fn check_started_before(&self) -> Outcome {
        let file = self.config_file();
        if !file.exists() {
            return Err(Failure::configuration(format!(
                "no cluster found: {} does not exist; start one with `rookery dev` and the same --data",
                file.display()
            )));
        }
        let config = config_file::load(&file)?;
        if self.matches(&config)? {
            return Ok(());
        }
        let port = config.nodes.first().map_or(0, |node| node.listen.port());
        Err(Failure::configuration(format!(
            "the cluster in {} was created with --port {port} or in another directory; use that port, or run `rookery dev` first",
            self.data.display()
        )))
    }

    /// Fails if a port of the cluster is in use.
    pub(crate) fn check_ports(&self, config: &Config) -> Outcome {
        for node in &config.nodes {
            free(node.listen, &format!("listen of node {}", node.name))?;
            free(node.admin_listen, &format!("admin_listen of node {}", node.name))?;
            free(node.cluster_listen, &format!("cluster_listen of node {}", node.name))?;
            if let Some(media) = &node.media {
                free(media.listen, &format!("media_listen of node {}", node.name))?;
            }
        }
        Ok(())
    }

    /// Whether the configuration is for these ports and this directory.
    fn matches(&self, config: &Config) -> Result<bool, Failure> {
        let data = self.absolute()?;
        Ok(config
            .nodes
            .first()
            .is_some_and(|node| node.listen.port() == self.port && node.data.starts_with(&data)))
    }

    fn write(&self, nodes: u16, secret: &str, cookie: &str, demo: &[DemoAccount]) -> Outcome {
        let text = Config::dev(nodes, self.port, &self.absolute()?, secret, cookie);
        debug_assert!(text.starts_with(MARK));
        let text = text.replacen("[auth]\n", AUTH, 1);
        replace(&self.config_file(), &(text + &http(demo)))
    }

    /// Returns the absolute data directory, so that `dev start` works from every directory.
    fn absolute(&self) -> Result<PathBuf, Failure> {
        self.data.canonicalize().map_err(|error| self.unreadable(&error))
    }

    fn unreadable(&self, error: &std::io::Error) -> Failure {
        Failure::new(format!("cannot read {}: {error}", self.data.display()))
    }
}

/// Beginning of the section `[auth]`, with the settings for the web chat.
const AUTH: &str = "[auth]\ndirectory = true\ninvite = \"users\"\npasskey_domain = \"localhost\"\n";

/// Section for the web chat, and for pages that a developer opens as files.
fn http(demo: &[DemoAccount]) -> String {
    let mut text = "\n[http]\nchat = true\ncors_origins = [\"*\"]\n".to_owned();
    if !demo.is_empty() {
        let quoted = |text: &str| toml::Value::String(text.to_owned());
        let row = |DemoAccount { user, name, password }: &DemoAccount| {
            let (user, name, password) = (quoted(user), quoted(name), quoted(password));
            format!("    {{ user = {user}, name = {name}, password = {password} }},\n")
        };
        text.push_str("demo_accounts = [\n");
        text.extend(demo.iter().map(row));
        text.push_str("]\n");
    }
    text
}

/// Writes the configuration. It contains `token_secret`, with which a token for any user can be
/// made: only the owner can read it.
fn replace(file: &Path, text: &str) -> Outcome {
    let written = rookery::private_file::replace(file, text.as_bytes());
    written.map_err(|error| Failure::new(format!("cannot write {}: {error}", file.display())))
}

fn remove(path: &Path) -> std::io::Result<()> {
    if path.symlink_metadata()?.is_dir() {
        std::fs::remove_dir_all(path)
    } else {
        std::fs::remove_file(path)
    }
}

fn free(address: SocketAddr, whose: &str) -> Outcome {
    match TcpListener::bind(address) {
        Ok(_) => Ok(()),
        Err(error) if error.kind() == ErrorKind::AddrInUse => Err(Failure::new(format!(
            "port {} ({whose}) is in use; stop the program that uses it, or choose other ports with --port",
            address.port()
        ))),
        Err(error) => Err(Failure::new(format!(
            "cannot listen on {address} ({whose}): {error}; choose other ports with --port"
        ))),
    }
}

/// Returns the end of a log file, up to 2000 bytes.
pub(crate) fn tail(log: &Path) -> String {
    const BYTES: u64 = 2_000;
    let read = || -> std::io::Result<Vec<u8>> {
        let mut file = File::open(log)?;
        let length = file.metadata()?.len();
        file.seek(SeekFrom::Start(length.saturating_sub(BYTES)))?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        Ok(bytes)
    };
    read().map_or_else(|_| String::new(), |bytes| String::from_utf8_lossy(&bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::DevLayout;

    fn layout() -> (tempfile::TempDir, DevLayout) {
        let dir = tempfile::tempdir().unwrap();
        let layout = DevLayout::new(9000, &dir.path().join("dev"));
        std::fs::create_dir(dir.path().join("dev")).unwrap();
        (dir, layout)
    }

    #[test]
    fn the_configuration_is_kept_between_runs_and_for_the_owner_only() {
        let (_dir, layout) = layout();
        let first = layout.configuration(None, &[]).unwrap();
        let second = layout.configuration(Some(3), &[]).unwrap();
        assert_eq!(first, second);
        let mode = layout.config_file().metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }

    #[test]
    fn other_ports_keep_the_secrets() {
        let (_dir, layout) = layout();
        let first = layout.configuration(Some(2), &[]).unwrap();
        let moved = DevLayout::new(9500, &layout.data).configuration(None, &[]).unwrap();
        assert_eq!(moved.nodes.len(), 2);
        assert_eq!(moved.nodes[1].listen.port(), 9501);
        assert_eq!(moved.cluster.cookie, first.cluster.cookie);
        assert_eq!(moved.auth.token_secret, first.auth.token_secret);
    }

    #[test]
    fn another_number_of_nodes_is_refused() {
        let (_dir, layout) = layout();
        layout.configuration(Some(3), &[]).unwrap();
        let refused = layout.configuration(Some(5), &[]).unwrap_err();
        assert!(refused.message.contains("--fresh"), "{}", refused.message);
    }

    #[test]
    fn fresh_clears_only_what_dev_has_made() {
        let (_dir, layout) = layout();
        let precious = layout.data.join("thesis.txt");
        std::fs::write(&precious, "years of work").unwrap();
        assert!(layout.clear().is_err());
        assert!(precious.exists());
        layout.configuration(None, &[]).unwrap();
        layout.clear().unwrap();
        assert!(!layout.config_file().exists());
    }

    #[test]
    fn a_second_dev_is_kept_out() {
        let (_dir, layout) = layout();
        let held = layout.lock().unwrap();
        assert!(layout.lock().is_err());
        drop(held);
        layout.lock().unwrap();
    }

    #[test]
    fn a_port_in_use_is_named() {
        let (_dir, layout) = layout();
        let mut config = layout.configuration(None, &[]).unwrap();
        let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        config.nodes[1].admin_listen = taken.local_addr().unwrap();
        config.nodes[0].listen.set_port(0);
        config.nodes[0].admin_listen.set_port(0);
        config.nodes[0].cluster_listen.set_port(0);
        config.nodes[1].listen.set_port(0);
        let refused = layout.check_ports(&config).unwrap_err();
        let port = taken.local_addr().unwrap().port().to_string();
        assert!(refused.message.contains(&port), "{}", refused.message);
        assert!(refused.message.contains("admin_listen of node b"), "{}", refused.message);
    }
}
