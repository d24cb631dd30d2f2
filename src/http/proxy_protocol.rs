//! PROXY protocol, versions 1 and 2: a TCP proxy names the client before the first request.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use ppp::{HeaderResult, v1, v2};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::time::timeout;

/// First bytes of version 1, a line of text.
const TEXT: &[u8] = b"PROXY ";
/// First bytes of version 2, which is binary.
const BINARY: &[u8; 12] = b"\r\n\r\n\0\r\nQUIT\n";
/// Maximum length of a header of version 1, in bytes.
const TEXT_MAX: usize = 107;
/// Maximum length of a header of version 2, in bytes. Proxies may add certificates and other data.
const BINARY_MAX: usize = 4_096;
/// Length of the fixed part of version 2, in bytes. Its last two bytes are the length of the rest.
const FIXED: usize = 16;

/// Beginning of a connection.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Preamble {
    /// Address of the client, if the connection begins with a header that names one.
    pub(super) client: Option<SocketAddr>,
    /// Bytes after the header that were read, too.
    pub(super) ahead: Vec<u8>,
}

/// Result of parsing the first bytes of a connection.
#[derive(Debug, PartialEq, Eq)]
enum ParseOutcome {
    /// The connection has no header.
    Absent,
    /// Further bytes are needed.
    Incomplete,
    /// Client and length of the header. Health checks of a proxy name no client.
    Header(Option<SocketAddr>, usize),
    Invalid,
}

/// Waits for the first bytes of a connection, and reads the header if there is one within `within`.
pub(super) async fn begin(stream: &mut TcpStream, within: Duration) -> io::Result<Preamble> {
    let mut first = [0; BINARY.len()];
    let seen = stream.peek(&mut first).await?;
    if seen == 0 || !may_begin(&first[..seen]) {
        return Ok(Preamble::default());
    }
    timeout(within, read(stream)).await?
}

async fn read(stream: &mut TcpStream) -> io::Result<Preamble> {
    let mut bytes = Vec::with_capacity(512);
    loop {
        let ended = stream.read_buf(&mut bytes).await? == 0;
        match parse(&bytes) {
            ParseOutcome::Incomplete if !ended => {}
            ParseOutcome::Absent | ParseOutcome::Incomplete => {
                return Ok(Preamble { client: None, ahead: bytes });
            }
            ParseOutcome::Header(client, length) => {
                // Loopback addresses have no limits, so nobody may name one.
                let client = client.filter(|client| !super::proxies::is_exempt(client.ip()));
                return Ok(Preamble { client, ahead: bytes.split_off(length) });
            }
            ParseOutcome::Invalid => {
                let error = "invalid header of the PROXY protocol";
                return Err(io::Error::new(io::ErrorKind::InvalidData, error));
            }
        }
    }
}

/// Returns whether these bytes are the beginning of a header.
fn may_begin(bytes: &[u8]) -> bool {
    [TEXT, BINARY].iter().any(|start| start.starts_with(bytes) || bytes.starts_with(start))
}

fn parse(bytes: &[u8]) -> ParseOutcome {
    let (length, max) = if bytes.starts_with(TEXT) {
        (bytes.iter().position(|byte| *byte == b'\n').map(|end| end + 1), TEXT_MAX)
    } else if bytes.starts_with(BINARY) {
        let rest = bytes.get(FIXED - 2..FIXED).and_then(|rest| rest.try_into().ok());
        (rest.map(|rest| FIXED + usize::from(u16::from_be_bytes(rest))), BINARY_MAX)
    } else {
        return if may_begin(bytes) { ParseOutcome::Incomplete } else { ParseOutcome::Absent };
    };
    if length.unwrap_or(bytes.len()) > max {
        return ParseOutcome::Invalid;
    }
    let Some((length, header)) = length.and_then(|length| Some((length, bytes.get(..length)?)))
    else {
        return ParseOutcome::Incomplete;
    };
    match HeaderResult::parse(header) {
        HeaderResult::V1(Ok(header)) => ParseOutcome::Header(named_by_text(&header), length),
        HeaderResult::V2(Ok(header)) => ParseOutcome::Header(named_by_binary(&header), length),
        HeaderResult::V1(Err(_)) | HeaderResult::V2(Err(_)) => ParseOutcome::Invalid,
    }
}

fn named_by_text(header: &v1::Header<'_>) -> Option<SocketAddr> {
    match header.addresses {
        v1::Addresses::Tcp4(ip) => Some((ip.source_address, ip.source_port).into()),
        v1::Addresses::Tcp6(ip) => Some((ip.source_address, ip.source_port).into()),
        v1::Addresses::Unknown => None,
    }
}

fn named_by_binary(header: &v2::Header<'_>) -> Option<SocketAddr> {
    match header.addresses {
        _ if header.command == v2::Command::Local => None,
        v2::Addresses::IPv4(ip) => Some((ip.source_address, ip.source_port).into()),
        v2::Addresses::IPv6(ip) => Some((ip.source_address, ip.source_port).into()),
        v2::Addresses::Unspecified | v2::Addresses::Unix(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn binary(command: u8, family: u8, body: &[u8]) -> Vec<u8> {
        let length = u16::try_from(body.len()).unwrap().to_be_bytes();
        [&BINARY[..], &[0x20 | command, family], &length, body].concat()
    }

    #[test]
    fn both_versions_name_the_client() {
        let client = |text: &str| Some(text.parse::<SocketAddr>().unwrap());
        let v4 = [203, 0, 113, 9, 10, 0, 0, 1, 0x30, 0x39, 0, 80];
        let extended = [&v4[..], &[4, 0, 1, 0]].concat();
        let headers = [
            (b"PROXY TCP4 203.0.113.9 10.0.0.1 12345 80\r\n".to_vec(), client("203.0.113.9:12345")),
            (b"PROXY TCP6 2001:db8::9 ::1 12345 80\r\n".to_vec(), client("[2001:db8::9]:12345")),
            (b"PROXY UNKNOWN\r\n".to_vec(), None),
            (binary(1, 0x11, &v4), client("203.0.113.9:12345")),
            (binary(1, 0x11, &extended), client("203.0.113.9:12345")),
            (binary(0, 0, &[]), None),
        ];
        for (header, client) in headers {
            let whole = [&header[..], b"GET / HTTP/1.1\r\n"].concat();
            assert_eq!(parse(&whole), ParseOutcome::Header(client, header.len()), "{header:?}");
            for length in 0..header.len() {
                assert_eq!(
                    parse(&header[..length]),
                    ParseOutcome::Incomplete,
                    "{length} of {header:?}"
                );
            }
        }
    }

    #[test]
    fn requests_are_no_headers_and_damaged_headers_are_refused() {
        for request in ["GET / HTTP/1.1\r\n", "POST / HTTP/1.1\r\n", "PROPFIND /", "\r\nGET / "] {
            assert_eq!(parse(request.as_bytes()), ParseOutcome::Absent, "{request}");
        }
        let long = format!("PROXY TCP4 {}", "1".repeat(100));
        for header in ["PROXY TCP4 1.2.3 10.0.0.1 1 2\r\n", "PROXY nonsense\r\n", &long] {
            assert_eq!(parse(header.as_bytes()), ParseOutcome::Invalid, "{header}");
        }
        assert_eq!(parse(&binary(1, 0x11, &[0; 5_000])), ParseOutcome::Invalid);
        assert_eq!(parse(&binary(1, 0x11, &[1, 2, 3])), ParseOutcome::Invalid);
    }
}
