//! Uploads: reads `multipart/form-data`. Files go to the spool while they arrive.

use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use futures_util::StreamExt;
use http_body_util::BodyExt;
use hyper::body::Body;
use hyper::header::CONTENT_DISPOSITION;
use multer::{Field, Multipart};

use super::parameters::Parameters;
use crate::exchange::{BODY_MAX, BODY_TIMEOUT};
use crate::refusal::Refusal;
use crate::spool::{Spool, SpoolFile};

/// Maximum size of the files of a request, and of a download, in bytes. Telegram has the same limit.
pub(super) const FILE_MAX: usize = 50 << 20;
/// Maximum number of files in a request: an album of ten, each with a thumbnail.
const FILES_MAX: usize = 20;
/// Maximum length of a file name, in bytes.
const NAME_MAX: usize = 255;

pub(super) struct Upload {
    pub(super) name: String,
    pub(super) file: SpoolFile,
}

/// Bytes of a body so far.
#[derive(Default)]
struct Counts {
    arrived: AtomicUsize,
    in_files: AtomicUsize,
}

pub(crate) async fn read<B>(
    spool: &Spool,
    content_type: &str,
    body: B,
    into: &mut Parameters,
) -> Result<(), Refusal>
where
    B: Body<Data = Bytes, Error: std::error::Error> + Send,
{
    if body.size_hint().lower() > (FILE_MAX + BODY_MAX) as u64 {
        return Err(too_large());
    }
    let counts = Counts::default();
    let chunks = body.into_data_stream().map(|chunk| {
        let chunk =
            chunk.map_err(|error| Refusal::invalid(format!("the body is incomplete: {error}")))?;
        // The parser keeps everything in memory that is not a file.
        let arrived = counts.arrived.fetch_add(chunk.len(), Ordering::Relaxed);
        let in_files = counts.in_files.load(Ordering::Relaxed);
        if in_files > FILE_MAX || arrived - in_files > 4 * BODY_MAX {
            Err(too_large())
        } else {
            Ok(chunk)
        }
    });
    let mut chunks = std::pin::pin!(chunks.peekable());
    // Some libraries call an empty body a form with files.
    if tokio::time::timeout(BODY_TIMEOUT, chunks.as_mut().peek()).await.is_ok_and(|it| it.is_none())
    {
        return Ok(());
    }
    let mut parts = Multipart::new(chunks, multer::parse_boundary(content_type).map_err(refusal)?);
    while let Some(mut field) = in_time(parts.next_field()).await? {
        let name = field.name().unwrap_or_default().to_owned();
        let Some(file_name) = file_name(&field) else {
            into.add(name, String::from_utf8_lossy(&in_time(field.bytes()).await?).into_owned())?;
            continue;
        };
        if into.files.len() == FILES_MAX {
            return Err(Refusal::invalid(format!("a request has at most {FILES_MAX} files")));
        }
        let mut file = spool.create(&file_name)?;
        while let Some(chunk) = in_time(field.chunk()).await? {
            counts.in_files.fetch_add(chunk.len(), Ordering::Relaxed);
            file.append(&chunk)?;
        }
        into.files.insert(name, Upload { name: file_name, file });
    }
    Ok(())
}

fn file_name(field: &Field<'_>) -> Option<String> {
    let parsed = field.file_name()?;
    let header = String::from_utf8_lossy(field.headers().get(CONTENT_DISPOSITION)?.as_bytes());
    // grammY does not quote a name with spaces.
    let bare =
        header.split_once("filename=").map(|(_, name)| name).filter(|it| !it.starts_with('"'));
    let name = bare.and_then(|name| name.split(';').next()).unwrap_or(parsed);
    // aiogram encodes a name like a part of an address.
    let pair = format!("={}", name.replace('+', "%2B").replace('&', "%26"));
    let (_, name) = form_urlencoded::parse(pair.as_bytes()).next()?;
    let name = name.rsplit(['/', '\\']).next()?.replace(char::is_control, "");
    Some(name[name.ceil_char_boundary(name.len().saturating_sub(NAME_MAX))..].to_owned())
}

async fn in_time<T>(step: impl Future<Output = multer::Result<T>>) -> Result<T, Refusal> {
    let late = |_| Refusal::invalid("the body is incomplete");
    tokio::time::timeout(BODY_TIMEOUT, step).await.map_err(late)?.map_err(refusal)
}

fn refusal(error: multer::Error) -> Refusal {
    let cause = std::error::Error::source(&error).and_then(|it| it.downcast_ref::<Refusal>());
    cause.cloned().unwrap_or_else(|| Refusal::invalid(format!("invalid multipart body: {error}")))
}

fn too_large() -> Refusal {
    Refusal::TooLarge(format!(
        "files can have {} MiB, and other fields {} KiB",
        FILE_MAX >> 20,
        BODY_MAX >> 10
    ))
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::io::Read;

    use http_body_util::StreamBody;
    use hyper::body::Frame;
    use proptest::prelude::*;

    use super::*;

    /// Reads a body that arrives in chunks. No file may stay in the spool.
    fn read_chunks(
        chunks: impl Iterator<Item = Vec<u8>> + Send,
        check: impl FnOnce(Result<Parameters, Refusal>),
    ) {
        let folder = tempfile::tempdir().unwrap();
        let spool = Spool::open(folder.path().to_owned(), || unreachable!()).unwrap();
        let frames = futures_util::stream::iter(chunks).then(|chunk| async {
            tokio::task::yield_now().await;
            Ok::<_, Infallible>(Frame::data(Bytes::from(chunk)))
        });
        let mut given = Parameters::default();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        let read = runtime.block_on(read(
            &spool,
            "multipart/form-data; boundary=--b",
            StreamBody::new(frames),
            &mut given,
        ));
        check(read.map(|()| given));
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0, "files stay in the spool");
    }

    #[test]
    fn a_form_can_have_no_body_or_no_fields() {
        for body in [None, Some("\r\n----b--\r\n"), Some("----b--\r\n")] {
            read_chunks(body.map(Vec::from).into_iter(), |read| assert!(read.is_ok(), "{body:?}"));
        }
    }

    #[test]
    fn an_endless_head_or_field_is_refused() {
        for start in ["", "----b\r\nx:", "----b\r\ncontent-disposition:form-data;name=a\r\n\r\n"] {
            let chunks =
                std::iter::once(start.into()).chain(std::iter::repeat(vec![b'a'; 1 << 16]));
            read_chunks(chunks, |read| {
                assert!(matches!(read, Err(Refusal::TooLarge(_))), "{start}")
            });
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]

        #[test]
        fn a_file_arrives_whole_in_any_chunks(content in prop::collection::vec(any::<u8>(), 0..200), size in 1..50_usize) {
            for name in ["my ä+1.txt", "\"my ä+1.txt\"", "\"../my%20%C3%A4+1.txt\""] {
                let head = format!("----b\r\ncontent-disposition:form-data;name=\"f\";filename={name}\r\n\r\n");
                let tail = "\r\n----b\r\ncontent-disposition:form-data;name=\"photo\"\r\n\r\nattach://f\r\n----b--\r\n";
                let body = [head.as_bytes(), &content, tail.as_bytes()].concat();
                read_chunks(body.chunks(size).map(<[u8]>::to_vec), |read| {
                    let (given, mut stored) = (read.unwrap(), Vec::new());
                    given.files["f"].file.reader().unwrap().read_to_end(&mut stored).unwrap();
                    assert_eq!((given.get("photo"), &*given.files["f"].name), (Some("attach://f"), "my ä+1.txt"));
                    assert_eq!(stored, content);
                });
            }
        }
    }
}
