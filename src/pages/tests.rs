//! Tests of the pages: headers, compression, conditional requests and the service worker.

use axum::http::Request;
use http_body_util::BodyExt;
use tower::ServiceExt;

use super::*;

struct Answer {
    status: StatusCode,
    headers: HeaderMap,
    body: Vec<u8>,
}

async fn ask(router: &Router, path: &str, headers: &[(HeaderName, &str)]) -> Answer {
    let mut request = Request::get(path);
    for (name, value) in headers {
        request = request.header(name, *value);
    }
    let answer = router.clone().oneshot(request.body(Body::empty()).unwrap()).await.unwrap();
    let (head, body) = answer.into_parts();
    let body = body.collect().await.unwrap().to_bytes().to_vec();
    Answer { status: head.status, headers: head.headers, body }
}

fn settings() -> Settings {
    let nodes = vec!["https://a.example.org/chat".to_owned(), "http://127.0.0.1:8081".to_owned()];
    Settings { nodes: Some(Arc::new(move || Vec::clone(&nodes))), ..Settings::default() }
}

/// Files of a program with the chat. The first one is also there without Node.js.
static BUNDLE: &[(&str, &[u8])] = &[
    ("client/rookery.js", b"library"),
    ("chat/assets/app-A1.js", b"app"),
    ("chat/assets/app-A1.js.map", b"{}"),
    ("chat/icon.svg", b"icon"),
    ("chat/index.html", &[b'p'; 200]),
    ("chat/licences.txt", b"licences"),
    ("chat/parts/seal.js", b"seal"),
    ("chat/sw.js", b"/* FILES */"),
];

fn with_chat(directory: Option<&path::Path>) -> Source {
    Source { embedded: BUNDLE, chat_missing: None, directory: directory.map(PathBuf::from) }
}

fn without_chat() -> Source {
    Source { embedded: &BUNDLE[..1], chat_missing: Some("Node.js was not found"), directory: None }
}

fn router_of(source: Source) -> Router {
    let files = Files::new(source, "https://a.example.org".to_owned());
    chat_router(Pages { files, nodes: settings().nodes, demo: Vec::new() })
}

fn write(directory: &path::Path, path: &str, text: &str) {
    let file = directory.join(path);
    std::fs::create_dir_all(file.parent().unwrap()).unwrap();
    std::fs::write(file, text).unwrap();
}

#[tokio::test]
async fn the_address_of_a_node_leads_to_the_chat() {
    let router = router_of(with_chat(None));
    let first = ask(&router, "/", &[]).await;
    assert_eq!(
        (first.status, &first.headers["location"]),
        (StatusCode::TEMPORARY_REDIRECT, &"/chat/".parse().unwrap())
    );
    let page = ask(&router, "/chat/", &[]).await;
    assert_eq!(page.status, StatusCode::OK);
    assert_eq!(page.headers[CONTENT_TYPE], "text/html; charset=utf-8");
    let policy = page.headers[CONTENT_SECURITY_POLICY].to_str().unwrap();
    let nodes = "connect-src 'self' https://a.example.org wss://a.example.org \
                 http://127.0.0.1:8081 ws://127.0.0.1:8081";
    assert!(policy.ends_with(nodes), "{policy}");
    assert_eq!(ask(&router, "/chat/none.js", &[]).await.status, StatusCode::NOT_FOUND);
}

#[tokio::test]
async fn a_link_with_an_escaped_hash_sign_leads_to_the_chat_without_its_proof() {
    let router = router_of(with_chat(None));
    for (path, link) in [
        ("/chat/%23invite/ann.5M3Q/pr00f", "invite/ann.5M3Q"),
        ("/chat/%23invite%2F5M3Q%2Fpr00f?utm_source=mail", "invite/5M3Q"),
        ("/chat/%23invite=5M3Q/pr00f", "invite=5M3Q"),
        ("/chat/%23u%3Aann", "u:ann"),
        ("/%23join=XEQF", "join=XEQF"),
        ("/chat/%23join/XEQF%0D%0Aset-cookie:%20a", "join/XEQF"),
    ] {
        let answer = ask(&router, path, &[]).await;
        assert_eq!(answer.status, StatusCode::SEE_OTHER, "{path}");
        assert_eq!(answer.headers["location"], format!("/chat/#{link}"));
    }
}

#[tokio::test]
async fn the_picture_of_the_page_has_an_origin_but_its_tag_has_none() {
    static PAGE: &[(&str, &[u8])] =
        &[("chat/index.html", br#"<meta property="og:image" content="/a.png">"#)];
    let page_at = async |origin: &str| {
        let source = Source { embedded: PAGE, chat_missing: None, directory: None };
        Files::new(source, origin.to_owned()).get(source::PAGE).await.unwrap()
    };
    let (a, b) = (page_at("https://a.example").await, page_at("https://b.example").await);
    assert!(a.bytes.ends_with(br#"content="https://a.example/a.png">"#));
    assert_eq!(a.tag, b.tag);
}

#[tokio::test]
async fn the_page_contains_its_tag() {
    static PAGE: &[(&str, &[u8])] = &[("chat/index.html", br#"<meta name="version" content="">"#)];
    let source = Source { embedded: PAGE, chat_missing: None, directory: None };
    let page = Files::new(source, String::new()).get(source::PAGE).await.unwrap();
    assert_eq!(page.bytes, format!(r#"<meta name="version" content={}>"#, page.tag));
}

#[tokio::test]
async fn shared_content_is_not_read() {
    let endless = Body::from_stream(futures_util::stream::pending::<std::io::Result<Vec<u8>>>());
    let request = Request::post("/chat/share").body(endless).unwrap();
    let answer = router_of(with_chat(None)).oneshot(request).await.unwrap();
    assert_eq!(answer.headers()["location"], "/chat/#share/lost");
}

#[tokio::test]
async fn a_known_file_is_not_sent_again_and_texts_are_compressed() {
    let router = router_of(with_chat(None));
    let page = ask(&router, "/chat/", &[]).await;
    let tag = page.headers[ETAG].to_str().unwrap().to_owned();
    let known = ask(&router, "/chat/", &[(IF_NONE_MATCH, &format!("\"0\", {tag}"))]).await;
    assert_eq!((known.status, known.body.len()), (StatusCode::NOT_MODIFIED, 0));
    let small = ask(&router, "/chat/", &[(ACCEPT_ENCODING, "br, gzip;q=0.8")]).await;
    assert_eq!(small.headers[CONTENT_ENCODING], "gzip");
    let mut text = Vec::new();
    let mut decoder = flate2::write::GzDecoder::new(&mut text);
    std::io::Write::write_all(&mut decoder, &small.body).unwrap();
    decoder.finish().unwrap();
    assert_eq!(text, page.body);
}

#[tokio::test]
async fn a_directory_replaces_the_files_and_changes_the_service_worker() {
    let dir = tempfile::tempdir().unwrap();
    for folder in ["chat", "client"] {
        std::fs::create_dir(dir.path().join(folder)).unwrap();
    }
    std::fs::write(dir.path().join("chat/sw.js"), "const files = /* FILES */;").unwrap();
    std::fs::write(dir.path().join("client/a.js"), "1").unwrap();
    let router = router(Settings { files: Some(dir.path().to_owned()), ..settings() });
    let worker = async || String::from_utf8(ask(&router, "/chat/sw.js", &[]).await.body).unwrap();
    let before = worker().await;
    assert!(before.starts_with("const files = {\"/chat/parts.json\":\""), "{before}");
    assert!(before.contains("\"/client/a.js\":\""), "{before}");
    std::fs::write(dir.path().join("client/a.js"), "2").unwrap();
    assert_ne!(worker().await, before, "each version has a worker of its own");
    let library = ask(&router, "/client/a.js", &[]).await;
    assert_eq!(
        (library.body, &library.headers[ACCESS_CONTROL_ALLOW_ORIGIN]),
        (b"2".to_vec(), &"*".parse().unwrap())
    );
    write(dir.path(), "chat/parts/seal.js", "3");
    let part = ask(&router, "/chat/parts/seal.js", &[]).await;
    assert_eq!(part.headers[ACCESS_CONTROL_ALLOW_ORIGIN], "*");
    let worker = ask(&router, "/chat/sw.js", &[]).await;
    assert!(!worker.headers.contains_key(ACCESS_CONTROL_ALLOW_ORIGIN));
}

#[tokio::test]
async fn tabs_of_the_unbundled_chat_are_always_told_to_encrypt() {
    let dir = tempfile::tempdir().unwrap();
    write(dir.path(), "chat/sw.js", "/* FILES */");
    for source in [with_chat(None), without_chat(), with_chat(Some(dir.path()))] {
        let listed = ask(&router_of(source), "/chat/parts.json", &[]).await;
        assert_eq!(
            (&listed.headers[CONTENT_TYPE], listed.body),
            (&"application/json".parse().unwrap(), br#"{"parts":["seal"]}"#.to_vec())
        );
    }
    let router = router_of(with_chat(Some(dir.path())));
    assert_eq!(ask(&router, "/chat/parts/seal.js", &[]).await.body, b"seal");
    write(dir.path(), "chat/parts/seal.js", "own");
    assert_eq!(ask(&router, "/chat/parts/seal.js", &[]).await.body, b"own");
    // The service worker stores only files with the tags of its list.
    let worker = String::from_utf8(ask(&router, "/chat/sw.js", &[]).await.body).unwrap();
    let listed = ask(&router, "/chat/parts.json", &[]).await;
    let tag = listed.headers[ETAG].to_str().unwrap();
    assert!(worker.contains(&format!("\"/chat/parts.json\":{tag}")), "{worker}");
}

#[tokio::test]
async fn the_service_worker_stores_only_the_files_that_the_bundle_loads() {
    let worker = ask(&router_of(with_chat(None)), "/chat/sw.js", &[]).await;
    let list: serde_json::Map<_, _> = serde_json::from_slice(&worker.body).unwrap();
    let paths: Vec<&String> = list.keys().collect();
    assert_eq!(paths, ["/chat/assets/app-A1.js", "/chat/icon.svg", "/chat/index.html"]);
}

#[tokio::test]
async fn only_files_with_a_hash_in_their_name_are_immutable() {
    let router = router_of(with_chat(None));
    for (path, caching) in [
        ("/chat/assets/app-A1.js", "public, max-age=31536000, immutable"),
        ("/chat/assets/app-B2.js", "no-store"),
        ("/chat/", "no-cache, no-transform"),
        ("/chat/sw.js", "no-cache, no-transform"),
        ("/chat/parts/seal.js", "no-cache, no-transform"),
        ("/client/rookery.js", "no-cache, no-transform"),
    ] {
        assert_eq!(ask(&router, path, &[]).await.headers[CACHE_CONTROL], caching, "{path}");
    }
}

#[tokio::test]
async fn a_program_without_the_chat_says_how_to_get_it_and_serves_the_library() {
    let router = router_of(without_chat());
    let mut texts = vec![warning_of(&without_chat()).unwrap()];
    for path in ["/", "/chat/"] {
        let page = ask(&router, path, &[]).await;
        assert_eq!(page.status, StatusCode::SERVICE_UNAVAILABLE);
        texts.push(String::from_utf8(page.body).unwrap());
    }
    for text in texts {
        let parts = ["web chat is missing", "Node.js was not found", "Install Node.js 20"];
        assert!(parts.iter().all(|part| text.contains(part)), "{text}");
    }
    assert_eq!(ask(&router, "/client/rookery.js", &[]).await.body, b"library");
    assert_eq!(warning_of(&with_chat(None)), None);
}

#[tokio::test]
async fn a_directory_with_sources_is_served_by_its_bundle() {
    let dir = tempfile::tempdir().unwrap();
    for path in ["bundler/main.js", "chat/index.html", "client/rookery.js"] {
        write(dir.path(), path, "source");
    }
    let source = with_chat(Some(dir.path()));
    let router = router_of(source.clone());
    assert_eq!(ask(&router, "/chat/", &[]).await.body, [b'p'; 200]);
    assert_eq!(ask(&router, "/client/rookery.js", &[]).await.body, b"source");
    assert!(warning_of(&source).unwrap().contains("npm run watch"));
    write(dir.path(), "dist/chat/index.html", "built");
    assert_eq!(ask(&router, "/chat/", &[]).await.body, b"built");
    assert_eq!(warning_of(&source), None);
}

#[tokio::test]
async fn demonstration_accounts_are_listed_only_where_they_exist() {
    let none = ask(&router(settings()), "/chat/demo.json", &[]).await;
    assert_eq!((none.status, none.body), (StatusCode::OK, br#"{"accounts":[]}"#.to_vec()));
    let account = |name: &str| DemoAccount {
        user: name.to_lowercase(),
        name: name.to_owned(),
        password: "p".to_owned(),
    };
    let router = router(Settings { demo: vec![account("Mia")], ..settings() });
    let listed = ask(&router, "/chat/demo.json", &[]).await;
    let expected =
        serde_json::json!({"accounts": [{"user": "mia", "name": "Mia", "password": "p"}]});
    assert_eq!(serde_json::from_slice::<serde_json::Value>(&listed.body).unwrap(), expected);
}

#[tokio::test]
async fn the_admin_listener_serves_the_operators_page() {
    // A directory with another chat does not replace this page.
    let dir = tempfile::tempdir().unwrap();
    let router = operator_router(Some(dir.path().to_owned()));
    let page = ask(&router, "/", &[]).await;
    assert_eq!(page.status, StatusCode::OK);
    assert_eq!(page.headers[CONTENT_TYPE], "text/html; charset=utf-8");
    let policy = page.headers[CONTENT_SECURITY_POLICY].to_str().unwrap();
    assert!(policy.ends_with("connect-src 'self'"), "{policy}");
    let page = String::from_utf8(page.body).unwrap();
    let files = page.split(['"']).filter(|text| text.starts_with("operator/"));
    let files: Vec<&str> = files.collect();
    assert!(files.contains(&"operator/app.js"), "{files:?}");
    for file in files {
        assert_eq!(ask(&router, &format!("/{file}"), &[]).await.status, StatusCode::OK, "{file}");
    }
    assert_eq!(ask(&router, "/operator/none.js", &[]).await.status, StatusCode::NOT_FOUND);
    std::fs::create_dir(dir.path().join("operator")).unwrap();
    std::fs::write(dir.path().join("operator/index.html"), "mine").unwrap();
    let own = operator_router(Some(dir.path().to_owned()));
    assert_eq!(ask(&own, "/", &[]).await.body, b"mine");
}

#[tokio::test]
async fn simultaneous_first_requests_compress_a_file_once() {
    const PATH: &str = "client/rookery.js";
    let text: String = (0..150_000_u64).map(|number| (number * number).to_string()).collect();
    let embedded = vec![(PATH, text.leak().as_bytes())].leak();
    let files = files::Files::new(Source { embedded, ..with_chat(None) }, String::new());
    let all = futures_util::future::join_all((0..16).map(|_| files.get(PATH))).await;
    let all: Vec<_> = all.into_iter().map(Option::unwrap).collect();
    assert!(all.iter().all(|file| Arc::ptr_eq(file, &all[0])));
}
