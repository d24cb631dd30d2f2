//! Promise: popular files are served from caches, and a service of the operator can check files.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use futures_util::future::join_all;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::{Method, Request, Response};
use serde_json::json;
use testkit::client::files::{File, ask, copies, upload};
use testkit::client::mock_server;
use testkit::client::web;
use testkit::cluster::config_edit::edited_copy;
use testkit::cluster::ports::Block;
use testkit::cluster::{Cluster, User};
use testkit::deadline::eventually;

use crate::ROOKERY;

const MIB: usize = 1 << 20;

async fn put(node: &str, user: &User, file: &File) -> web::Answer {
    let url = format!("{node}/v1/media/{}", file.hex());
    ask(Method::PUT, &url, user, &[], file.bytes.clone()).await
}

#[tokio::test]
async fn a_hot_file_is_served_without_its_storage_nodes() {
    let cluster = Cluster::with(ROOKERY, 3, "[media]\nhot_after = 2").await;
    let (ann, file) = (cluster.user("ann").await, File::new(2 * MIB));
    let id = upload(&cluster.media_url("a"), &ann, &file).await;
    let stored = copies(&cluster, &id);
    let has_copy = |node: &&String| stored.iter().any(|copy| copy.starts_with(cluster.data(node)));
    let (others, edge): (Vec<String>, Vec<String>) =
        cluster.names().into_iter().partition(|node| has_copy(&node));
    let (node, name) = (cluster.media_url(&edge[0]), &edge[0]);
    let url = format!("{node}/v1/media/{id}/link");
    let link = ask(Method::POST, &url, &ann, &[], Bytes::new()).await.body;
    let link = link["url"].as_str().unwrap();
    eventually("the node should cache the file", || async {
        assert_eq!(web::get(link).await.unwrap().bytes, file.bytes);
        cluster.log(name).contains("hot file cached").then_some(())
    })
    .await;
    others.iter().for_each(|node| cluster.kill9(node));
    let served = web::get(link).await.unwrap();
    assert_eq!((served.status, served.bytes == file.bytes), (200, true));
}

#[tokio::test]
async fn a_hot_file_moves_to_the_content_delivery_network() {
    let settings = "[media]\nhot_after = 2\ncdn_url = 'http://127.0.0.1:9/files/'";
    let cluster = Cluster::with(ROOKERY, 1, settings).await;
    let (ann, node) = (cluster.user("ann").await, cluster.media_url("a"));
    let file = File::new(1_000);
    let id = put(&node, &ann, &file).await.body["id"].as_str().unwrap().to_owned();
    let get = async |query: &str| {
        let url = format!("{node}/v1/media/{id}{query}");
        ask(Method::GET, &url, &ann, &[], Bytes::new()).await
    };
    assert_eq!([get("").await.status, get("").await.status, get("").await.status], [200, 200, 302]);
    assert_eq!(get("?redirect=false").await.bytes, file.bytes);
    let moved = get("").await;
    let to = moved.headers["location"].to_str().unwrap();
    let path = to.strip_prefix("http://127.0.0.1:9/files").unwrap();
    let fetched = web::get(&format!("{node}{path}")).await.unwrap();
    assert_eq!((fetched.status, &fetched.bytes), (200, &file.bytes), "the network gets the file");
}

/// nginx with a configuration of its own. Ends with this value.
struct Nginx(std::process::Child);

impl Drop for Nginx {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Starts nginx with the cache of `docs/reference/files.md` in front of a node. `None` if this
/// machine has no nginx.
fn nginx(dir: &Path, port: u16, node: &str) -> Option<Nginx> {
    let manual = include_str!("../../../docs/reference/files.md");
    let (_, example) = manual.split_once("```nginx\nproxy_cache_path").unwrap();
    let example = format!("proxy_cache_path{}", example.split("```").next().unwrap());
    let here = dir.display();
    let example = example
        .replace("/var/cache/nginx/media", &format!("{here}/cache"))
        .replace("listen 80;", &format!("listen 127.0.0.1:{port};"))
        .replace("http://127.0.0.1:8380", node);
    assert!(example.contains(node) && example.contains(&port.to_string()), "{example}");
    let paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let paths = paths.map(|name| format!("{name}_temp_path {here}/{name};")).concat();
    let config = format!(
        "daemon off; master_process off; pid {here}/pid; error_log {here}/log;\n\
         events {{}}\nhttp {{ access_log off; {paths}\n{example}\n}}\n"
    );
    std::fs::write(dir.join("nginx.conf"), config).unwrap();
    let file = dir.join("nginx.conf");
    let places = ["nginx", "/usr/sbin/nginx"];
    let started = places.iter().find_map(|program| {
        Command::new(program).arg("-p").arg(dir).arg("-c").arg(&file).spawn().ok()
    });
    started.map(Nginx)
}

#[tokio::test]
async fn nginx_caches_files_with_the_configuration_of_the_manual() {
    let cluster = Cluster::start(ROOKERY, 1).await;
    let (ann, node) = (cluster.user("ann").await, cluster.media_url("a"));
    let (dir, ports) = (ROOKERY.scratch(), Block::reserve());
    let port = ports.port();
    let Some(_nginx) = nginx(dir.path(), port, &node) else {
        testkit::skip("this machine has no nginx");
        return;
    };
    let file = File::new(5 * MIB);
    let id = upload(&node, &ann, &file).await;
    let url = format!("{node}/v1/media/{id}/link");
    let link = ask(Method::POST, &url, &ann, &[], Bytes::new()).await.body;
    let cached = link["url"].as_str().unwrap().replace(&node, &format!("http://127.0.0.1:{port}"));
    eventually("nginx should start", || async { web::get(&cached).await.ok() }).await;
    for answer in join_all((0..20).map(|_| web::get(&cached))).await {
        let answer = answer.unwrap();
        assert_eq!((answer.status, answer.bytes == file.bytes), (200, true));
    }
    let range = [("range", "bytes=1048570-1048585")];
    let part = ask(Method::GET, &cached, &ann, &range, Bytes::new()).await;
    assert_eq!((part.status, &part.bytes), (206, &file.bytes.slice(1_048_570..1_048_586)));
    let forged = cached.replace("sig=", "sig=A");
    assert_eq!(web::get(&forged).await.unwrap().status, 403);
    let metrics = web::get(&format!("{}/metrics", cluster.admin_url("a"))).await.unwrap().text;
    let sent =
        metrics.lines().find(|line| line.starts_with("rookery_media_bytes_total{way=\"out\"}"));
    let sent: f64 = sent.unwrap().rsplit(' ').next().unwrap().parse().unwrap();
    assert!(sent < 1.5 * file.bytes.len() as f64, "the node sends the file once, not {sent} bytes");
}

#[tokio::test]
async fn files_are_checked_once_before_their_first_download() {
    let (asked, bad) = (Arc::new(AtomicUsize::new(0)), File::new(5_000));
    let (count, refused) = (Arc::clone(&asked), bad.bytes.len());
    let scanner = mock_server::start(move |request: Request<Incoming>| {
        let count = Arc::clone(&count);
        async move {
            let bytes = request.into_body().collect().await.unwrap().to_bytes();
            count.fetch_add(1, Ordering::Relaxed);
            let status = if bytes.len() == refused { 403 } else { 200 };
            Response::builder().status(status).body(Full::default()).unwrap()
        }
    });
    let cluster =
        Cluster::with(ROOKERY, 1, &format!("[media]\nscan_url = 'http://{scanner}/'")).await;
    let (ann, node) = (cluster.user("ann").await, cluster.media_url("a"));
    let get = async |id: &str| {
        let url = format!("{node}/v1/media/{id}");
        ask(Method::GET, &url, &ann, &[], Bytes::new()).await
    };
    let good = File::new(3 * MIB);
    let id = put(&node, &ann, &good).await.body["id"].as_str().unwrap().to_owned();
    for _ in 0..3 {
        assert_eq!(get(&id).await.bytes, good.bytes);
    }
    assert_eq!(asked.load(Ordering::Relaxed), 1);
    let id = put(&node, &ann, &bad).await.body["id"].as_str().unwrap().to_owned();
    for _ in 0..2 {
        let refused = get(&id).await;
        assert_eq!((refused.status, &refused.body["code"]), (410, &json!("gone")), "{refused:?}");
    }
    let sealed = upload(&node, &ann, &File::new(5_000)).await;
    assert_eq!(get(&sealed).await.status, 410, "the uploader's header avoids no check");

    cluster.kill9("a");
    cluster.start_node_with("a", &edited_copy(&cluster, "media.scan_sealed = false"));
    cluster.ready().await;
    let sealed = upload(&node, &ann, &File::new(5_000)).await;
    assert_eq!((get(&sealed).await.status, asked.load(Ordering::Relaxed)), (200, 3));
    let url = format!("{node}/v1/media/{sealed}/link");
    let link = ask(Method::POST, &url, &ann, &[], Bytes::new()).await.body;
    assert_eq!(web::get(link["url"].as_str().unwrap()).await.unwrap().status, 410);
}
