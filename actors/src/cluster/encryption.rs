//! Encryption of the links: TLS 1.3 between nodes that have the same cookie.
//!
//! Each node derives the same key pair from the cookie, presents its public half (RFC 7250), and
//! accepts no other. Any program that dials a node sees that half, and could test weak cookies with
//! it. So the derivation is slow (Argon2). There are no certificates and no dates.

use std::io::{self, Read, Write};
use std::sync::{Arc, Mutex, PoisonError};

use argon2::Argon2;
use aws_lc_rs::signature::Ed25519KeyPair;
use bytes::{Buf, BytesMut};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{AlwaysResolvesClientRawPublicKeys, Resumption};
use rustls::crypto::{CryptoProvider, aws_lc_rs as provider, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{
    CertificateDer, PrivatePkcs8KeyDer, ServerName, SubjectPublicKeyInfoDer, UnixTime,
};
use rustls::server::AlwaysResolvesServerRawPublicKeys;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::sign::CertifiedKey;
use rustls::version::TLS13;
use rustls::{
    CertificateError, ClientConfig, ClientConnection, Connection, DigitallySignedStruct,
    DistinguishedName, Error, InvalidMessage, ServerConfig, ServerConnection, SignatureScheme,
};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};

/// Separates this use of the cookie from others.
const PURPOSE: &[u8] = b"rookery links between nodes";
/// Name that a dialing node asks for. All nodes have the same key, so it means nothing.
const ANY_NODE: &str = "node";

/// Settings for new connections.
pub(super) struct Encryption {
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
}

impl Encryption {
    /// Derives the key. Takes some tens of milliseconds.
    pub(super) fn new(cookie: &str) -> Result<Self, Error> {
        let provider = Arc::new(provider::default_provider());
        let key = Arc::new(key(cookie, &provider)?);
        let own = key.cert.first().cloned().unwrap_or_else(|| CertificateDer::from(Vec::new()));
        let same = Arc::new(SameKey { own, provider: Arc::clone(&provider) });
        let mut client = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(Arc::clone(&same) as _)
            .with_client_cert_resolver(Arc::new(AlwaysResolvesClientRawPublicKeys::new(
                Arc::clone(&key),
            )));
        client.enable_sni = false;
        client.resumption = Resumption::disabled();
        let mut server = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])?
            .with_client_cert_verifier(same)
            .with_cert_resolver(Arc::new(AlwaysResolvesServerRawPublicKeys::new(key)));
        server.send_tls13_tickets = 0;
        Ok(Self { client: Arc::new(client), server: Arc::new(server) })
    }

    /// Begins a connection, as the dialing node or as the other one.
    pub(super) fn begin(&self, is_dialing: bool) -> Result<Tls, Error> {
        let mut connection = if is_dialing {
            let name = ServerName::try_from(ANY_NODE).map_err(|_| Error::EncryptError)?;
            Connection::Client(ClientConnection::new(Arc::clone(&self.client), name)?)
        } else {
            Connection::Server(ServerConnection::new(Arc::clone(&self.server))?)
        };
        // The links limit the bytes that wait for a peer.
        connection.set_buffer_limit(None);
        Ok(Tls(Mutex::new(connection)))
    }

    /// Encrypts a dialed connection that is no link.
    pub(super) async fn connect(
        &self,
        stream: TcpStream,
    ) -> io::Result<client::TlsStream<TcpStream>> {
        let name = ServerName::try_from(ANY_NODE).map_err(io::Error::other)?;
        TlsConnector::from(Arc::clone(&self.client)).connect(name, stream).await
    }

    /// Encrypts an accepted connection that is no link.
    pub(super) async fn accept(
        &self,
        stream: TcpStream,
    ) -> io::Result<server::TlsStream<TcpStream>> {
        TlsAcceptor::from(Arc::clone(&self.server)).accept(stream).await
    }
}

/// Derives the key pair of all nodes.
fn key(cookie: &str, provider: &CryptoProvider) -> Result<CertifiedKey, Error> {
    let failed = |why: &dyn std::fmt::Display| Error::General(format!("key of the links: {why}"));
    let mut seed = [0; 32];
    Argon2::default()
        .hash_password_into(cookie.as_bytes(), PURPOSE, &mut seed)
        .map_err(|error| failed(&error))?;
    let pair = Ed25519KeyPair::from_seed_unchecked(&seed).map_err(|error| failed(&error))?;
    let pair = pair.to_pkcs8v1().map_err(|error| failed(&error))?;
    let private = PrivatePkcs8KeyDer::from(pair.as_ref().to_vec());
    let signing = provider.key_provider.load_private_key(private.into())?;
    let public = signing.public_key().ok_or_else(|| failed(&"it has no public half"))?;
    Ok(CertifiedKey::new(vec![CertificateDer::from(public.to_vec())], signing))
}

/// Accepts only nodes with the same key.
#[derive(Debug)]
struct SameKey {
    own: CertificateDer<'static>,
    provider: Arc<CryptoProvider>,
}

impl SameKey {
    fn check(&self, other: &CertificateDer<'_>) -> Result<(), Error> {
        if *other == self.own { Ok(()) } else { Err(CertificateError::UnknownIssuer.into()) }
    }

    fn check_signature(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let key = SubjectPublicKeyInfoDer::from(key.as_ref());
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature_with_raw_key(message, &key, signature, algorithms)
    }

    fn schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}

impl ServerCertVerifier for SameKey {
    fn verify_server_cert(
        &self,
        key: &CertificateDer<'_>,
        _chain: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check(key).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _key: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(Error::General("the links need TLS 1.3".to_owned()))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.check_signature(message, key, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.schemes()
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

impl ClientCertVerifier for SameKey {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        key: &CertificateDer<'_>,
        _chain: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check(key).map(|()| ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _key: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(Error::General("the links need TLS 1.3".to_owned()))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.check_signature(message, key, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.schemes()
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

/// Encryption of one connection. Its handshake takes place with the first bytes in each direction.
pub(super) struct Tls(Mutex<Connection>);

impl Tls {
    /// Encrypts bytes, and appends them with all other bytes that the peer needs. Before the end of
    /// the handshake, the bytes wait inside.
    pub(super) fn seal(&self, plain: &[u8], sealed: &mut Vec<u8>) -> io::Result<()> {
        let mut connection = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        connection.writer().write_all(plain)?;
        while connection.wants_write() {
            connection.write_tls(sealed)?;
        }
        Ok(())
    }

    /// Decrypts received bytes. Returns whether the peer needs an answer: see [`Tls::seal`].
    ///
    /// # Errors
    /// `PermissionDenied` if the peer has another key, or does not encrypt. Damaged bytes also end the
    /// connection.
    pub(super) fn open(&self, sealed: &mut BytesMut, plain: &mut BytesMut) -> io::Result<bool> {
        let mut connection = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        plain.reserve(sealed.len());
        while !sealed.is_empty() {
            let taken = connection.read_tls(&mut &sealed[..])?;
            if taken == 0 {
                // The peer has ended the connection.
                sealed.clear();
            }
            sealed.advance(taken);
            let state = connection.process_new_packets().map_err(|error| match error {
                Error::InvalidCertificate(_)
                | Error::InvalidMessage(InvalidMessage::InvalidContentType) => {
                    io::Error::new(io::ErrorKind::PermissionDenied, error)
                }
                error => io::Error::new(io::ErrorKind::InvalidData, error),
            })?;
            let before = plain.len();
            plain.resize(before + state.plaintext_bytes_to_read(), 0);
            connection.reader().read_exact(&mut plain[before..])?;
        }
        Ok(connection.wants_write())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Passes all bytes that wait between two ends, in both directions.
    fn exchange(ends: [&Tls; 2]) -> io::Result<[BytesMut; 2]> {
        let mut received = [BytesMut::new(), BytesMut::new()];
        loop {
            let mut has_moved = false;
            for (from, to) in [(0, 1), (1, 0)] {
                let mut sealed = Vec::new();
                ends[from].seal(&[], &mut sealed)?;
                has_moved |= !sealed.is_empty();
                ends[to].open(&mut BytesMut::from(&sealed[..]), &mut received[to])?;
            }
            if !has_moved {
                return Ok(received);
            }
        }
    }

    fn ends(cookies: [&str; 2]) -> [Tls; 2] {
        let [dialing, other] = cookies.map(|cookie| Encryption::new(cookie).unwrap());
        [dialing.begin(true).unwrap(), other.begin(false).unwrap()]
    }

    #[test]
    fn nodes_with_the_same_cookie_exchange_bytes() {
        let [dialing, other] = ends(["sesame", "sesame"]);
        let long = vec![7; 100_000];
        let mut early = Vec::new();
        dialing.seal(&long, &mut early).unwrap();
        assert!(early.len() < 2_000, "nothing leaves before the handshake");
        other.seal(b"early, too", &mut Vec::new()).unwrap();
        other.open(&mut BytesMut::from(&early[..]), &mut BytesMut::new()).unwrap();
        let [back, there] = exchange([&dialing, &other]).unwrap();
        assert!(there == long && back == b"early, too"[..]);

        let mut sealed = Vec::new();
        dialing.seal(b"secret of the nest", &mut sealed).unwrap();
        assert!(!sealed.windows(6).any(|part| part == b"secret"));
        let middle = sealed.len() / 2;
        sealed[middle] ^= 1;
        let opened = other.open(&mut BytesMut::from(&sealed[..]), &mut BytesMut::new());
        assert_eq!(opened.unwrap_err().kind(), io::ErrorKind::InvalidData, "one changed bit");
    }

    #[test]
    fn another_cookie_is_refused_before_any_byte_is_read() {
        let [dialing, other] = ends(["sesame", "poppy"]);
        let refused = exchange([&dialing, &other]).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::PermissionDenied);
    }
}
