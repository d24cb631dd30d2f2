//! Mock nodes: media services with common storage, whose connections break on request.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};

use aws_lc_rs::digest::{SHA256, digest};
use data_encoding::{BASE32_NOPAD, BASE64, HEXLOWER};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use crate::media::Media;

/// Storage of all nodes, and their faults.
#[derive(Default)]
pub(super) struct State {
    pub(super) uploads: BTreeMap<String, Upload>,
    pub(super) files: BTreeMap<String, Vec<u8>>,
    /// Number of bytes after which each of the next transfers breaks.
    pub(super) breaks: VecDeque<usize>,
    /// Number of created uploads whose answer is lost.
    pub(super) lost_answers: usize,
    /// Status and problem document for all uploads.
    pub(super) refusal: Option<(u16, &'static str)>,
    /// Statuses of the pages with which a proxy answers the next requests. `None` lets one pass.
    pub(super) pages: VecDeque<Option<u16>>,
    /// Method and path of each request.
    pub(super) log: Vec<String>,
}

#[derive(Default)]
pub(super) struct Upload {
    length: usize,
    sha256: Vec<u8>,
    bytes: Vec<u8>,
}

/// Running nodes.
pub(super) struct Nodes {
    state: Arc<Mutex<State>>,
    pub(super) media: Media,
}

/// Request without its body.
struct Head {
    method: String,
    path: String,
    headers: BTreeMap<String, String>,
}

impl Nodes {
    pub(super) async fn start(count: usize) -> Self {
        let state = Arc::new(Mutex::new(State::default()));
        let mut urls = Vec::new();
        for _ in 0..count {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let url = format!("http://{}", listener.local_addr().unwrap());
            urls.push(url.clone());
            tokio::spawn(listen(listener, url, state.clone()));
        }
        Self { state, media: Media::new(&urls, "token") }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}

async fn listen(listener: TcpListener, url: String, state: Arc<Mutex<State>>) {
    while let Ok((stream, _)) = listener.accept().await {
        let (url, state) = (url.clone(), state.clone());
        tokio::spawn(async move {
            let mut stream = BufReader::new(stream);
            while let Some(head) = read_head(&mut stream).await {
                if answer(&mut stream, &head, &url, &state).await.is_none() {
                    return;
                }
            }
        });
    }
}

async fn read_head(stream: &mut BufReader<TcpStream>) -> Option<Head> {
    let mut lines = Vec::new();
    loop {
        let mut line = String::new();
        stream.read_line(&mut line).await.ok()?;
        if line.trim().is_empty() {
            break;
        }
        lines.push(line.trim().to_owned());
    }
    let mut first = lines.first()?.split(' ').map(str::to_owned);
    let (method, path) = (first.next()?, first.next()?);
    let headers = lines[1..].iter().filter_map(|line| line.split_once(": "));
    let headers = headers.map(|(name, value)| (name.to_lowercase(), value.to_owned())).collect();
    Some(Head { method, path, headers })
}

/// Answers a request. `None` if the connection breaks.
async fn answer(
    stream: &mut BufReader<TcpStream>,
    head: &Head,
    url: &str,
    state: &Mutex<State>,
) -> Option<()> {
    assert_eq!(head.headers["authorization"], "Bearer token");
    assert!(head.headers["user-agent"].starts_with("rookery-client/"));
    let page = state.lock().unwrap().pages.pop_front().flatten();
    if let Some(status) = page {
        let headers = [("content-type", "text/html".to_owned())];
        stream.write_all(&response(status, &headers, b"<h1>Another page</h1>")).await.ok()?;
        return None;
    }
    state.lock().unwrap().log.push(format!("{} {}", head.method, head.path));
    let path = head.path.split('?').next().unwrap();
    let response = match (head.method.as_str(), path) {
        ("GET", "/v1/media") => {
            let body = format!(r#"{{"url":"{url}","size_max":20000000,"keep_ms":1}}"#);
            response(200, &[("content-type", "application/json".to_owned())], body.as_bytes())
        }
        ("GET", path) => return send_file(stream, head, path, state).await,
        ("PUT", path) => store(stream, head, path, state).await?,
        ("POST", _) => create(head, &mut state.lock().unwrap())?,
        ("HEAD", path) => match state.lock().unwrap().uploads.get(path) {
            Some(upload) => response(200, &progress(upload), b""),
            None => refusal(404),
        },
        ("PATCH", path) => receive(stream, head, path, state).await?,
        ("DELETE", path) => {
            let known = state.lock().unwrap().uploads.remove(path).is_some();
            if known { response(204, &[], b"") } else { refusal(404) }
        }
        other => panic!("unexpected request {other:?}"),
    };
    stream.write_all(&response).await.ok()
}

fn response(status: u16, headers: &[(&str, String)], body: &[u8]) -> Vec<u8> {
    let mut text = format!("HTTP/1.1 {status} x\r\n");
    if status != 204 {
        text += &format!("content-length: {}\r\n", body.len());
    }
    for (name, value) in headers {
        text += &format!("{name}: {value}\r\n");
    }
    [text.as_bytes(), b"\r\n", body].concat()
}

fn refusal(status: u16) -> Vec<u8> {
    response(status, &[("content-type", "application/problem+json".to_owned())], b"")
}

/// Stores a whole file. Its path ends with the hash of its content.
async fn store(
    stream: &mut BufReader<TcpStream>,
    head: &Head,
    path: &str,
    state: &Mutex<State>,
) -> Option<Vec<u8>> {
    let mut bytes = vec![0; head.headers["content-length"].parse().unwrap()];
    stream.read_exact(&mut bytes).await.ok()?;
    let mut state = state.lock().unwrap();
    if state.breaks.pop_front().is_some() {
        return None;
    }
    let sha256 = digest(&SHA256, &bytes);
    assert_eq!(path, format!("/v1/media/{}", HEXLOWER.encode(sha256.as_ref())));
    let id = id_of(sha256.as_ref());
    let answer = format!(r#"{{"id":"{id}","size":{},"until_ms":1}}"#, bytes.len());
    state.files.insert(id, bytes);
    Some(response(201, &[], answer.as_bytes()))
}

fn create(head: &Head, state: &mut State) -> Option<Vec<u8>> {
    if let Some((status, problem)) = state.refusal {
        return Some(response(status, &[], problem.as_bytes()));
    }
    let metadata = &head.headers["upload-metadata"];
    let hash = metadata.strip_prefix("sha256 ").unwrap().strip_suffix(",sealed").unwrap();
    let sha256 = BASE64.decode(hash.as_bytes()).unwrap();
    let length = head.headers["upload-length"].parse().unwrap();
    let path = format!("/v1/uploads/{}", BASE32_NOPAD.encode(&sha256).to_lowercase());
    let new = Upload { length, sha256, bytes: Vec::new() };
    state.uploads.entry(path.clone()).or_insert(new);
    if state.lost_answers > 0 {
        state.lost_answers -= 1;
        return None;
    }
    Some(response(201, &[("location", path)], b""))
}

fn progress(upload: &Upload) -> Vec<(&'static str, String)> {
    let mut headers = vec![("upload-offset", upload.bytes.len().to_string())];
    if upload.bytes.len() == upload.length {
        headers.push(("media-id", id_of(&upload.sha256)));
    }
    headers
}

fn id_of(sha256: &[u8]) -> String {
    BASE32_NOPAD.encode(&sha256[..20]).to_lowercase()
}

async fn receive(
    stream: &mut BufReader<TcpStream>,
    head: &Head,
    path: &str,
    state: &Mutex<State>,
) -> Option<Vec<u8>> {
    let offset: usize = head.headers["upload-offset"].parse().unwrap();
    let mut missing: usize = head.headers["content-length"].parse().unwrap();
    if state.lock().unwrap().uploads[path].bytes.len() != offset {
        return Some(refusal(409));
    }
    let mut room = state.lock().unwrap().breaks.pop_front().unwrap_or(usize::MAX);
    while missing > 0 {
        let mut part = vec![0; missing.min(room).min(10_000)];
        let length = stream.read(&mut part).await.ok().filter(|length| *length > 0)?;
        state.lock().unwrap().uploads.get_mut(path)?.bytes.extend(&part[..length]);
        missing -= length;
        room -= length;
    }
    let state = &mut *state.lock().unwrap();
    let upload = &state.uploads[path];
    assert_eq!(digest(&SHA256, &upload.bytes).as_ref(), upload.sha256);
    state.files.insert(id_of(&upload.sha256), upload.bytes.clone());
    Some(response(204, &progress(upload), b""))
}

async fn send_file(
    stream: &mut BufReader<TcpStream>,
    head: &Head,
    path: &str,
    state: &Mutex<State>,
) -> Option<()> {
    let id = path.strip_prefix("/v1/media/").unwrap();
    let (file, room) = {
        let mut state = state.lock().unwrap();
        let room = state.breaks.pop_front().unwrap_or(usize::MAX);
        (state.files.get(id).cloned(), room)
    };
    let Some(file) = file else {
        let problem = br#"{"code":"not_found","retry":false,"detail":"no such file"}"#;
        return stream.write_all(&response(404, &[], problem)).await.ok();
    };
    let range = head.headers.get("range").map_or("bytes=0-", String::as_str);
    let start: usize = range.strip_prefix("bytes=").unwrap().trim_end_matches('-').parse().unwrap();
    let range = format!("bytes {start}-{}/{}", file.len() - 1, file.len());
    let whole = response(206, &[("content-range", range)], &file[start..]);
    let end = whole.len().min(room);
    stream.write_all(&whole[..end]).await.ok()?;
    (end == whole.len()).then_some(())
}
