//! Tests of the connection pool, against a mock service on loopback.

use std::convert::Infallible;

use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use testkit::deadline::PATIENCE;
use tokio::net::TcpListener;
use tokio::sync::mpsc::{self, UnboundedReceiver};

use crate::push::pool::Pool;
use crate::push::resolver::Resolver;
use crate::push::rules::Reply;

/// Starts a service. Returns its port, and a line for each connection, request and close.
async fn service(keeps_alive: bool) -> (u16, UnboundedReceiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (port, (log, lines)) = (listener.local_addr().unwrap().port(), mpsc::unbounded_channel());
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let (log, requests) = (log.clone(), log.clone());
            log.send("open".to_owned()).unwrap();
            let answer = service_fn(move |request: Request<Incoming>| {
                let host = request.headers()["host"].to_str().unwrap();
                requests.send(format!("{host} {}", request.uri())).unwrap();
                std::future::ready(Ok::<_, Infallible>(Response::new(Full::<Bytes>::default())))
            });
            let mut http = http1::Builder::new();
            let served =
                http.keep_alive(keeps_alive).serve_connection(TokioIo::new(stream), answer);
            tokio::spawn(async move { served.await.map(|()| log.send("close".to_owned())) });
        }
    });
    (port, lines)
}

fn post(url: &str) -> Request<Full<Bytes>> {
    Request::post(url).body(Full::default()).unwrap()
}

#[tokio::test]
async fn a_connection_is_reused_until_another_host_needs_its_place() {
    let ((port, mut lines), (other, _lines)) = (service(true).await, service(true).await);
    let pool = Pool::new(Resolver::connector(), 1);
    let host = format!("localhost:{port}");
    for url in [format!("{host}/a?b"), format!("{host}?c"), format!("127.0.0.1:{other}")] {
        let reply = pool.exchange(post(&format!("http://{url}")), PATIENCE).await;
        assert_eq!(reply, Reply::Status(200, None), "{url}");
    }
    for expected in ["open", &format!("{host} /a?b"), &format!("{host} /?c"), "close"] {
        let line = tokio::time::timeout(PATIENCE, lines.recv()).await;
        assert_eq!(line.unwrap().unwrap(), expected);
    }
}

#[tokio::test]
async fn a_connection_that_the_service_has_closed_is_replaced() {
    let (port, _lines) = service(false).await;
    let pool = Pool::new(Resolver::connector(), 1);
    for _ in 0..3 {
        let reply = pool.exchange(post(&format!("http://127.0.0.1:{port}/")), PATIENCE).await;
        assert_eq!(reply, Reply::Status(200, None));
    }
}
