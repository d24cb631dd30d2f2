//! Promise: with `[media.bucket]`, all nodes store files in one bucket, and any node continues an
//! upload. The bucket is a mock of Amazon's, the Python program `moto_server`.

use std::net::{Ipv4Addr, SocketAddr};
use std::process::{Child, Command, Stdio};

use bytes::Bytes;
use http_body_util::Full;
use hyper::{Method, Request};
use serde_json::json;
use testkit::client::files::{
    File, MIB, ask, copies, create, offset, patch, resume, serves_files, stored_offset, upload,
    uploads,
};
use testkit::client::web::{self, Answer};
use testkit::cluster::Cluster;
use testkit::cluster::commands::done;
use testkit::cluster::ports::Block;
use testkit::deadline::eventually;

use crate::ROOKERY;

/// Mock of an object storage. Ends with the test.
pub(crate) struct Storage {
    process: Child,
    pub(crate) address: SocketAddr,
    _ports: Block,
}

impl Drop for Storage {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Storage {
    /// Starts the mock, if it is installed, with the empty bucket `files`.
    pub(crate) async fn start() -> Option<Self> {
        let ports = Block::reserve();
        let free = SocketAddr::from((Ipv4Addr::LOCALHOST, ports.port()));
        let program = std::env::var("MOTO_SERVER").unwrap_or_else(|_| "moto_server".to_owned());
        let mut command = Command::new(program);
        command.args(["-H", "127.0.0.1", "-p", &free.port().to_string()]);
        command.env("MOTO_S3_ALLOW_CROSSACCOUNT_ACCESS", "true");
        let Ok(child) = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn() else {
            testkit::skip("install the Python package moto[s3,server]");
            return None;
        };
        let storage = Self { process: child, address: free, _ports: ports };
        eventually("the bucket should be created", || async {
            let request = Request::put(format!("http://{free}/files")).body(Full::default());
            web::send(request.unwrap()).await.ok().filter(|answer| answer.status == 200)
        })
        .await;
        Some(storage)
    }

    pub(super) fn settings(&self, direct: bool) -> String {
        format!(
            "[media.bucket]\nurl = \"s3://files/chat\"\nkey_id = \"key\"\nsecret = \"secret\"\n\
             endpoint = \"http://{}\"\ndirect = {direct}\n",
            self.address
        )
    }
}

/// Follows a redirect without the access token.
async fn follow(answer: &Answer) -> Answer {
    assert_eq!(answer.status, 302, "{answer:?}");
    let request = Request::get(answer.headers["location"].to_str().unwrap());
    web::send(request.header("range", "bytes=5-9").body(Full::default()).unwrap()).await.unwrap()
}

#[tokio::test]
async fn files_are_in_the_bucket_and_uploads_continue_through_another_node() {
    let Some(storage) = Storage::start().await else { return };
    let cluster = Cluster::with(ROOKERY.with_product_timers(), 3, &storage.settings(true)).await;
    let (ann, eve) = (cluster.user("ann").await, cluster.user("eve").await);
    let [a, b, c] = ["a", "b", "c"].map(|node| cluster.media_url(node));

    let small = File::new(100_000);
    let id = upload(&a, &ann, &small).await;
    let url = format!("{b}/v1/media/{id}");
    let from_bucket = follow(&ask(Method::GET, &url, &eve, &[], Bytes::new()).await).await;
    assert_eq!((from_bucket.status, &from_bucket.bytes), (206, &small.bytes.slice(5..10)));

    // The node dies between two requests. Its bytes are in a part and in the rest.
    let large = File::new(20 * MIB);
    let (path, _) = create(&a, &ann, &large).await;
    let first = patch(&format!("{a}{path}"), &ann, 0, large.bytes.slice(..10 * MIB)).await;
    assert_eq!((first.status, offset(&first)), (204, 10 * MIB), "{first:?}");
    cluster.kill9("a");
    assert_eq!(stored_offset(&format!("{b}{path}"), &ann).await, 10 * MIB);
    let id: &str = &resume(&format!("{b}{path}"), &ann, &large, 10 * MIB).await;
    let url = format!("{c}/v1/media/{id}?redirect=false");
    let through_node = ask(Method::GET, &url, &eve, &[], Bytes::new()).await;
    assert!(through_node.status == 200 && through_node.bytes == large.bytes);
    assert!(copies(&cluster, id).is_empty(), "no node stores the file");

    // The end of the file proves possession, as with files on disks.
    let proof = 20 * MIB - (64 << 10);
    let (path, from) = create(&c, &eve, &large).await;
    assert_eq!(from, proof);
    let guess = patch(&format!("{c}{path}"), &eve, from, vec![0; 64 << 10].into()).await;
    assert_eq!(guess.status, 403, "{guess:?}");
    assert_eq!(upload(&c, &eve, &large).await, id);
}

#[tokio::test]
async fn a_file_in_the_bucket_can_be_blocked_and_wrong_uploads_are_refused() {
    let Some(storage) = Storage::start().await else { return };
    let cluster = Cluster::with(ROOKERY, 1, &storage.settings(false)).await;
    let (ann, a) = (cluster.user("ann").await, cluster.media_url("a"));
    let file = File::new(9 * MIB);
    let id = upload(&a, &ann, &file).await;
    let url = format!("{a}/v1/media/{id}");
    let whole = ask(Method::GET, &url, &ann, &[], Bytes::new()).await;
    assert!(whole.status == 200 && whole.bytes == file.bytes, "`direct` is off");

    let wrong = File { sha256: [7; 32], ..File::new(9 * MIB) };
    let (path, _) = create(&a, &ann, &wrong).await;
    let refused = patch(&format!("{a}{path}"), &ann, 0, wrong.bytes).await;
    assert_eq!(
        (refused.status, &refused.body["code"]),
        (400, &json!("bad_request")),
        "{refused:?}"
    );

    let block = format!("{}/admin/media/{id}/blocked", cluster.admin_url("a"));
    let blocked = web::call(Method::PUT, &block, Some(&cluster.admin_token()), None).await.unwrap();
    assert_eq!(blocked.status, 204, "{blocked:?}");
    let gone = ask(Method::GET, &url, &ann, &[], Bytes::new()).await;
    assert_eq!((gone.status, &gone.body["code"]), (410, &json!("gone")));
}

#[tokio::test]
async fn a_backup_has_the_files_of_a_bucket_and_restores_them_to_another() {
    let Some(storage) = Storage::start().await else { return };
    let cluster = Cluster::with(ROOKERY, 1, &storage.settings(false)).await;
    let (ann, dir) = (cluster.user("ann").await, ROOKERY.scratch());
    let files = uploads(&cluster, &ann, &[100, 200, MIB + 1]).await;
    let to = dir.path().to_str().unwrap();
    assert_eq!(done(&cluster, &["backup", "--to", to]).await["files"], 3);

    let next = Cluster::prepared(ROOKERY, 1, &storage.settings(false).replace("/chat", "/other"));
    done(&next, &["restore", to]).await;
    next.start_all();
    next.ready().await;
    serves_files(&next, &ann, &files).await;
    assert!(files.iter().all(|(id, _)| copies(&next, id).is_empty()), "a file is on the disk");
}
