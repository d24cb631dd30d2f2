//! Stalled requests: HTTP clients that hold a place on a node, without sending or reading more.

use serde_json::json;
use testkit::client::web::Answer;
use testkit::cluster::User;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};

/// Header with which the test, as the node's proxy, names a client.
pub(super) const GREEDY_ADDRESS: (&str, &str) = ("x-forwarded-for", "192.0.2.1");

/// Returns the value of a user's header `Authorization`.
pub(super) fn bearer(user: &User) -> String {
    format!("Bearer {}", user.token)
}

/// Sends the head of a request, and reads only the status of the first answer.
pub(super) async fn stall(
    method: &str,
    url: &str,
    headers: &[(&str, &str)],
    status: u16,
) -> TcpStream {
    let (node, path) = url.trim_start_matches("http://").split_once('/').unwrap();
    let lines: String =
        headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
    let head = format!("{method} /{path} HTTP/1.1\r\nhost: node\r\n{lines}\r\n");
    let (answered, stream) = exchange(node, &head).await;
    assert_eq!(answered, status, "{method} {url}");
    stream
}

/// Sends a text on a new connection with a small buffer. Returns the status of the answer.
pub(super) async fn exchange(node: &str, text: &str) -> (u16, TcpStream) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(4 << 10).unwrap();
    let mut stream = socket.connect(node.parse().unwrap()).await.unwrap();
    stream.write_all(text.as_bytes()).await.unwrap();
    let mut line = *b"HTTP/1.1 000";
    stream.read_exact(&mut line).await.unwrap();
    (str::from_utf8(&line[9..]).unwrap().parse().unwrap(), stream)
}

/// Asserts that a request was refused because of this limit.
#[track_caller]
pub(super) fn assert_limited(answer: &Answer, limit: &str) {
    assert_eq!((answer.status, &answer.body["limit"]), (429, &json!(limit)), "{}", answer.body);
}
