//! Tests of transfers: uploads and downloads through nodes whose connections break.

use std::fs;
use std::io::ErrorKind;
use std::time::Duration;

use tokio::net::TcpListener;

use super::mock_nodes::Nodes;
use crate::media::{Attachment, Content, Media, MediaError, Pack, Phase, SizedAttachment};

/// Returns bytes that cannot be compressed.
fn noise(length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    rand::RngCore::fill_bytes(&mut rand::rng(), &mut bytes);
    bytes
}

async fn fetched(media: &Media, file: &Attachment) -> Result<Vec<u8>, MediaError> {
    media.download(file, Vec::new()).finish().await
}

#[tokio::test]
async fn transfers_continue_after_broken_connections() {
    let nodes = Nodes::start(2).await;
    let text = "the same line again\n".repeat(300_000).into_bytes();
    for (content, pack) in [(noise(3_000_001), None), (text, Some(Pack::Gzip)), (Vec::new(), None)]
    {
        nodes.state().breaks = [5, 70_000, 1_000_000].into();
        let file = nodes.media.upload(content.clone()).finish().await.unwrap();
        assert_eq!(file.pack, pack);
        nodes.state().breaks = [300, 80_000, 1_000_000].into();
        assert!(fetched(&nodes.media, &file).await.unwrap() == content);
    }
    // Every upload was created once, and continued at its offset.
    let log = nodes.state().log.join("\n");
    assert_eq!(log.matches("POST").count(), 3, "{log}");
}

#[tokio::test]
async fn patience_counts_only_the_time_without_progress() {
    let nodes = Nodes::start(2).await;
    let media = nodes.media.clone().with_patience(Duration::from_secs(2));
    nodes.state().breaks = [100_000; 20].into();
    let file = media.upload(noise(3_000_000)).finish().await.unwrap();
    nodes.state().breaks = [100_000; 20].into();
    fetched(&media, &file).await.unwrap();
}

#[tokio::test]
async fn an_upload_is_found_again_after_a_lost_answer() {
    let nodes = Nodes::start(2).await;
    nodes.state().lost_answers = 1;
    nodes.media.upload(noise(1_000)).finish().await.unwrap();
    assert_eq!(nodes.state().uploads.len(), 1);
}

#[tokio::test]
async fn a_cancelled_upload_leaves_nothing() {
    let nodes = Nodes::start(1).await;
    let mut upload = nodes.media.upload(noise(16_000_000));
    while upload.progress().await.is_some_and(|status| {
        assert!(status.done <= status.total);
        status.phase == Phase::Preparing || status.done < 1_000_000
    }) {}
    assert_eq!(nodes.state().uploads.len(), 1);
    upload.cancel().await;
    assert_eq!(nodes.state().uploads.len(), 0);

    // Without the answer, the client does not know the path of the upload.
    nodes.state().lost_answers = 1_000;
    let upload = nodes.media.upload(noise(1_000));
    while nodes.state().uploads.is_empty() {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    nodes.state().lost_answers = 0;
    upload.cancel().await;
    assert_eq!(nodes.state().uploads.len(), 0);
}

#[tokio::test]
async fn a_damaged_file_is_refused() {
    let nodes = Nodes::start(1).await;
    let file = nodes.media.upload(noise(200_000)).finish().await.unwrap();
    nodes.state().files.get_mut(&file.id).unwrap()[100_000] ^= 1;
    assert!(matches!(fetched(&nodes.media, &file).await, Err(MediaError::Damaged(_))));
    nodes.state().files.clear();
    let error = fetched(&nodes.media, &file).await.unwrap_err();
    assert_eq!(error.to_string(), "not_found: no such file");
}

#[tokio::test]
async fn unpacking_stops_at_the_stated_size_and_at_the_limit() {
    const SIZE: u64 = 500_000;
    let nodes = Nodes::start(1).await;
    let sent = nodes.media.upload_sized(vec![0; SIZE as usize]).finish().await.unwrap();
    let file = SizedAttachment::parse(&sent.body()).unwrap();
    assert_eq!((file.unpacked, &file), (Some(SIZE), &sent));
    let fetch = |unpacked, size_max| {
        let file = SizedAttachment { unpacked, ..file.clone() };
        // This writer fails in another way if it gets more than the limit.
        let out = std::io::Cursor::new(vec![1; size_max as usize].into_boxed_slice());
        nodes.media.download_sized(&file, size_max, out).finish()
    };
    for unpacked in [Some(SIZE), None] {
        assert_eq!(fetch(unpacked, SIZE).await.unwrap().position(), SIZE);
        let error = fetch(unpacked, SIZE - 1).await.unwrap_err();
        assert!(matches!(error, MediaError::File(it) if it.kind() == ErrorKind::FileTooLarge));
    }
    assert!(matches!(fetch(Some(SIZE - 1), SIZE).await, Err(MediaError::Damaged(_))));

    let plain = nodes.media.upload_sized(noise(100)).finish().await.unwrap();
    assert_eq!((plain.unpacked, plain.content_size()), (None, Some(100)));
    let odd = sent.body().replace(&format!("\"unpacked\":{SIZE}"), "\"unpacked\":\"x\"");
    assert_eq!(SizedAttachment::parse(&odd).unwrap().content_size(), None);
}

#[tokio::test]
async fn encrypted_bytes_are_stored_as_they_are() {
    let nodes = Nodes::start(2).await;
    nodes.state().breaks = [0].into();
    let content = noise(200_000);
    let id = nodes.media.store(content.clone().into()).await.unwrap();
    assert_eq!(nodes.state().files[&id], content);
    nodes.state().breaks = [1_000].into();
    assert_eq!(nodes.media.load(&id, content.len()).await.unwrap(), content);
    let media = nodes.media.clone().with_patience(Duration::from_millis(100));
    assert!(media.load(&id, content.len() - 1).await.is_err(), "longer than allowed");
    let missing = media.load("missing", 1).await.unwrap_err();
    assert_eq!(missing.to_string(), "not_found: no such file");
}

#[tokio::test]
async fn transfers_outlast_the_pages_of_a_proxy_but_not_its_size_limit() {
    let nodes = Nodes::start(1).await;
    let content = noise(1_000);
    // Each attempt begins with a request for the address of the service.
    nodes.state().pages = [Some(404), None, None, Some(403)].into();
    let file = nodes.media.upload(content.clone()).finish().await.unwrap();
    nodes.state().pages = [None, Some(200), None, Some(404)].into();
    assert_eq!(fetched(&nodes.media, &file).await.unwrap(), content);
    nodes.state().pages = [None, None, Some(413)].into();
    let error = nodes.media.upload(noise(1)).finish().await.unwrap_err();
    assert!(error.to_string().contains("status 413"), "{error}");
}

#[tokio::test]
async fn a_hopeless_upload_fails_at_once() {
    let nodes = Nodes::start(2).await;
    let error = nodes.media.upload(noise(20_000_000)).finish().await.unwrap_err();
    assert!(matches!(error, MediaError::TooLarge { size_max: 20_000_000 }));
    let problem =
        r#"{"code":"rate_limited","retry":true,"detail":"daily limit","retry_after_ms":3600000}"#;
    nodes.state().refusal = Some((429, problem));
    let error = nodes.media.upload(noise(1)).finish().await.unwrap_err();
    assert_eq!(error.to_string(), "rate_limited: daily limit");
    let error = nodes.media.upload(Content::File("/dev/zero".into())).finish().await.unwrap_err();
    assert_eq!(error.to_string(), "only regular files can be sent");
    // This server closes every connection.
    let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", server.local_addr().unwrap());
    tokio::spawn(async move { while server.accept().await.is_ok() {} });
    let media = Media::new(&[url], "token").with_patience(Duration::from_millis(100));
    let error = media.upload(noise(1)).finish().await.unwrap_err();
    assert!(matches!(error, MediaError::Unreachable(_)), "{error}");
}

#[tokio::test]
async fn a_file_that_changes_during_its_upload_is_refused() {
    let nodes = Nodes::start(1).await;
    let folder = std::env::temp_dir().join(format!("rookery-client-{}", std::process::id()));
    fs::create_dir_all(&folder).unwrap();
    let path = folder.join("Nest.JPG");
    fs::write(&path, noise(10_000_000)).unwrap();
    let whole = nodes.media.upload(path.clone()).finish().await.unwrap();
    assert_eq!(
        (whole.name.as_deref(), whole.media_type.as_str()),
        (Some("Nest.JPG"), "image/jpeg")
    );

    nodes.state().breaks = [9_000_000].into();
    let mut upload = nodes.media.upload(path.clone());
    while upload.progress().await.is_some_and(|status| status.phase == Phase::Preparing) {}
    fs::write(&path, noise(1_000)).unwrap();
    let error = upload.finish().await.unwrap_err();
    fs::remove_dir_all(&folder).unwrap();
    assert_eq!(error.to_string(), "the file was changed during its upload");
    assert_eq!(nodes.state().uploads.len(), 1);
}
