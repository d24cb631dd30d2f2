//! Files: uploads and downloads of test files.

use std::path::PathBuf;

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http_body_util::Full;
use hyper::{Method, Request};

use super::web::{self, Answer};
use crate::cluster::{Cluster, User, unique};
use crate::deadline::eventually;

pub const MIB: usize = 1 << 20;

/// File with unique content.
pub struct File {
    pub bytes: Bytes,
    pub sha256: [u8; 32],
}

impl File {
    /// Creates a file. Its bytes differ from those of all other files, and do not repeat.
    pub fn new(length: usize) -> Self {
        let seed = digest(&SHA256, unique("file").as_bytes());
        let mut bytes = Vec::with_capacity(length + 32);
        let mut block = seed.as_ref().to_vec();
        while bytes.len() < length {
            bytes.extend_from_slice(&block);
            block = digest(&SHA256, &block).as_ref().to_vec();
        }
        bytes.truncate(length);
        Self::of(bytes.into())
    }

    pub fn of(bytes: Bytes) -> Self {
        let sha256 = digest(&SHA256, &bytes).as_ref().try_into().unwrap();
        Self { bytes, sha256 }
    }

    pub fn hex(&self) -> String {
        self.sha256.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// Returns the value of `Upload-Metadata` for the encrypted file.
    pub fn sealed(&self) -> String {
        format!("sha256 {},sealed", STANDARD.encode(self.sha256))
    }
}

/// Sends a request to the media service.
pub async fn ask(
    method: Method,
    url: &str,
    user: &User,
    headers: &[(&str, &str)],
    body: Bytes,
) -> Answer {
    web::send(request(method, url, user, headers, body)).await.unwrap()
}

fn request(
    method: Method,
    url: &str,
    user: &User,
    headers: &[(&str, &str)],
    body: Bytes,
) -> Request<Full<Bytes>> {
    let mut request = Request::builder().method(method).uri(url);
    request = request.header("authorization", format!("Bearer {}", user.token));
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    request.body(Full::new(body)).unwrap()
}

/// Starts the upload of an encrypted file. Returns its path and the offset.
pub async fn create(node: &str, user: &User, file: &File) -> (String, usize) {
    let (length, metadata) = (file.bytes.len().to_string(), file.sealed());
    let headers = [("upload-length", length.as_str()), ("upload-metadata", metadata.as_str())];
    let url = format!("{node}/v1/uploads");
    let answer = ask(Method::POST, &url, user, &headers, Bytes::new()).await;
    assert_eq!(answer.status, 201, "{answer:?}");
    (answer.headers["location"].to_str().unwrap().to_owned(), offset(&answer))
}

pub fn offset(answer: &Answer) -> usize {
    answer.headers["upload-offset"].to_str().unwrap().parse().unwrap()
}

/// Sends bytes of an upload.
pub async fn patch(url: &str, user: &User, offset: usize, bytes: Bytes) -> Answer {
    web::send(patch_request(url, user, offset, bytes)).await.unwrap()
}

fn patch_request(url: &str, user: &User, offset: usize, bytes: Bytes) -> Request<Full<Bytes>> {
    let offset = offset.to_string();
    let kind = ("content-type", "application/offset+octet-stream");
    request(Method::PATCH, url, user, &[kind, ("upload-offset", &offset)], bytes)
}

/// Waits until a node names the offset of an upload.
pub async fn stored_offset(url: &str, user: &User) -> usize {
    let stored = eventually("the node should find the upload", || async {
        let answer = ask(Method::HEAD, url, user, &[], Bytes::new()).await;
        (answer.status == 200).then(|| offset(&answer))
    });
    stored.await
}

/// Completes an upload after the death of a node, and returns its id. The first `stored` bytes are
/// never sent again.
///
/// Bytes of the dead node can still arrive and move the offset (409), and its shards can still lack
/// a leader (503).
pub async fn resume(url: &str, user: &User, file: &File, stored: usize) -> String {
    let id = eventually("the upload should end through another node", || async {
        let mut answer = ask(Method::HEAD, url, user, &[], Bytes::new()).await;
        if answer.status == 200 && !answer.headers.contains_key("media-id") {
            let from = offset(&answer);
            assert!(from >= stored, "the offset fell from {stored} to {from}");
            // A node closes the connection after it has refused a large body.
            let rest = patch_request(url, user, from, file.bytes.slice(from..));
            answer = web::send(rest).await.ok()?;
            assert!(matches!(answer.status, 204 | 409 | 503), "{answer:?}");
        }
        let id = answer.headers.get("media-id");
        assert!(id.is_some() || matches!(answer.status, 409 | 503), "{answer:?}");
        Some(id?.to_str().unwrap().to_owned())
    });
    id.await
}

/// Uploads an encrypted file in one piece and returns its id.
pub async fn upload(node: &str, user: &User, file: &File) -> String {
    let (path, from) = create(node, user, file).await;
    let answer = patch(&format!("{node}{path}"), user, from, file.bytes.slice(from..)).await;
    assert_eq!((answer.status, offset(&answer)), (204, file.bytes.len()), "{answer:?}");
    answer.headers["media-id"].to_str().unwrap().to_owned()
}

pub async fn download(node: &str, user: &User, id: &str) -> Answer {
    ask(Method::GET, &format!("{node}/v1/media/{id}"), user, &[], Bytes::new()).await
}

/// Returns the paths of a file on the disks of all nodes.
pub fn copies(cluster: &Cluster, id: &str) -> Vec<PathBuf> {
    let path = |node: &String| cluster.data(node).join("media/files").join(&id[..2]).join(id);
    cluster.names().iter().map(path).filter(|path| path.exists()).collect()
}

/// Uploads files of these sizes.
pub async fn uploads(cluster: &Cluster, user: &User, sizes: &[usize]) -> Vec<(String, File)> {
    let mut files = Vec::new();
    for file in sizes.iter().copied().map(File::new) {
        files.push((upload(&cluster.media_url("a"), user, &file).await, file));
    }
    files
}

pub async fn serves_files(cluster: &Cluster, user: &User, files: &[(String, File)]) {
    for (id, file) in files {
        // A node counts as silent for some seconds if it was asked before its start.
        let answer = eventually("the nodes should answer", || async {
            Some(download(&cluster.media_url("a"), user, id).await).filter(|it| it.status != 503)
        })
        .await;
        assert!(answer.status == 200 && answer.bytes == file.bytes, "{id}: {}", answer.status);
    }
}

/// Waits until node `a` reaches the files of all nodes. Only then it reports a file as missing.
pub async fn file_services_answer(cluster: &Cluster, user: &User) {
    eventually("all nodes should answer about files", || async {
        (download(&cluster.media_url("a"), user, &"a".repeat(32)).await.status == 404).then_some(())
    })
    .await;
}
