//! ejabberd: runs another chat server for comparison, if one is installed.
//!
//! Owns      its own ports and directory.
//! Never     uses a service of the system, its configuration or its data.
//! Fails by  ending together with this program: a shell then kills all its processes.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use actors::clock;
use anyhow::Context;
use rustix::process::{Pid, Signal, kill_process_group};
use tempfile::TempDir;
use testkit::cluster::ports::Block;
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use crate::Stage;

/// Maximum start time. The Erlang runtime needs some seconds.
const READY_WITHIN: Duration = Duration::from_secs(60);

/// Settings without accounts, rate limits and archive, so that little work lies between two users.
const SETTINGS: &str = "\
hosts: [localhost]
loglevel: warning
auth_method: [anonymous]
anonymous_protocol: login_anon
allow_multiple_connections: true
acl:
  local:
    user_regexp: \"\"
shaper_rules:
  c2s_shaper: none
access_rules:
  c2s:
    allow: all
modules:
  mod_offline: {}
  mod_muc:
    history_size: 0
listen:
  - port: PORT
    ip: \"127.0.0.1\"
    module: ejabberd_http
    request_handlers:
      /ws: ejabberd_http_ws
";

/// Shell command that starts the server. When this program ends, standard input closes, and the
/// shell kills its process group.
const WATCHED: &str = "\"$@\" </dev/null & cat >/dev/null; kill -s KILL -- -$$";

/// Running server.
pub(crate) struct Ejabberd {
    pub(crate) port: u16,
    shell: Child,
    dir: TempDir,
    _ports: Block,
}

impl Drop for Ejabberd {
    /// Kills the server at once, because its directory is deleted next.
    fn drop(&mut self) {
        let group = self.shell.id().and_then(|id| Pid::from_raw(i32::try_from(id).ok()?));
        let _already_ended = group.map(|group| kill_process_group(group, Signal::KILL));
    }
}

impl Ejabberd {
    /// Starts the server, and waits until it listens.
    pub(crate) async fn start(stage: &Stage, ctl: &Path) -> anyhow::Result<Self> {
        let dir = TempDir::with_prefix_in("ejabberd-", &stage.out)?;
        let ports = Block::reserve();
        let port = ports.port();
        let at = |name: &str| dir.path().join(name);
        for name in ["config", "logs", "spool"] {
            fs::create_dir(at(name))?;
        }
        // An installed script changes to its own user, who cannot read a private directory.
        let script = fs::read_to_string(ctl)?;
        let user = |line: &str| line.starts_with("INSTALLUSER=");
        let script: String = script
            .lines()
            .map(|line| if user(line) { "INSTALLUSER=\n".into() } else { format!("{line}\n") })
            .collect();
        fs::write(at("ejabberdctl"), script)?;
        fs::set_permissions(at("ejabberdctl"), fs::Permissions::from_mode(0o700))?;
        let settings = SETTINGS.replace("PORT", &port.to_string());
        fs::write(at("config/ejabberd.yml"), settings)?;
        let inetrc = "{lookup,[\"file\",\"native\"]}.\n{host,{127,0,0,1},[\"localhost\"]}.\n";
        fs::write(at("config/inetrc"), inetrc)?;
        // With a fixed port, Erlang needs no port mapper. That process would not end with the
        // server.
        let control = format!(
            "ERL_DIST_PORT={}\nINET_DIST_INTERFACE=127.0.0.1\nERLANG_NODE=rookery-bench@localhost\n",
            port + 1
        );
        fs::write(at("config/ejabberdctl.cfg"), control)?;
        let log = fs::File::create(at("out.log"))?;
        let mut shell = Command::new("sh");
        shell.args(["-c", WATCHED, "sh"]).arg(at("ejabberdctl"));
        shell.arg("--config-dir").arg(at("config")).arg("--logs").arg(at("logs"));
        shell.arg("--spool").arg(at("spool")).arg("foreground");
        shell.env("SCRIPT", ctl).env("HOME", dir.path());
        shell.stdin(Stdio::piped()).stdout(log.try_clone()?).stderr(log).process_group(0);
        let shell = shell.spawn().context("cannot start a shell")?;
        let started = Self { port, shell, dir, _ports: ports };
        let begin = clock::monotonic();
        while TcpStream::connect(("127.0.0.1", port)).await.is_err() {
            if begin.elapsed() > READY_WITHIN {
                let output =
                    fs::read_to_string(started.dir.path().join("out.log")).unwrap_or_default();
                anyhow::bail!("ejabberd does not listen; its output: {}", output.trim());
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        Ok(started)
    }
}
