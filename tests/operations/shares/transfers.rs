//! Promise: one account takes only its share of a node's downloads, uploads and upload bytes.

use bytes::Bytes;
use futures_util::future::join_all;
use hyper::Method;
use testkit::client::files::{File, MIB, ask, create, download, patch, upload};
use testkit::client::web::{self, Answer};
use testkit::cluster::User;
use testkit::deadline::eventually;

use super::kit::Scene;
use super::stalled_request::{GREEDY_ADDRESS, assert_limited, bearer, stall};

/// Starts an upload without sending bytes.
async fn announce(node: &str, user: &User, length: usize) -> Answer {
    let (url, length) = (format!("{node}/v1/uploads"), length.to_string());
    ask(Method::POST, &url, user, &[("upload-length", &length)], Bytes::new()).await
}

fn location(node: &str, created: &Answer) -> String {
    assert_eq!(created.status, 201, "{created:?}");
    format!("{node}{}", created.headers["location"].to_str().unwrap())
}

#[tokio::test]
async fn stalled_transfers_of_one_account_leave_places_for_others() {
    let scene = Scene::start(1, "[media]\ntransfers_max = 32\nuploads_per_user = 1").await;
    let (Scene { cluster, greedy, ann, .. }, file) = (&scene, File::new(MIB));
    // The client port has small buffers in the kernel, so that an unread MiB stays with the node.
    let (node, token) = (cluster.first_url(), bearer(greedy));
    let id = upload(&node, ann, &file).await;
    let url = format!("{node}/v1/media/{id}");
    let link = ask(Method::POST, &format!("{url}/link"), greedy, &[], Bytes::new()).await.body;
    let link = link["url"].as_str().unwrap().replace(&cluster.media_url("a"), &node);
    let by_link =
        async |from| web::call_with(Method::GET, &link, None, None, &[from]).await.unwrap();
    let work = async {
        let mut held = Vec::new();
        for _ in 0..8 {
            held.push(stall("GET", &url, &[("authorization", &token)], 200).await);
            held.push(stall("GET", &link, &[GREEDY_ADDRESS], 200).await);
        }
        assert_limited(&download(&node, greedy, &id).await, "downloads");
        assert_limited(&by_link(GREEDY_ADDRESS).await, "link_downloads");
        let put = [("authorization", &*token), ("content-length", "9"), ("expect", "100-continue")];
        held.push(stall("PUT", &format!("{node}/v1/media/{}", "0".repeat(64)), &put, 100).await);
        let second = location(&node, &announce(&node, greedy, 1).await);
        assert_limited(&patch(&second, greedy, 0, "x".into()).await, "uploads");

        assert!(download(&node, ann, &id).await.bytes == file.bytes);
        assert!(by_link(("x-forwarded-for", "192.0.2.2")).await.bytes == file.bytes);
        upload(&node, ann, &File::new(100)).await;
    };
    scene.beside_ordinary_users(work).await;
    for limit in ["downloads", "link_downloads", "uploads"] {
        assert_eq!(scene.refusals(limit).await, 1, "{limit}");
    }
    eventually("closed connections should free their places", || async {
        (download(&node, greedy, &id).await.status == 200).then_some(())
    })
    .await;
}

#[tokio::test]
async fn uploads_are_counted_and_reserved_before_their_first_byte() {
    let scene = Scene::start(2, "[media]\nuser_mib_per_day = 4").await;
    let Scene { cluster, greedy, ann, .. } = &scene;
    let (a, b, stored) = (cluster.media_url("a"), cluster.media_url("b"), File::new(2 * MIB));
    let work = async {
        let mut together = join_all((0..8).map(|_| announce(&a, greedy, 3 * MIB))).await;
        together.sort_by_key(|answer| answer.status);
        together[1..].iter().for_each(|answer| assert_limited(answer, "upload_bytes"));
        let id = upload(&a, ann, &stored).await;
        assert_eq!(upload(&a, greedy, &stored).await, id, "a stored file needs only its proof");
        ask(Method::DELETE, &location(&a, &together[0]), greedy, &[], Bytes::new()).await;

        let moved = File::new(100);
        let (path, _) = create(&a, greedy, &moved).await;
        assert_eq!(patch(&format!("{b}{path}"), greedy, 0, moved.bytes).await.status, 204);
        // The upload that has ended through the other node takes none of these places.
        for _ in 0..100 {
            assert_eq!(announce(&a, greedy, 1).await.status, 201);
        }
        assert_limited(&announce(&a, greedy, 1).await, "open_uploads");
        let files = std::fs::read_dir(cluster.data("a").join("media/in")).unwrap();
        assert_eq!(files.count(), 2 * 100, "refused uploads leave nothing on the disk");
        upload(&a, ann, &File::new(100)).await;
    };
    scene.beside_ordinary_users(work).await;
    assert_eq!(
        (scene.refusals("upload_bytes").await, scene.refusals("open_uploads").await),
        (7, 1)
    );
}

#[tokio::test]
async fn the_files_of_an_account_have_one_total_over_nodes_and_restarts() {
    let scene = Scene::start(2, "[media]\nuser_stored_max_mib = 1").await;
    let Scene { cluster, greedy, ann, .. } = &scene;
    let (nodes, file) = (["a", "b"].map(|name| cluster.media_url(name)), File::new(MIB / 2));
    let [a, b] = &nodes;
    let is_full = |answer: &Answer| answer.status == 413 && answer.body["limit"] == "stored_files";
    let keep = async |id: &str| {
        ask(Method::POST, &format!("{b}/v1/media/{id}/keep"), greedy, &[], Bytes::new()).await
    };
    let work = async {
        let together = nodes.iter().cycle().take(8).map(|node| announce(node, greedy, MIB));
        let mut together = join_all(together).await;
        together.sort_by_key(|answer| answer.status);
        assert!(together[1..].iter().all(is_full), "{together:?}");
        ask(Method::DELETE, &location(a, &together[0]), greedy, &[], Bytes::new()).await;

        let own = upload(a, greedy, &file).await;
        assert_eq!(keep(&upload(a, ann, &File::new(MIB / 2)).await).await.status, 200);
        assert!(is_full(&keep(&upload(a, ann, &File::new(100)).await).await));
        assert_eq!(upload(b, greedy, &file).await, own, "a repetition costs nothing");
        assert_eq!(keep(&own).await.status, 200);
        own
    };
    let own = scene.beside_ordinary_users(work).await;
    assert_eq!(scene.refusals("stored_files").await, 8);

    cluster.kill9("a");
    cluster.kill9("b");
    cluster.start_all();
    cluster.ready().await;
    let answer = eventually("the nodes should take uploads again", || async {
        Some(announce(a, greedy, 1).await).filter(|answer| answer.status != 503)
    })
    .await;
    assert!(is_full(&answer), "{answer:?}");
    assert!(download(a, greedy, &own).await.bytes == file.bytes);
}
