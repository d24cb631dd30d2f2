//! Tests of link previews. Names are resolved by a script, and each connection goes to one mock on
//! loopback, whatever its address.

use std::collections::VecDeque;
use std::net::{IpAddr, SocketAddr};
use std::sync::Mutex;

use rustls::pki_types::PrivateKeyDer;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use tokio::io::{AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use super::*;

const PUBLIC: &str = "2a00::1";
const OWN: &str = "2a00::2";
const PRIVATE: &str = "127.0.0.1";

struct Mock {
    site: SocketAddr,
    /// Results of the next lookups.
    answers: Mutex<VecDeque<IpAddr>>,
    dialed: Mutex<Vec<String>>,
}

impl Network for Mock {
    async fn resolve(&self, _: &str) -> Option<Vec<IpAddr>> {
        self.answers.lock().unwrap().pop_front().map(|ip| vec![ip])
    }

    fn is_own(&self, ip: IpAddr) -> bool {
        ip.to_string() == OWN
    }

    async fn connect(&self, ip: IpAddr) -> Option<TcpStream> {
        self.dialed.lock().unwrap().push(ip.to_string());
        TcpStream::connect(self.site).await.ok()
    }
}

/// Answers one request. Bodies with a `?endless` never end, and `/silent` gets no answer.
async fn answer(tls: TlsAcceptor, stream: TcpStream) -> io::Result<()> {
    let (mut stream, mut head) = (tls.accept(stream).await?, String::new());
    while !head.ends_with("\r\n\r\n") {
        head.push(stream.read_u8().await?.into());
    }
    let target = head.split(' ').nth(1).unwrap();
    let text = match target.split_once('?').unwrap_or((target, "")) {
        ("/to", link) => format!("302 Found\r\nlocation: {link}\r\n\r\n"),
        ("/png", _) => "200 OK\r\ncontent-type: image/png\r\n\r\nPNG".to_owned(),
        ("/page", picture) => format!(
            "200 OK\r\ncontent-type: Text/HTML; charset=utf-8\r\n\r\n<title>Rooks</title>\
             <meta name=description content=Birds><meta property=og:image content='{picture}'>"
        ),
        ("/late", form) => return answer_late(stream, form).await,
        ("/silent", _) => return stream.read_u8().await.map(drop),
        _ => "404 Not Found\r\ncontent-type: text/html\r\n\r\n<title>Lost</title>".to_owned(),
    };
    stream.write_all(format!("HTTP/1.1 {text}").as_bytes()).await?;
    if target.ends_with("?endless") {
        tokio::io::copy(&mut tokio::io::repeat(b' '), &mut stream).await?;
    }
    stream.shutdown().await
}

/// Answers with tags behind a long script. `form` is its size in KiB, a dash, and the encoding. A
/// page without compression never ends.
async fn answer_late(mut stream: impl AsyncWrite + Unpin, form: &str) -> io::Result<()> {
    let (size, encoding) = form.split_once('-').unwrap();
    let script = "x".repeat(size.parse::<usize>().unwrap() << 10);
    let page = format!(
        "<script>{script}</script><meta property=og:title content=Rooks>\
         <meta property=og:description content=Birds>\
         <meta property=og:image content=http://site.test/png>{script}"
    );
    let (page, level) = (page.as_bytes(), flate2::Compression::fast());
    let mut body = Vec::new();
    match encoding {
        "gzip" => io::copy(&mut flate2::read::GzEncoder::new(page, level), &mut body),
        "deflate" => io::copy(&mut flate2::read::ZlibEncoder::new(page, level), &mut body),
        _ => io::copy(&mut &*page, &mut body),
    }?;
    let head = format!("200 OK\r\ncontent-type: text/html\r\ncontent-encoding: {encoding}");
    stream.write_all(&[format!("HTTP/1.1 {head}\r\n\r\n").into_bytes(), body].concat()).await?;
    stream.flush().await?;
    if encoding == "identity" {
        std::future::pending::<()>().await;
    }
    stream.shutdown().await
}

/// Returns the preview of a path of the mock, and the addresses that the fetcher has asked for.
async fn fetch(path: &str, answers: &[&str]) -> (Result<LinkPreview, NoPreview>, Vec<String>) {
    let own = rcgen::generate_simple_self_signed(["site.test".to_owned()]).unwrap();
    let key = PrivateKeyDer::Pkcs8(own.signing_key.serialize_der().into());
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let server = ServerConfig::builder_with_provider(Arc::clone(&provider));
    let server = server.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let server = Arc::new(server.with_single_cert(vec![own.cert.der().clone()], key).unwrap());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let site = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(answer(Arc::clone(&server).into(), stream));
        }
    });
    let mut roots = RootCertStore::empty();
    roots.add(own.cert.der().clone()).unwrap();
    let client =
        ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let tls = Arc::new(client.unwrap().with_root_certificates(roots).with_no_client_auth()).into();
    let answers = Mutex::new(answers.iter().map(|ip| ip.parse().unwrap()).collect());
    let fetcher = Fetcher { network: Mock { site, answers, dialed: Mutex::default() }, tls };
    let preview = fetcher.preview(&format!("https://site.test{path}")).await;
    (preview, fetcher.network.dialed.into_inner().unwrap())
}

fn rooks(picture: Option<&str>) -> LinkPreview {
    let picture = picture.map(|bytes| STANDARD.encode(bytes));
    LinkPreview { title: "Rooks".into(), description: Some("Birds".into()), picture }
}

#[tokio::test]
async fn a_page_behind_three_redirects_has_a_preview() {
    assert_eq!(fetch("/to?/to?/to?/page?png", &[PUBLIC; 5]).await.0, Ok(rooks(Some("PNG"))));
    for path in ["/to?/to?/to?/to?/page", "/lost", "/png", "/to?//wrong-certificate.test/page"] {
        assert_eq!(fetch(path, &[PUBLIC; 9]).await.0, Err(NoPreview::Unreachable), "{path}");
    }
}

#[tokio::test]
async fn tags_are_found_in_the_first_two_mebibytes_of_a_page_with_any_encoding() {
    for path in ["/late?700-identity", "/late?1900-gzip", "/to?http://site.test/late?9-deflate"] {
        assert_eq!(fetch(path, &[PUBLIC; 3]).await.0, Ok(rooks(Some("PNG"))), "{path}");
    }
    for path in ["/late?2048-identity", "/late?2048-gzip"] {
        assert_eq!(fetch(path, &[PUBLIC]).await.0, Err(NoPreview::Untitled), "{path}");
    }
}

#[tokio::test]
async fn no_name_redirect_or_picture_leads_to_a_private_address() {
    let once = || vec![PUBLIC.to_owned()];
    for private in [PRIVATE, OWN] {
        assert_eq!(fetch("/page", &[private, PUBLIC]).await, (Err(NoPreview::Unreachable), vec![]));
        let changing = [PUBLIC, private];
        assert_eq!(fetch("/to?/page", &changing).await, (Err(NoPreview::Unreachable), once()));
        assert_eq!(fetch("/page?/png", &changing).await, (Ok(rooks(None)), once()));
    }
    for link in ["//127.0.0.1/png", "http://127.0.0.1/png", "//site.test:8443/png"] {
        assert_eq!(fetch(&format!("/to?{link}"), &[PUBLIC; 2]).await.1, once());
        assert_eq!(fetch(&format!("/page?{link}"), &[PUBLIC; 2]).await, (Ok(rooks(None)), once()));
    }
}

#[tokio::test]
async fn endless_and_silent_sites_are_cut_off() {
    assert_eq!(fetch("/page?/png?endless", &[PUBLIC; 2]).await.0, Ok(rooks(None)));
    let (page, picture) =
        tokio::join!(fetch("/silent", &[PUBLIC]), fetch("/page?/silent", &[PUBLIC; 2]));
    assert_eq!((page.0, picture.0), (Err(NoPreview::Unreachable), Ok(rooks(None))));
}
