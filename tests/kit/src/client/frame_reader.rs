//! Frame reader: the receiving half of a test socket.
//!
//! The WebSocket library answers a ping only while its stream is read.

use futures_util::StreamExt;
use futures_util::stream::SplitStream;
use tokio::net::TcpStream;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::JoinSet;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::{Error, Message};

type Frames = SplitStream<WebSocketStream<TcpStream>>;

/// Source of the frames of a socket.
pub(super) enum FrameReader {
    /// A task reads all the time, and queues the frames. Dropping the reader ends the task.
    Background { queue: UnboundedReceiver<Result<Message, Error>>, _task: JoinSet<()> },
    /// Only [`FrameReader::next`] reads.
    OnDemand(Frames),
}

impl FrameReader {
    pub(super) fn background(mut frames: Frames) -> Self {
        let ((sender, queue), mut task) = (unbounded_channel(), JoinSet::new());
        task.spawn(async move {
            while let Some(frame) = frames.next().await {
                let is_last = matches!(frame, Err(_) | Ok(Message::Close(_)));
                if sender.send(frame).is_err() || is_last {
                    return;
                }
            }
        });
        Self::Background { queue, _task: task }
    }

    /// Returns the next frame, or `None` at the end of the stream. Cancel-safe.
    pub(super) async fn next(&mut self) -> Option<Result<Message, Error>> {
        match self {
            Self::Background { queue, .. } => queue.recv().await,
            Self::OnDemand(frames) => frames.next().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::SinkExt;
    use tokio::net::TcpListener;

    use super::*;
    use crate::client::socket::Socket;
    use crate::deadline::PATIENCE;

    #[tokio::test]
    async fn a_socket_answers_pings_while_the_test_does_not_read_it() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let accept = async {
            let (stream, _) = listener.accept().await.unwrap();
            tokio_tungstenite::accept_async(stream).await.unwrap()
        };
        let (_socket, mut server) = tokio::join!(Socket::open(&url, None), accept);
        server.send(Message::Ping("there?".into())).await.unwrap();
        let answer = tokio::time::timeout(PATIENCE, server.next()).await.expect("a pong in time");
        assert_eq!(answer.unwrap().unwrap(), Message::Pong("there?".into()));
    }
}
