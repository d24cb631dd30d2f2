//! Tests of `jwks_url`: keys from a server on loopback.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use actors::ids::{Timestamp, UserId};
use actors::message::Refusal;
use actors::packet::{Answer, Question};
use jsonwebtoken::Algorithm;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::{NOW, SECRET, Signer, claims, jwks};
use crate::accounts::tests::done;
use crate::auth::{Mailboxes, NotAdmitted, TokenRefused, Tokens};
use crate::config::Config;

/// Server with one answer to all requests.
struct KeyServer {
    url: String,
    answer: Arc<Mutex<String>>,
    requests: Arc<AtomicUsize>,
}

fn ok(body: &str) -> String {
    format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{body}", body.len())
}

impl KeyServer {
    async fn start(answer: String) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/keys", listener.local_addr().unwrap());
        let (answer, requests) = (Arc::new(Mutex::new(answer)), Arc::new(AtomicUsize::new(0)));
        let (said, count) = (Arc::clone(&answer), Arc::clone(&requests));
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut request = Vec::new();
                while !request.ends_with(b"\r\n\r\n")
                    && stream.read_buf(&mut request).await.unwrap() > 0
                {}
                count.fetch_add(1, Ordering::SeqCst);
                let text = said.lock().unwrap().clone();
                stream.write_all(text.as_bytes()).await.unwrap();
            }
        });
        Self { url, answer, requests }
    }

    fn say(&self, answer: String) {
        *self.answer.lock().unwrap() = answer;
    }

    fn tokens(&self) -> Tokens {
        let text = Config::dev(1, 8080, "data".as_ref(), SECRET, "0123456789abcdef");
        let text = format!("{text}\n[auth.issuer]\njwks_url = '{}'\naudience = 'chat'\n", self.url);
        let config = Config::parse("dev.toml", &text).unwrap_or_else(|error| panic!("{error}"));
        Tokens::of(&config).unwrap().with_clock(|| NOW)
    }
}

/// Mailboxes that are free for every user.
struct FreeMailboxes;

impl Mailboxes for FreeMailboxes {
    fn ask<'a>(
        &'a self,
        _user: &'a UserId,
        question: Question,
    ) -> std::pin::Pin<Box<dyn Future<Output = Result<Answer, Refusal>> + Send + 'a>> {
        let is_new = matches!(question, Question::Register(_));
        Box::pin(async move { if is_new { done() } else { Err(Refusal::NotFound) } })
    }
}

#[tokio::test]
async fn keys_are_cached_and_loaded_again_for_an_unknown_one() {
    let (one, two) = (Signer::new("k1", Algorithm::ES256), Signer::new("k2", Algorithm::EdDSA));
    let server = KeyServer::start(ok(&jwks(&[&one]))).await;
    let tokens = server.tokens();
    let (first, second) = (one.sign(&claims()), two.sign(&claims()));
    for _ in 0..5 {
        assert_eq!(tokens.admit(&first, &FreeMailboxes).await.unwrap().user.as_str(), "alice");
    }
    assert_eq!(server.requests.load(Ordering::SeqCst), 1);
    assert_eq!(tokens.admit(&second, &FreeMailboxes).await, Err(TokenRefused::Invalid.into()));
    server.say(ok(&jwks(&[&one, &two])));
    assert!(
        tokens.admit(&second, &FreeMailboxes).await.is_ok(),
        "the provider has changed its keys"
    );
    assert!(tokens.admit(&first, &FreeMailboxes).await.is_ok());
    assert_eq!(server.requests.load(Ordering::SeqCst), 3);
}

#[tokio::test]
async fn invented_keys_do_not_flood_the_server() {
    let one = Signer::new("k1", Algorithm::ES256);
    let server = KeyServer::start(ok(&jwks(&[&one]))).await;
    let tokens = server.tokens();
    let stranger = Signer::new("k0", Algorithm::ES256).sign(&claims());
    for _ in 0..50 {
        assert!(tokens.admit(&stranger, &FreeMailboxes).await.is_err());
    }
    assert!(server.requests.load(Ordering::SeqCst) <= 5);
    assert!(tokens.admit(&one.sign(&claims()), &FreeMailboxes).await.is_ok());
}

#[tokio::test]
async fn a_cluster_starts_without_the_server_and_keeps_its_keys_later() {
    let one = Signer::new("k1", Algorithm::ES256);
    let token = one.sign(&claims());
    let keys = jwks(&[&one]);
    let broken = [
        "HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n".to_owned(),
        "HTTP/1.1 302 Found\r\nLocation: http://127.0.0.1:1/\r\nContent-Length: 0\r\n\r\n"
            .to_owned(),
        ok("<html>"),
        ok(&"x".repeat((1 << 20) + 1)),
    ];
    for answer in broken {
        let server = KeyServer::start(answer.clone()).await;
        let tokens = server.tokens();
        let refused = tokens.admit(&token, &FreeMailboxes).await;
        assert_eq!(refused, Err(NotAdmitted::Token(TokenRefused::NoKeys)), "{answer:.40}");
        server.say(ok(&keys));
        assert!(tokens.admit(&token, &FreeMailboxes).await.is_ok());
        server.say(answer);
        tokens.reload().await;
        assert!(tokens.admit(&token, &FreeMailboxes).await.is_ok());
        assert!(tokens.verify_at(&token, Timestamp(NOW.0 + 1)).is_ok());
    }
}
