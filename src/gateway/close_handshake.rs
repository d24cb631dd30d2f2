//! Close handshake: ends a WebSocket so that the client gets the close code.

use std::time::Duration;

use futures_util::{SinkExt, StreamExt};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::tungstenite::{Message, Utf8Bytes};

use super::close_reason::CloseReason;

/// Time in which a client must answer the close frame.
const LINGER: Duration = Duration::from_secs(1);

pub(super) async fn send_close_reason<Io>(
    mut ws: WebSocketStream<Io>,
    why: CloseReason,
    understood: bool,
) where
    Io: AsyncRead + AsyncWrite + Unpin,
{
    let code = why.code();
    metrics::counter!("rookery_sockets_closed_total", "code" => code.to_string()).increment(1);
    let reason = Utf8Bytes::from_static(why.reason());
    let close = Message::Close(Some(CloseFrame { code: code.into(), reason }));
    if matches!(timeout(LINGER, ws.send(close)).await, Ok(Ok(()))) {
        let _late_clients_see_a_reset = timeout(LINGER, hang_up(&mut ws, understood)).await;
    }
}

/// Reads until the client disconnects. Unread bytes would reset the connection, and the client
/// would not get the close code.
async fn hang_up<Io: AsyncRead + AsyncWrite + Unpin>(
    ws: &mut WebSocketStream<Io>,
    understood: bool,
) {
    if understood {
        while let Some(Ok(_)) = ws.next().await {}
        return;
    }
    let io = ws.get_mut();
    let mut unread = vec![0; 1024];
    let _already_closed = io.shutdown().await;
    while let Ok(1..) = io.read(&mut unread).await {}
}
