//! Files: the pages as they are served, compressed with their first request.

use std::collections::BTreeMap;
use std::io::Write;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum::body::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use xxhash_rust::xxh3::xxh3_128;

use super::source::{PAGE, Source};

/// Script that keeps the files of the chat in the browser. It contains their list.
pub(super) const SERVICE_WORKER: &str = "chat/sw.js";

/// Folder of the files with a hash of their content in the name.
pub(super) const ASSETS: &str = "chat/assets/";

/// List that open tabs of the unbundled chat ask for. They send clear text if it is missing or
/// lacks `seal`, so every node has it, even without a chat.
const PARTS: &str = "chat/parts.json";
const PARTS_CONTENT: &[u8] = br#"{"parts":["seal"]}"#;

/// Place for the list in the service worker.
const LIST: &str = "/* FILES */";

/// Start of the picture's address in the page. Other messengers need it with an origin.
const PICTURE: &str = r#"property="og:image" content=""#;

/// Start of the place for the tag in the page itself. Proxies can remove the header `ETag`.
const VERSION: &str = r#"name="version" content=""#;

/// Most files in the cache. Each build in a directory adds files with other names.
const CACHED_MAX: usize = 2_000;

/// File as it is served.
#[derive(Debug)]
pub(super) struct File {
    pub(super) kind: &'static str,
    pub(super) bytes: Bytes,
    /// Compressed content, if it is smaller.
    pub(super) gzipped: Option<Bytes>,
    /// Strong entity tag, with its quotation marks.
    pub(super) tag: String,
}

impl File {
    fn new(path: &str, bytes: Bytes, tag: String) -> Self {
        let (kind, is_text) = kind(path);
        let gzipped = is_text.then(|| gzip(&bytes)).flatten();
        let gzipped = gzipped.filter(|gzipped| gzipped.len() < bytes.len());
        Self { kind, bytes, gzipped, tag }
    }
}

fn tag(bytes: &[u8]) -> String {
    format!("\"{:032x}\"", xxh3_128(bytes))
}

/// Cache of the served files.
pub(super) struct Files {
    pub(super) source: Source,
    origin: String,
    cached: Mutex<BTreeMap<String, Arc<File>>>,
    /// Held while a file without a cached version is loaded.
    loading: Arc<tokio::sync::Mutex<()>>,
}

impl Files {
    pub(super) fn new(source: Source, origin: String) -> Arc<Self> {
        Arc::new(Self { source, origin, cached: Mutex::default(), loading: Arc::default() })
    }

    /// Returns the file with this path, such as `chat/index.html`.
    pub(super) async fn get(self: &Arc<Self>, path: &str) -> Option<Arc<File>> {
        let cached = self.cached().get(path).cloned();
        // Only the files of a directory can change.
        if cached.is_some() && self.source.directory.is_none() {
            return cached;
        }
        // After a start, simultaneous requests would each compress the same file.
        let turn = match cached {
            Some(_) => None,
            None => Some(Arc::clone(&self.loading).lock_owned().await),
        };
        let (files, path) = (Arc::clone(self), path.to_owned());
        let load = move || {
            let (_turn, cached) = (turn, files.cached().get(&path).cloned());
            files.load(path, cached)
        };
        tokio::task::spawn_blocking(load).await.ok().flatten()
    }

    fn load(&self, path: String, cached: Option<Arc<File>>) -> Option<Arc<File>> {
        let bytes = self.read(&path)?;
        let tag = tag(&bytes);
        if let Some(cached) = cached.filter(|cached| cached.tag == tag) {
            return Some(cached);
        }
        // The tag ignores the origin, because a service worker expects the same one of all nodes.
        let bytes = if path == PAGE { self.completed(&bytes, &tag) } else { bytes };
        let file = Arc::new(File::new(&path, bytes, tag));
        let mut cached = self.cached();
        if cached.len() >= CACHED_MAX {
            cached.clear();
        }
        cached.insert(path, Arc::clone(&file));
        Some(file)
    }

    fn read(&self, path: &str) -> Option<Bytes> {
        match path {
            PARTS => Some(Bytes::from_static(PARTS_CONTENT)),
            SERVICE_WORKER => Some(self.with_list(&self.source.read(path)?)),
            _ => self.source.read(path),
        }
    }

    /// Writes the origin and the tag into the page.
    fn completed(&self, page: &[u8], tag: &str) -> Bytes {
        let origin = self.origin.replace('"', "%22");
        String::from_utf8_lossy(page)
            .replacen(PICTURE, &format!("{PICTURE}{origin}"), 1)
            .replacen(VERSION, &format!("{VERSION}{}", tag.trim_matches('"')), 1)
            .into()
    }

    /// Writes the files for offline use into the service worker, as JSON: tags by paths.
    fn with_list(&self, worker: &[u8]) -> Bytes {
        let mut paths = self.source.list();
        if paths.iter().any(|path| path.starts_with(ASSETS)) {
            paths.retain(|path| is_used_by_bundle(path));
        } else {
            paths.retain(|path| path != SERVICE_WORKER);
            paths.push(PARTS.to_owned());
        }
        let entry = |path: &String| {
            Some((format!("/{path}"), tag(&self.read(path)?).trim_matches('"').to_owned()))
        };
        let files: BTreeMap<String, String> = paths.iter().filter_map(entry).collect();
        String::from_utf8_lossy(worker)
            .replacen(LIST, &serde_json::json!(files).to_string(), 1)
            .into()
    }

    fn cached(&self) -> MutexGuard<'_, BTreeMap<String, Arc<File>>> {
        self.cached.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether the bundled chat loads a file. Its scripts are all among the assets.
fn is_used_by_bundle(path: &str) -> bool {
    let is_asset = path.starts_with(ASSETS);
    let is_other = path.starts_with("chat/") && !path.ends_with(".js") && !path.ends_with(".txt");
    (is_asset || is_other) && !path.ends_with(".map")
}

fn gzip(bytes: &[u8]) -> Option<Bytes> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
    encoder.write_all(bytes).ok()?;
    encoder.finish().ok().map(Bytes::from)
}

/// Returns the media type of a file, and whether compression makes it smaller.
fn kind(path: &str) -> (&'static str, bool) {
    match path.rsplit('.').next().unwrap_or_default() {
        "html" => ("text/html; charset=utf-8", true),
        "js" => ("text/javascript; charset=utf-8", true),
        "css" => ("text/css; charset=utf-8", true),
        "svg" => ("image/svg+xml", true),
        "json" | "map" => ("application/json", true),
        "webmanifest" => ("application/manifest+json", true),
        "ts" | "md" | "txt" => ("text/plain; charset=utf-8", true),
        "wasm" => ("application/wasm", true),
        "png" => ("image/png", false),
        "woff2" => ("font/woff2", false),
        "mp3" => ("audio/mpeg", false),
        "ogg" => ("audio/ogg", false),
        _ => ("application/octet-stream", false),
    }
}
