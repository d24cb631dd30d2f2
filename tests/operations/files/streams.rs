//! Promise: a download through another node is one stream, which continues after an interruption.

use std::fs;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use testkit::client::files::{File, MIB, copies, download, upload};
use testkit::cluster::Cluster;
use testkit::cluster::config_edit::edited;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy};
use tokio::net::{TcpListener, TcpStream};

use crate::ROOKERY;

/// Bytes after which the proxy ends a connection. They end in the middle of a block.
const CUT_AFTER: usize = 5 * MIB + 1_000;

/// Starts a proxy that counts the requests for bytes of files. Returns its address.
async fn proxy(target: String, requests: Arc<AtomicUsize>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((near, _)) = listener.accept().await {
            if let Ok(far) = TcpStream::connect(&target).await {
                tokio::spawn(forward(near, far, Arc::clone(&requests)));
            }
        }
    });
    address
}

async fn forward(mut near: TcpStream, mut far: TcpStream, requests: Arc<AtomicUsize>) {
    let ((mut near_in, mut near_out), (far_in, mut far_out)) = (near.split(), far.split());
    let there = async {
        let mut bytes = vec![0; 64 << 10];
        while let Ok(count @ 1..) = near_in.read(&mut bytes).await {
            let is_read = bytes[..count.min(99)].windows(7).any(|it| it == b"/bytes?");
            requests.fetch_add(is_read.into(), Ordering::Relaxed);
            let _closed = far_out.write_all(&bytes[..count]).await;
        }
    };
    let mut answers = far_in.take(CUT_AFTER as u64);
    tokio::select! {
        () = there => {}
        _ = copy(&mut answers, &mut near_out) => {}
    }
}

#[tokio::test]
async fn a_download_through_another_node_needs_a_request_only_after_each_interruption() {
    let cluster = Cluster::prepared(ROOKERY, 2, "[media]\ncopies = 1\nedge_mib = 0");
    let (requests, mut dials) = (Arc::default(), String::new());
    for node in cluster.names() {
        let target = cluster.media_url(&node).replace("http://", "");
        let address = proxy(target, Arc::clone(&requests)).await;
        dials += &format!("node.{node}.media_dial = '{address}'\n");
    }
    fs::write(cluster.config_file(), edited(&cluster, &dials)).unwrap();
    cluster.start_all();
    cluster.ready().await;
    let (user, file) = (cluster.user("ann").await, File::new(8 * MIB));
    let id = upload(&cluster.media_url("a"), &user, &file).await;
    let other = if copies(&cluster, &id)[0].starts_with(cluster.data("a")) { "b" } else { "a" };
    assert!(download(&cluster.media_url(other), &user, &id).await.bytes == file.bytes);
    assert_eq!(requests.load(Ordering::Relaxed), 2);
}
