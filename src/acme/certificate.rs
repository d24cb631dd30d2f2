//! Certificates: TLS settings for an issued certificate, and for the answer to a challenge.

use std::sync::Arc;

use actors::ids::Timestamp;
use rcgen::{CertificateParams, CustomExtension, DistinguishedName, KeyPair};
use rustls::ServerConfig;
use rustls::client::verify_server_name;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::ParsedCertificate;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use x509_parser::time::ASN1Time;

use crate::http::server_config;

/// Application protocol of a validation (RFC 8737).
pub(super) const CHALLENGE_PROTOCOL: &[u8] = b"acme-tls/1";
/// Maximum size of a key and its chain in PEM format, in bytes. The record must fit a register.
const PEM_BYTES_MAX: usize = 20 << 10;

/// Certificate that is ready for connections.
#[derive(Clone)]
pub(super) struct Certificate {
    /// Private key and certificate chain.
    pub(super) pem: String,
    pub(super) start: Timestamp,
    pub(super) end: Timestamp,
    pub(super) server: Arc<ServerConfig>,
}

/// Reason why a certificate cannot be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unusable {
    #[error("certificate or key is not in PEM format")]
    Pem,
    #[error("the certificate is malformed, or its chain is above {PEM_BYTES_MAX} bytes")]
    Malformed,
    #[error(transparent)]
    Tls(#[from] rustls::Error),
    #[error(transparent)]
    Generation(#[from] rcgen::Error),
}

/// Drops the cause, which can quote a line of the key.
impl From<pem::Error> for Unusable {
    fn from(_: pem::Error) -> Self {
        Self::Pem
    }
}

impl Certificate {
    /// Checks that a text has a certificate for `name`, and its key.
    pub(super) fn parse(name: &str, pem: String) -> Result<Self, Unusable> {
        if pem.len() > PEM_BYTES_MAX {
            return Err(Unusable::Malformed);
        }
        let chain = CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<_, _>>()?;
        let key = PrivateKeyDer::from_pem_slice(pem.as_bytes())?;
        let certified = CertifiedKey::from_der(chain, key, &aws_lc_rs::default_provider())?;
        let own = certified.end_entity_cert()?;
        let name = ServerName::try_from(name).map_err(|_| Unusable::Malformed)?;
        verify_server_name(&ParsedCertificate::try_from(own)?, &name)?;
        let (start, end) = validity(own).ok_or(Unusable::Malformed)?;
        let server = server_config(Arc::new(SingleCertAndKey::from(certified)))?;
        Ok(Self { pem, start, end, server: Arc::new(server) })
    }
}

/// Returns the request for a certificate with this key, in DER format.
pub(super) fn signing_request(name: &str, key: &str) -> Result<Vec<u8>, Unusable> {
    let mut params = CertificateParams::new([name.to_owned()])?;
    params.distinguished_name = DistinguishedName::new();
    Ok(params.serialize_request(&KeyPair::from_pem(key)?)?.der().to_vec())
}

/// Returns the settings for the connection in which the authority validates a name.
pub(super) fn for_challenge(name: &str, digest: &[u8; 32]) -> Result<Arc<ServerConfig>, Unusable> {
    let mut params = CertificateParams::new([name.to_owned()])?;
    params.custom_extensions = vec![CustomExtension::new_acme_identifier(digest)];
    let key = KeyPair::generate()?;
    let chain = vec![params.self_signed(&key)?.der().clone()];
    let key =
        aws_lc_rs::sign::any_supported_type(&PrivateKeyDer::Pkcs8(key.serialize_der().into()))?;
    // `CertifiedKey::from_der` would refuse the critical extension.
    let mut server =
        server_config(Arc::new(SingleCertAndKey::from(CertifiedKey::new(chain, key))))?;
    server.alpn_protocols = vec![CHALLENGE_PROTOCOL.to_vec()];
    Ok(Arc::new(server))
}

/// Returns start and end of a certificate.
fn validity(certificate: &[u8]) -> Option<(Timestamp, Timestamp)> {
    let (_, parsed) = x509_parser::parse_x509_certificate(certificate).ok()?;
    let time = |time: ASN1Time| Some(Timestamp(u64::try_from(time.timestamp()).ok()? * 1_000));
    let (start, end) = (time(parsed.validity().not_before)?, time(parsed.validity().not_after)?);
    (start < end).then_some((start, end))
}
