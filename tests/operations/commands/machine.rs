//! Machine: a temporary directory for `rookery setup`. Its authority is a reserved port of loopback,
//! and the tools of the system are scripts. `web/tests/servers/` has an authority.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;

use tempfile::TempDir;
use testkit::cluster::ports::{Addresses, Block};
use testkit::cluster::{NodeProcess, probe};
use testkit::deadline::eventually;

use crate::ROOKERY;

/// Empty directory with ports. Calls use the port of the fourth node, the authority that of the fifth.
pub(super) struct Machine {
    pub(super) dir: TempDir,
    pub(super) nodes: Vec<Addresses>,
    _ports: Block,
}

impl Machine {
    pub(super) fn new() -> Self {
        let ports = Block::reserve();
        Self { dir: ROOKERY.scratch(), nodes: ports.nodes().collect(), _ports: ports }
    }

    pub(super) fn path(&self, path: &str) -> PathBuf {
        self.dir.path().join(path)
    }

    pub(super) fn read(&self, path: &str) -> String {
        fs::read_to_string(self.path(path)).unwrap()
    }

    pub(super) fn write(&self, path: &str, text: &str) {
        fs::create_dir_all(self.path(path).parent().unwrap()).unwrap();
        fs::write(self.path(path), text).unwrap();
    }

    pub(super) fn mode(&self, path: &str) -> u32 {
        fs::metadata(self.path(path)).unwrap().permissions().mode() & 0o777
    }

    /// Runs the program, which finds no tool of the real system. Returns exit code and output.
    pub(super) fn run(&self, arguments: &str) -> (Option<i32>, String) {
        let mut command = ROOKERY.command();
        command
            .args(arguments.split(' '))
            .current_dir(self.dir.path())
            .env("PATH", self.path("tools"));
        let output = command.output().unwrap();
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    #[track_caller]
    pub(super) fn expect(&self, arguments: &str, code: i32, texts: &[&str]) -> String {
        let (found, output) = self.run(arguments);
        assert!(
            found == Some(code) && texts.iter().all(|text| output.contains(text)),
            "{found:?}: {output}"
        );
        output
    }

    #[track_caller]
    pub(super) fn setup(&self, arguments: &str, code: i32, texts: &[&str]) -> String {
        let [listen, turn, authority] = [0, 3, 4].map(|node| self.nodes[node].client);
        let options = format!(
            "--listen {listen} --turn-port {} --acme-directory https://{authority}/dir",
            turn.port()
        );
        self.expect(&format!("setup {arguments} --address 127.0.0.1 {options}"), code, texts)
    }

    /// Sets up a server with few shards behind a proxy.
    pub(super) fn setup_behind_proxy(&self, domain: &str) -> String {
        let [listen, turn] = [0, 3].map(|node| self.nodes[node].client);
        let options = format!("--listen {listen} --turn-port {} --address 127.0.0.1", turn.port());
        let output =
            self.expect(&format!("setup {domain} --behind-proxy --dir . {options}"), 0, &[]);
        self.write(
            "cluster.toml",
            &self.read("cluster.toml").replace("[cluster]", "[cluster]\nshards = 2"),
        );
        output
    }

    pub(super) fn start(&self, name: &str) -> NodeProcess {
        self.start_with(ROOKERY.command(), name)
    }

    pub(super) fn start_with(&self, command: Command, name: &str) -> NodeProcess {
        let (config, log) = (self.path("cluster.toml"), self.path(&format!("{name}.log")));
        NodeProcess::spawn(command, name, &config, &log).unwrap()
    }

    pub(super) async fn ready(&self) {
        eventually("the first node is ready", || probe::get(self.nodes[0].admin, "/readyz")).await;
    }

    /// Installs tools of the system that note their calls in the file `calls`. No unit can be enabled.
    pub(super) fn install_tools(&self) {
        let script = "#!/bin/sh\necho \"${0##*/} $*\" >> calls\n\
                  case $1 in rookery|enable) echo refused >&2; exit 1; esac\n";
        self.write("tools/script", script);
        for tool in ["id", "useradd", "chown", "systemctl"] {
            // A file that this process has written can still be open in a child, and then does not run.
            let copied = Command::new("install")
                .args(["script", tool])
                .current_dir(self.path("tools"))
                .status();
            assert!(copied.unwrap().success());
        }
    }
}
