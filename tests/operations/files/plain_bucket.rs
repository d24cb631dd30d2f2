//! Promise: uploads work with a bucket that has no conditional writes and no bulk deletion, and limits
//! the writes to a name.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::http::request::Parts;
use hyper::{Method, Request, Response};
use testkit::client::files::{File, MIB, ask, create, download, offset, patch, upload};
use testkit::client::mock_server;
use testkit::cluster::Cluster;
use testkit::cluster::commands::done;

use crate::ROOKERY;

/// Mock of the bucket `b`, with the protocol of Amazon.
#[derive(Default)]
struct Bucket {
    objects: BTreeMap<String, Bytes>,
    /// Parts of the unfinished multipart uploads, by the name of the object.
    multiparts: BTreeMap<String, Vec<Bytes>>,
    /// Names that were written.
    written: BTreeSet<String>,
    /// Names for which a condition was refused.
    refused: BTreeSet<String>,
    /// Whether the id of a multipart upload cannot be written.
    is_failing: bool,
    /// Number of requests for the content of files.
    reads: usize,
}

impl Bucket {
    fn answer(&mut self, head: &Parts, body: Bytes) -> (u16, Bytes) {
        let name = head.uri.path().trim_start_matches("/b").trim_start_matches('/').to_owned();
        let query = head.uri.query().unwrap_or_default().replace("%2F", "/");
        let xml = |content: &str| (200, format!("<Result>{content}</Result>").into());
        match (head.method.as_str(), query.contains("uploadId=")) {
            ("GET", _) if name.is_empty() => xml(&self.list(&query)),
            ("GET" | "HEAD", _) => {
                self.objects.get(&name).map_or((404, body), |it| (200, it.clone()))
            }
            ("PUT", false) => self.put(name, head, body),
            ("PUT", true) => {
                self.multiparts.get_mut(&name).unwrap().push(body);
                xml("")
            }
            ("POST", false) if name.is_empty() => (400, Bytes::new()),
            ("DELETE", false) => {
                self.objects.remove(&name);
                (204, Bytes::new())
            }
            ("POST", false) => {
                assert!(self.multiparts.insert(name, Vec::new()).is_none());
                xml("<UploadId>1</UploadId>")
            }
            ("POST", true) => {
                let whole = self.multiparts.remove(&name).unwrap().concat();
                self.objects.insert(name, whole.into());
                xml("<ETag>e</ETag>")
            }
            _ => {
                self.multiparts.remove(&name);
                xml("")
            }
        }
    }

    fn put(&mut self, name: String, head: &Parts, body: Bytes) -> (u16, Bytes) {
        if head.headers.contains_key("if-none-match") {
            self.refused.insert(name);
            return (501, Bytes::new());
        }
        if self.is_failing && name.ends_with("multipart") || !self.written.insert(name.clone()) {
            return (429, Bytes::new());
        }
        let source = head.headers.get("x-amz-copy-source").map(|it| it.to_str().unwrap());
        let copied = source.map(|source| self.objects[source.trim_start_matches("b/")].clone());
        self.objects.insert(name, copied.unwrap_or(body));
        (200, Bytes::new())
    }

    fn list(&self, query: &str) -> String {
        let prefix = query.split('&').find_map(|pair| pair.strip_prefix("prefix=")).unwrap();
        let found = self.objects.iter().filter(|(name, _)| name.starts_with(prefix));
        let row = |(name, bytes): (&String, &Bytes)| {
            let (size, date) = (bytes.len(), "<LastModified>2099-01-01T00:00:00Z</LastModified>");
            format!("<Contents><Key>{name}</Key><Size>{size}</Size>{date}</Contents>")
        };
        found.map(row).collect()
    }
}

/// Starts the mock. Returns it with the settings for a cluster.
fn start() -> (Arc<Mutex<Bucket>>, String) {
    let bucket = Arc::new(Mutex::new(Bucket::default()));
    let shared = Arc::clone(&bucket);
    let address = mock_server::start(move |request: Request<Incoming>| {
        let bucket = Arc::clone(&shared);
        async move {
            let (head, body) = request.into_parts();
            let body = body.collect().await.unwrap().to_bytes();
            let (status, body) = bucket.lock().unwrap().answer(&head, body);
            let mut answer = Response::builder().status(status).header("etag", "e");
            // The tests read only whole files.
            if head.headers.contains_key("range") {
                bucket.lock().unwrap().reads += 1;
                let range = format!("bytes 0-{}/{}", body.len() - 1, body.len());
                answer = answer.status(206).header("content-range", range);
            }
            answer.header("content-length", body.len()).body(Full::new(body)).unwrap()
        }
    });
    let keys = "url = 's3://b'\nkey_id = 'key'\nsecret = 'secret'";
    (bucket, format!("[media.bucket]\n{keys}\nendpoint = 'http://{address}'"))
}

#[tokio::test]
async fn a_bucket_without_conditional_writes_stores_large_files() {
    let (bucket, settings) = start();
    let cluster = Cluster::with(ROOKERY, 1, &settings).await;
    let (ann, node, file) = (cluster.user("ann").await, cluster.media_url("a"), File::new(9 * MIB));
    let url = format!("{node}{}", create(&node, &ann, &file).await.0);
    for from in [0, 1_000, 2_000] {
        let answer = patch(&url, &ann, from, file.bytes.slice(from..from + 1_000)).await;
        assert_eq!((answer.status, offset(&answer)), (204, from + 1_000), "{answer:?}");
    }
    assert_eq!(bucket.lock().unwrap().objects.len(), 2, "the plan, and the newest bytes");

    bucket.lock().unwrap().is_failing = true;
    let failed = patch(&url, &ann, 3_000, file.bytes.slice(3_000..8 * MIB)).await;
    assert_eq!(failed.status, 503, "{failed:?}");
    assert!(bucket.lock().unwrap().multiparts.is_empty());

    bucket.lock().unwrap().is_failing = false;
    let last = patch(&url, &ann, 3_000, file.bytes.slice(3_000..)).await;
    assert_eq!(last.status, 204, "{last:?}");
    let id = last.headers["media-id"].to_str().unwrap();
    assert!(download(&node, &ann, &format!("{id}?redirect=false")).await.bytes == file.bytes);
    let (bucket, name) = (bucket.lock().unwrap(), format!("files/{id}"));
    assert_eq!(bucket.reads, 1, "a download is one stream");
    assert!(bucket.objects[&name] == file.bytes && bucket.multiparts.is_empty());
    assert_eq!(bucket.refused.len(), 1, "the node remembers the first refusal");
}

#[tokio::test]
async fn the_files_of_a_deleted_user_leave_the_bucket() {
    let (bucket, settings) = start();
    let cluster = Cluster::with(ROOKERY, 1, &settings).await;
    let (ann, eve) = (cluster.user("ann").await, cluster.user("eve").await);
    let (node, file) = (cluster.media_url("a"), File::new(100));
    let name = format!("files/{}", upload(&node, &ann, &file).await);
    let by_hash = format!("{node}/v1/media/{}", file.hex());
    let forged = ask(Method::PUT, &by_hash, &eve, &[], File::new(100).bytes).await;
    assert_eq!(forged.status, 400, "the hash alone makes no uploader");
    for (user, stays) in [(eve, true), (ann, false)] {
        done(&cluster, &["user", "delete", &user.name, "--files", "--yes"]).await;
        assert_eq!(bucket.lock().unwrap().objects.contains_key(&name), stays);
    }
}
