//! Promise: the media service refuses wrong and excessive requests with a reason, and serves no file
//! as a page.

use bytes::Bytes;
use hyper::Method;
use serde_json::json;
use testkit::client::files::{File, ask};
use testkit::client::web;
use testkit::cluster::Cluster;
use testkit::cluster::config_edit::edited_copy;

use crate::{ROOKERY, shared};

const MIB: usize = 1 << 20;

#[tokio::test]
async fn sizes_and_amounts_are_limited() {
    let settings = "[media]\nsize_max_mib = 2\nuser_mib_per_day = 3";
    let cluster = Cluster::with(ROOKERY, 1, settings).await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let node = cluster.media_url("a");
    let put = async |user, file: File| {
        let url = format!("{node}/v1/media/{}", file.hex());
        ask(Method::PUT, &url, user, &[], file.bytes).await
    };
    let large = put(&ann, File::new(2 * MIB + 1)).await;
    assert_eq!((large.status, &large.body["code"]), (413, &json!("too_large")), "{large:?}");
    assert_eq!(put(&ann, File::new(2 * MIB)).await.status, 201);
    let more = put(&ann, File::new(2 * MIB)).await;
    assert_eq!((more.status, &more.body["code"]), (429, &json!("rate_limited")), "{more:?}");
    // One MiB too much: a third of a day.
    let wait = more.body["retry_after_ms"].as_u64().unwrap();
    assert!((28_000_000..29_000_000).contains(&wait), "{wait}");
    assert_eq!(put(&bob, File::new(2 * MIB)).await.status, 201, "the limit is for each user");
}

#[tokio::test]
async fn a_node_whose_default_port_is_taken_runs_without_files() {
    let cluster = Cluster::prepared(ROOKERY, 1, "");
    let address = cluster.media_url("a").replace("http://", "");
    let _other_program = std::net::TcpListener::bind(&address).unwrap();
    cluster.start_all();
    cluster.ready().await;
    let user = cluster.user("ann").await;
    let url = format!("{}/v1/media", cluster.first_url());
    let answer = ask(Method::GET, &url, &user, &[], Bytes::new()).await;
    assert_eq!((answer.status, &answer.body["code"]), (503, &json!("unavailable")), "{answer:?}");
    cluster.log_with("a", "node runs without files").await;
    cluster.kill9("a");
    let wanted = edited_copy(&cluster, &format!("node.a.media_listen = '{address}'"));
    cluster.start_node_with("a", &wanted);
    assert_eq!(cluster.exit("a").await.code(), Some(1), "the address is in the file");
}

#[tokio::test]
async fn strange_headers_are_refused_with_a_reason() {
    let cluster = shared().await;
    let (ann, node) = (cluster.user("ann").await, cluster.media_url("a"));
    let url = format!("{node}/v1/uploads");
    for (headers, status, says) in [
        (&[][..], 400, "`Upload-Length` is missing"),
        (&[("upload-length", "-1")], 400, "whole number"),
        (&[("upload-length", "1e3")], 400, "whole number"),
        (&[("upload-length", "9007199254740992")], 400, "whole number"),
        (&[("upload-length", "9007199254740991")], 413, "too large"),
        (&[("upload-length", "5"), ("tus-resumable", "0.2.2")], 412, "Tus-Resumable: 1.0.0"),
        (&[("upload-length", "5"), ("upload-metadata", "sha256 xyz")], 400, "Base64"),
    ] {
        let answer = ask(Method::POST, &url, &ann, headers, Bytes::new()).await;
        assert_eq!(answer.status, status, "{headers:?}: {answer:?}");
        assert!(answer.body["detail"].as_str().unwrap().contains(says), "{answer:?}");
        assert_eq!(answer.headers["tus-resumable"], "1.0.0");
    }
    let without_token = web::call(Method::POST, &url, None, None).await.unwrap();
    assert_eq!(without_token.status, 401);
    let unsigned = ask(Method::GET, &format!("{node}/nodes/status"), &ann, &[], Bytes::new()).await;
    assert_eq!(unsigned.status, 403, "only nodes may ask");
}

#[tokio::test]
async fn web_pages_may_send_and_fetch_files() {
    let cluster =
        Cluster::with(ROOKERY, 1, "[http]\ncors_origins = ['https://chat.example.org']").await;
    let (ann, node) = (cluster.user("ann").await, cluster.media_url("a"));
    let (file, upload) = ("a".repeat(32), "a".repeat(42));
    for (method, path) in [
        ("GET", "/v1/media".to_owned()),
        ("GET", format!("/v1/media/{file}")),
        ("POST", format!("/v1/media/{file}/keep")),
        ("POST", format!("/v1/media/{file}/link")),
        ("POST", "/v1/uploads".to_owned()),
        ("PATCH", format!("/v1/uploads/{upload}")),
    ] {
        let url = format!("{node}{path}");
        let origin = ("origin", "https://chat.example.org");
        let wanted = "authorization,range,upload-offset,tus-resumable";
        let preflight = [
            origin,
            ("access-control-request-method", method),
            ("access-control-request-headers", wanted),
        ];
        let answer = ask(Method::OPTIONS, &url, &ann, &preflight, Bytes::new()).await;
        assert_eq!(answer.status, 200, "{path}: {answer:?}");
        assert_eq!(answer.headers["access-control-allow-origin"], origin.1, "{path}");
        let allowed = answer.headers["access-control-allow-headers"].to_str().unwrap();
        assert!(wanted.split(',').all(|name| allowed.contains(name)), "{path}: {allowed}");
        let real = ask(method.parse().unwrap(), &url, &ann, &[origin], Bytes::new()).await;
        assert_eq!(real.headers["access-control-allow-origin"], origin.1, "{path}: {real:?}");
    }
    let url = format!("{node}/v1/uploads");
    let question = ask(Method::OPTIONS, &url, &ann, &[], Bytes::new()).await;
    assert_eq!(question.headers["tus-version"], "1.0.0");
}

#[tokio::test]
async fn an_upload_without_a_hash_and_an_empty_file_work() {
    let cluster = shared().await;
    let (ann, node) = (cluster.user("ann").await, cluster.media_url("b"));
    let url = format!("{node}/v1/uploads");
    let file = File::new(100_000);
    let headers = [
        ("upload-length", "100000"),
        ("upload-metadata", "filename eA=="),
        ("content-type", "application/offset+octet-stream"),
    ];
    let answer = ask(Method::POST, &url, &ann, &headers, file.bytes.clone()).await;
    assert_eq!(answer.status, 201, "{answer:?}");
    let id = answer.headers["media-id"].to_str().unwrap();
    let url_of_file = format!("{}/v1/media/{id}", cluster.media_url("c"));
    let stored = ask(Method::GET, &url_of_file, &ann, &[], Bytes::new()).await;
    assert_eq!(stored.bytes, file.bytes);
    let same = format!("{node}/v1/media/{}", file.hex());
    let same = ask(Method::PUT, &same, &ann, &[], file.bytes.clone()).await;
    assert_eq!((same.status, &same.body["id"]), (200, &json!(id)), "one id for the same content");
    let empty = ask(Method::POST, &url, &ann, &[("upload-length", "0")], Bytes::new()).await;
    assert!(empty.headers.contains_key("media-id"), "{empty:?}");
}

#[tokio::test]
async fn a_file_is_served_in_parts_and_never_as_a_page() {
    let cluster = shared().await;
    let (ann, node) = (cluster.user("ann").await, cluster.media_url("a"));
    let file = File::new(3 * MIB);
    let put = format!("{node}/v1/media/{}", file.hex());
    let stored = ask(Method::PUT, &put, &ann, &[], file.bytes.clone()).await;
    let id = stored.body["id"].as_str().unwrap();
    let tag = format!("\"{id}\"");
    for node in ["a", "b", "c"] {
        let url = format!("{}/v1/media/{id}", cluster.media_url(node));
        let get = async |headers: &[(&str, &str)]| {
            ask(Method::GET, &url, &ann, headers, Bytes::new()).await
        };
        let part = get(&[("range", "bytes=1048570-1048585")]).await;
        assert_eq!((part.status, &part.bytes), (206, &file.bytes.slice(1_048_570..1_048_586)));
        assert_eq!(part.headers["content-range"], "bytes 1048570-1048585/3145728");
        assert_eq!(get(&[("range", "bytes=9999999-")]).await.status, 416);
        let known = get(&[("if-none-match", &tag)]).await;
        assert_eq!((known.status, known.bytes.len()), (304, 0));
        let whole = get(&[]).await;
        for (name, value) in [
            ("etag", tag.as_str()),
            ("content-type", "application/octet-stream"),
            ("x-content-type-options", "nosniff"),
            ("content-disposition", "attachment"),
            ("content-security-policy", "default-src 'none'"),
            ("cache-control", "private, max-age=31536000, immutable"),
            ("content-length", "3145728"),
        ] {
            assert_eq!(whole.headers[name], value);
        }
        let head = ask(Method::HEAD, &url, &ann, &[], Bytes::new()).await;
        assert_eq!(
            (head.status, &head.headers["content-length"]),
            (200, &"3145728".parse().unwrap())
        );
    }
    let unknown = format!("{node}/v1/media/{}", "a".repeat(32));
    assert_eq!(ask(Method::GET, &unknown, &ann, &[], Bytes::new()).await.status, 404);
}

#[tokio::test]
async fn a_link_needs_no_token_and_cannot_be_changed() {
    let cluster = shared().await;
    let (ann, node) = (cluster.user("ann").await, cluster.media_url("a"));
    let file = File::new(1_000);
    let put = format!("{node}/v1/media/{}", file.hex());
    let stored = ask(Method::PUT, &put, &ann, &[], file.bytes.clone()).await;
    let id = stored.body["id"].as_str().unwrap();
    let post = async |what: &str| {
        let url = format!("{node}/v1/media/{id}/{what}");
        ask(Method::POST, &url, &ann, &[], Bytes::new()).await.body
    };
    let link = post("link").await["url"].as_str().unwrap().to_owned();
    let served = web::get(&link).await.unwrap();
    assert_eq!((served.status, &served.bytes), (200, &file.bytes), "{served:?}");
    assert_eq!(served.headers["cache-control"], "public, max-age=31536000, immutable");
    assert_eq!(served.headers["access-control-allow-origin"], "*");
    assert_eq!(web::get(&link.replace("until=1", "until=2")).await.unwrap().status, 403);
    assert_eq!(web::get(link.split('?').next().unwrap()).await.unwrap().status, 401);
    let kept = post("keep").await["until_ms"].as_u64().unwrap();
    assert!(kept >= stored.body["until_ms"].as_u64().unwrap());
}

#[tokio::test]
async fn a_blocked_file_is_gone_for_ever() {
    let cluster = shared().await;
    let (ann, node) = (cluster.user("ann").await, cluster.media_url("a"));
    let file = File::new(1_000);
    let put = format!("{node}/v1/media/{}", file.hex());
    let stored = ask(Method::PUT, &put, &ann, &[], file.bytes.clone()).await;
    let id = stored.body["id"].as_str().unwrap();
    let block = format!("{}/admin/media/{id}/blocked", cluster.admin_url("b"));
    let refused = web::call(Method::PUT, &block, Some(&ann.token), None).await.unwrap();
    assert_eq!(refused.status, 401, "only operators");
    let token = cluster.admin_token();
    let blocked = web::call(Method::PUT, &block, Some(&token), None).await.unwrap();
    assert_eq!(blocked.status, 204, "{blocked:?}");
    for node in ["a", "b", "c"].map(|node| cluster.media_url(node)) {
        let url = format!("{node}/v1/media/{id}");
        assert_eq!(ask(Method::GET, &url, &ann, &[], Bytes::new()).await.status, 410);
        let url = format!("{node}/v1/media/{}", file.hex());
        let again = ask(Method::PUT, &url, &ann, &[], file.bytes.clone()).await;
        assert_eq!((again.status, &again.body["code"]), (410, &json!("gone")), "{again:?}");
    }
}
