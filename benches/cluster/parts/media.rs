//! Files: throughput of uploads and downloads, and their effect on messages.

use std::convert::Infallible;

use actors::clock;
use anyhow::Context;
use aws_lc_rs::digest::{Context as Hash, SHA256};
use rand::RngCore;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

use crate::Stage;
use crate::figures::{Columns, Figure, Found, short};
use crate::generator::{number, report};
use crate::nginx::Nginx;
use crate::nodes::{Nodes, token};

const MIB: usize = 1 << 20;
/// Size of the measured file in MiB.
const FILE_MIB: usize = 256;
/// Number of uploads beside the messages.
const UPLOADS: usize = 10;

/// File that is longer than its memory: one random block, repeated.
struct File {
    block: Vec<u8>,
    mib: usize,
    hash: String,
}

/// Server for files.
struct Server {
    port: u16,
    token: String,
}

impl File {
    fn new(mib: usize) -> Self {
        let mut block = vec![0; MIB];
        rand::rng().fill_bytes(&mut block);
        let mut hash = Hash::new(&SHA256);
        (0..mib).for_each(|_| hash.update(&block));
        let hash = hash.finish().as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
        Self { block, mib, hash }
    }
}

impl Server {
    /// Returns the media service of the first node.
    async fn of(nodes: &Nodes, user: &str) -> anyhow::Result<Self> {
        Self::of_node(nodes, 0, user).await
    }

    async fn of_node(nodes: &Nodes, index: usize, user: &str) -> anyhow::Result<Self> {
        let token = token(user)?;
        let urls = nodes.urls();
        let url = urls.split(',').nth(index).unwrap_or_default();
        let call = rookery::client::http::call::<Value>;
        let service = call(url, hyper::Method::GET, "/v1/media", Some(&token), None).await?;
        let port = service["url"].as_str().and_then(|url| url.rsplit(':').next()?.parse().ok());
        Ok(Self { port: port.context("the node has no media service")?, token })
    }

    /// Uploads a file. Returns the body of the answer, and the speed in MiB per second.
    async fn put(&self, path: &str, file: &File) -> anyhow::Result<(Vec<u8>, f64)> {
        let begin = clock::monotonic();
        let mut stream = self.request("PUT", path, file.mib * MIB).await?;
        for _ in 0..file.mib {
            stream.write_all(&file.block).await?;
        }
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).await?;
        let seconds = begin.elapsed().as_secs_f64();
        anyhow::ensure!(
            answer.starts_with(b"HTTP/1.1 20"),
            "upload refused: {}",
            String::from_utf8_lossy(&answer)
        );
        let body = answer.windows(4).position(|end| end == b"\r\n\r\n").map_or(0, |at| at + 4);
        Ok((answer.split_off(body), file.mib as f64 / seconds))
    }

    /// Downloads a file. Returns the speed in MiB per second.
    async fn get(&self, path: &str, file: &File) -> anyhow::Result<f64> {
        let begin = clock::monotonic();
        let mut stream = self.request("GET", path, 0).await?;
        let mut buffer = vec![0; MIB];
        let mut received = 0;
        loop {
            match stream.read(&mut buffer).await? {
                0 => break,
                length => received += length,
            }
        }
        anyhow::ensure!(received >= file.mib * MIB, "only {received} bytes received");
        Ok(file.mib as f64 / begin.elapsed().as_secs_f64())
    }

    async fn request(&self, method: &str, path: &str, length: usize) -> anyhow::Result<TcpStream> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).await?;
        let head = format!(
            "{method} {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nAuthorization: \
             Bearer {}\r\nContent-Length: {length}\r\n\r\n",
            self.token
        );
        stream.write_all(head.as_bytes()).await?;
        Ok(stream)
    }
}

pub(super) async fn media(stage: &Stage) -> anyhow::Result<Found> {
    let mut found = Found::default();
    let mut columns = Columns::default();
    let nginx = crate::machine::find("nginx");
    if nginx.is_none() {
        found.notes.push("`nginx` is not installed, so there is no comparison.".to_owned());
    }
    let mib = if stage.quick { FILE_MIB / 4 } else { FILE_MIB };
    for run in 0..stage.runs {
        stage.say(&format!("run {}: nginx, then three nodes, then one", run + 1));
        let file = File::new(mib);
        let theirs = match &nginx {
            Some(program) => {
                let nginx = Nginx::start(stage, program).await?;
                let server = Server { port: nginx.port, token: String::new() };
                let up = server.put("/file", &file).await?.1;
                [up, server.get("/file", &file).await?]
            }
            None => [f64::NAN; 2],
        };
        let ([up, own, through], one) =
            (ours(stage, 3, &file).await?, ours(stage, 1, &file).await?);
        let (three, one) = ([up, own], [one[0], one[1]]);
        let ratios = [up / theirs[0], own / theirs[1], through / theirs[1]];
        // Printed at once: the figures stay useful if the messages fail later.
        for (name, [up, down]) in [("nginx", theirs), ("three nodes", three), ("one node", one)] {
            stage.say(&format!("{name}: upload {} MiB/s, download {}", short(up), short(down)));
        }
        columns.push(&[&theirs[..], &three, &one, &ratios, &[through]].concat());
    }
    let medians = columns.medians();
    let rows = ["nginx", "three nodes", "one node"].iter().enumerate().map(|(at, name)| {
        vec![(*name).to_owned(), short(medians[2 * at]), short(medians[2 * at + 1])]
    });
    let rows = rows.collect();
    found.tables.push((vec!["one file at a time", "upload MiB/s", "download MiB/s"], rows));
    for (at, what) in [
        (2, "upload, three nodes"),
        (3, "download of an own copy"),
        (9, "download through another node"),
    ] {
        found.figures.push(Figure::new(what, "MiB/s", columns.take(at)));
    }
    if nginx.is_some() {
        for (at, what) in
            [(6, "upload"), (7, "download of an own copy"), (8, "download through another node")]
        {
            let what = format!("{what}, three nodes, compared with nginx");
            found.figures.push(Figure::new(what, "×", columns.take(at)));
        }
    }
    beside(stage, &mut found).await?;
    Ok(found)
}

/// Returns the speeds of an upload, and of downloads from a node with a copy and from one without.
async fn ours(stage: &Stage, count: usize, file: &File) -> anyhow::Result<[f64; 3]> {
    let nodes = Nodes::start(stage, count).await?;
    let server = Server::of(&nodes, "uploader").await?;
    let (answer, up) = server.put(&format!("/v1/media/{}", file.hash), file).await?;
    let answer: Value = serde_json::from_slice(&answer)?;
    let id = answer["id"].as_str().context("the answer has no id")?;
    let mut speeds = [up, f64::NAN, f64::NAN];
    for index in 0..count {
        let has_copy = nodes.file_bytes(index) >= (file.mib * MIB) as u64;
        let server = Server::of_node(&nodes, index, "uploader").await?;
        speeds[if has_copy { 1 } else { 2 }] = server.get(&format!("/v1/media/{id}"), file).await?;
    }
    Ok(speeds)
}

/// Uploads different files of 4 MiB, with this size in total.
pub(super) async fn upload_many(nodes: &Nodes, mib: usize) -> anyhow::Result<()> {
    for number in 0..mib / 4 {
        // Each user has a daily limit.
        let server = Server::of(nodes, &format!("uploader{}", number / 16)).await?;
        let file = File::new(4);
        server.put(&format!("/v1/media/{}", file.hash), &file).await?;
    }
    Ok(())
}

/// Uploads one file after the other. Ends only with an error.
async fn upload_forever(server: Server) -> anyhow::Result<Infallible> {
    loop {
        let file = File::new(8);
        server.put(&format!("/v1/media/{}", file.hash), &file).await?;
    }
}

/// Measures messages alone, and then beside uploads.
async fn beside(stage: &Stage, found: &mut Found) -> anyhow::Result<()> {
    let seconds = stage.seconds.max(5.0);
    let arguments = format!("--pairs 50 --rate 2000 --warmup 1 --seconds {seconds}");
    let mut columns = Columns::default();
    for run in 0..stage.runs {
        stage.say(&format!("run {}: 2,000 messages/s alone, then beside uploads", run + 1));
        let nodes = Nodes::start(stage, 3).await?;
        let p99 = |report: &Value| number(report, "/send_to_delivered_ms/p99");
        let alone = p99(&report(stage, &nodes, &arguments).await?);
        let mut uploads = JoinSet::new();
        for user in 0..UPLOADS {
            let server = Server::of(&nodes, &format!("uploader{user}")).await?;
            uploads.spawn(upload_forever(server));
        }
        let busy = p99(&report(stage, &nodes, &arguments).await?);
        if let Some(failed) = uploads.try_join_next() {
            match failed?? {}
        }
        columns.push(&[alone, busy]);
    }
    found.figures.push(Figure::new("2,000 messages/s alone: p99", "ms", columns.take(0)));
    let what = format!("the same beside {UPLOADS} uploads at full speed: p99");
    found.figures.push(Figure::new(what, "ms", columns.take(1)));
    Ok(())
}
