//! nginx: runs a web server for comparison, if one is installed.
//!
//! Owns      its own port and directory.
//! Never     uses a service of the system, its configuration or its data.

use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use actors::clock;
use anyhow::Context;
use tempfile::TempDir;
use testkit::cluster::ports::Block;
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use crate::Stage;

/// Maximum start time.
const READY_WITHIN: Duration = Duration::from_secs(10);

/// Settings for uploads with `PUT` and for downloads of the same files.
const SETTINGS: &str = "\
daemon off;
master_process off;
pid DIR/pid;
error_log stderr;
events {}
http {
  access_log off;
  sendfile on;
  client_max_body_size 0;
  client_body_buffer_size 256k;
  client_body_temp_path DIR/body;
  proxy_temp_path DIR/proxy;
  fastcgi_temp_path DIR/fastcgi;
  uwsgi_temp_path DIR/uwsgi;
  scgi_temp_path DIR/scgi;
  server {
    listen 127.0.0.1:PORT;
    root DIR/files;
    dav_methods PUT;
  }
}
";

/// Running server.
pub(crate) struct Nginx {
    pub(crate) port: u16,
    _process: Child,
    _dir: TempDir,
    _ports: Block,
}

impl Nginx {
    /// Starts the server, and waits until it listens.
    pub(crate) async fn start(stage: &Stage, program: &Path) -> anyhow::Result<Self> {
        let dir = TempDir::with_prefix_in("nginx-", &stage.out)?;
        let ports = Block::reserve();
        let port = ports.port();
        fs::create_dir(dir.path().join("files"))?;
        let settings = SETTINGS.replace("DIR", &dir.path().to_string_lossy());
        let config = dir.path().join("nginx.conf");
        fs::write(&config, settings.replace("PORT", &port.to_string()))?;
        let log = fs::File::create(dir.path().join("log"))?;
        let mut command = Command::new(program);
        command.arg("-p").arg(dir.path()).arg("-c").arg(&config);
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).kill_on_drop(true);
        let process = command.spawn().context("cannot start nginx")?;
        let begin = clock::monotonic();
        while TcpStream::connect(("127.0.0.1", port)).await.is_err() {
            if begin.elapsed() > READY_WITHIN {
                let log = fs::read_to_string(dir.path().join("log")).unwrap_or_default();
                anyhow::bail!("nginx does not listen; its output: {}", log.trim());
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Ok(Self { port, _process: process, _dir: dir, _ports: ports })
    }
}
