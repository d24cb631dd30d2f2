//! TLS: the certificate in the files of `[tls]`, for clients and operators.
//!
//! Owns      the certificate in use.
//! Promises  new connections use a changed certificate within `LOOK_EVERY`. Open ones stay open.
//! Never     answers with content on an unencrypted connection.
//! Fails by  keeping the last valid certificate, also if the new one lacks a name of the node that the
//!           last one has. Without a valid one, the node does not start.

use std::fmt;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use async_trait::async_trait;
use rustls::ServerConfig;
use rustls::client::verify_server_name;
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::{ClientHello, ParsedCertificate, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use tokio::sync::Notify;
use tokio::time::timeout;
use x509_parser::extensions::GeneralName;

use super::handshake::{CertificateSource, Hello, server_config};
use crate::config;

/// Time between two looks at the files.
const LOOK_EVERY: Duration = Duration::from_secs(30);

/// The files of `[tls]` contain no usable certificate.
#[derive(Debug, thiserror::Error)]
pub enum BadCertificate {
    /// A file cannot be read.
    #[error("cannot read {}: {why}; correct `[tls]`", path.display())]
    Unreadable {
        /// Path of the file.
        path: PathBuf,
        /// Cause.
        #[source]
        why: io::Error,
    },
    /// A file has no certificate or no key in PEM format.
    #[error("{} has no {what} in PEM format; correct `[tls]`", path.display())]
    Empty {
        /// Path of the file.
        path: PathBuf,
        /// `certificate` or `private key`.
        what: &'static str,
    },
    /// Certificate and key cannot be used together.
    #[error(
        "the certificate {} cannot be used with the key {}: {why}",
        certificate.display(),
        key.display()
    )]
    Unusable {
        /// Path of the certificate.
        certificate: PathBuf,
        /// Path of the key.
        key: PathBuf,
        /// Cause.
        #[source]
        why: rustls::Error,
    },
    /// Clients would refuse the certificate at an address of the node.
    #[error(
        "the certificate {} is for {}, not for {}; install one with the names in `url` and \
         `media_url`, or correct these addresses",
        path.display(),
        if has.is_empty() { "no DNS name".to_owned() } else { has.join(", ") },
        lacks.join(", ")
    )]
    OtherName {
        /// Path of the certificate.
        path: PathBuf,
        /// DNS names in the certificate.
        has: Vec<String>,
        /// Hosts of the node for which the certificate is not valid.
        lacks: Vec<String>,
    },
}

/// Certificate of a node. Clones share it.
#[derive(Clone)]
pub(crate) struct Tls {
    files: config::Tls,
    /// Hosts at which clients reach the node.
    hosts: Vec<String>,
    /// Signal that ends the pause before the next look at the files.
    asked: Arc<Notify>,
    current: Arc<CurrentCertificate>,
    server: Arc<ServerConfig>,
}

/// Certificate for new connections.
#[derive(Debug)]
struct CurrentCertificate(RwLock<Arc<CertifiedKey>>);

impl ResolvesServerCert for CurrentCertificate {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.get())
    }
}

impl CurrentCertificate {
    fn get(&self) -> Arc<CertifiedKey> {
        Arc::clone(&self.0.read().unwrap_or_else(PoisonError::into_inner))
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Tls").field(&self.files.certificate).finish()
    }
}

impl Tls {
    /// Reads the certificate.
    ///
    /// # Errors
    /// The files cannot be read, or do not belong together.
    pub(crate) fn open(files: &config::Tls) -> Result<Self, BadCertificate> {
        let provider = aws_lc_rs::default_provider();
        let unusable = |why| unusable(files, why);
        let current = Arc::new(CurrentCertificate(RwLock::new(read(files, &provider)?)));
        let resolver = Arc::clone(&current) as Arc<dyn ResolvesServerCert>;
        let (files, server) = (files.clone(), Arc::new(server_config(resolver).map_err(unusable)?));
        Ok(Self { files, hosts: Vec::new(), asked: Arc::default(), current, server })
    }

    /// Sets the hosts for which the certificate must be valid.
    #[must_use]
    pub(crate) fn for_hosts(self, hosts: Vec<String>) -> Self {
        Self { hosts, ..self }
    }

    /// Uses the present content of the files for new connections. Returns whether it has changed.
    ///
    /// # Errors
    /// The files are not usable, or the certificate lacks a name of the node. Such a certificate is
    /// used only if no client then loses its access.
    pub(crate) fn reload(&self) -> Result<bool, BadCertificate> {
        let (last, next) = (self.current.get(), read(&self.files, &aws_lc_rs::default_provider())?);
        let (lacked, lacks) = (lacking(&last, &self.hosts), lacking(&next, &self.hosts));
        metrics::gauge!("rookery_certificate_wrong_names").set(lacks.len() as f64);
        if lacks.iter().all(|host| lacked.contains(host)) {
            *self.current.0.write().unwrap_or_else(PoisonError::into_inner) = Arc::clone(&next);
        }
        other_name(&self.files, &next, lacks).map_or(Ok(next.cert != last.cert), Err)
    }

    /// Makes `watch` look at the files at once.
    pub(crate) fn look_now(&self) {
        self.asked.notify_one();
    }

    /// Reloads the files when they change. Never returns.
    pub(crate) async fn watch(self) {
        let mut last = String::new();
        loop {
            let tls = self.clone();
            let Ok(reloaded) = tokio::task::spawn_blocking(move || tls.reload()).await else {
                return;
            };
            let text = reloaded.as_ref().err().map(ToString::to_string).unwrap_or_default();
            match reloaded {
                Ok(true) => tracing::info!("new connections use the new certificate"),
                Err(error) if text != last => tracing::error!(%error, "wrong certificate"),
                Ok(false) | Err(_) => {}
            }
            last = text;
            self.show_end();
            let _asked_or_due = timeout(LOOK_EVERY, self.asked.notified()).await;
        }
    }

    /// Updates the metric for the end of the certificate.
    fn show_end(&self) {
        if let Some(end) = self.end() {
            metrics::gauge!("rookery_certificate_end_seconds").set(end as f64);
        }
    }

    /// Returns the end of the certificate in use, in seconds since the Unix epoch.
    fn end(&self) -> Option<i64> {
        let current = self.current.get();
        let (_, certificate) = x509_parser::parse_x509_certificate(current.cert.first()?).ok()?;
        Some(certificate.validity().not_after.timestamp())
    }
}

#[async_trait]
impl CertificateSource for Tls {
    async fn select(&self, _hello: Hello) -> Option<Arc<ServerConfig>> {
        Some(Arc::clone(&self.server))
    }
}

/// Returns the reason why the certificate on this machine does not fit a configuration.
#[must_use]
pub fn warning(config: &config::Config) -> Option<String> {
    let files = config.tls.as_ref()?;
    let mut hosts: Vec<String> =
        config.nodes.iter().flat_map(|node| config.https_hosts(node)).collect();
    hosts.sort();
    hosts.dedup();
    let error = match read(files, &aws_lc_rs::default_provider()) {
        Ok(certificate) => other_name(files, &certificate, lacking(&certificate, &hosts))?,
        Err(error) => error,
    };
    Some(error.to_string())
}

/// Returns the hosts for which clients refuse a certificate.
fn lacking(certificate: &CertifiedKey, hosts: &[String]) -> Vec<String> {
    let parsed = certificate.cert.first().and_then(|own| ParsedCertificate::try_from(own).ok());
    let is_valid = |host: &str| {
        let both = parsed.as_ref().zip(ServerName::try_from(host).ok());
        both.is_some_and(|(parsed, name)| verify_server_name(parsed, &name).is_ok())
    };
    hosts.iter().filter(|host| !is_valid(host)).cloned().collect()
}

/// Returns the error for a certificate that lacks these hosts, if there are any.
fn other_name(
    files: &config::Tls,
    certificate: &CertifiedKey,
    lacks: Vec<String>,
) -> Option<BadCertificate> {
    let (path, has) = (files.certificate.clone(), dns_names(certificate).unwrap_or_default());
    (!lacks.is_empty()).then_some(BadCertificate::OtherName { path, has, lacks })
}

fn dns_names(certificate: &CertifiedKey) -> Option<Vec<String>> {
    let (_, parsed) = x509_parser::parse_x509_certificate(certificate.cert.first()?).ok()?;
    let names = parsed.subject_alternative_name().ok()??.value.general_names.iter();
    let names = names.filter_map(|name| match name {
        GeneralName::DNSName(name) => Some((*name).to_owned()),
        _ => None,
    });
    Some(names.collect())
}

fn unusable(files: &config::Tls, why: rustls::Error) -> BadCertificate {
    let config::Tls { certificate, key } = files.clone();
    BadCertificate::Unusable { certificate, key, why }
}

fn read(
    files: &config::Tls,
    provider: &CryptoProvider,
) -> Result<Arc<CertifiedKey>, BadCertificate> {
    let text = |path: &PathBuf| {
        std::fs::read(path).map_err(|why| BadCertificate::Unreadable { path: path.clone(), why })
    };
    let (certificate, key) = (text(&files.certificate)?, text(&files.key)?);
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&certificate).collect();
    let chain = chain.ok().filter(|chain| !chain.is_empty()).ok_or_else(|| {
        BadCertificate::Empty { path: files.certificate.clone(), what: "certificate" }
    })?;
    let key = PrivateKeyDer::from_pem_slice(&key)
        .map_err(|_| BadCertificate::Empty { path: files.key.clone(), what: "private key" })?;
    let certified = CertifiedKey::from_der(chain, key, provider);
    certified.map(Arc::new).map_err(|why| unusable(files, why))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use rcgen::{CertifiedKey as Generated, generate_simple_self_signed};
    use rustls::{ClientConfig, RootCertStore};
    use tempfile::TempDir;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
    use tokio_rustls::TlsConnector;
    use tokio_rustls::client;
    use tokio_rustls::server::TlsStream;

    use super::*;
    use crate::http::handshake::accept;

    /// Directory with a certificate for `localhost`.
    struct Files {
        dir: TempDir,
        certificate: CertificateDer<'static>,
    }

    impl Files {
        fn new() -> Self {
            let dir = tempfile::tempdir().unwrap();
            let certificate = write(&dir);
            Self { dir, certificate }
        }

        fn settings(&self) -> config::Tls {
            let at = |name| self.dir.path().join(name);
            config::Tls { certificate: at("certificate.pem"), key: at("key.pem") }
        }
    }

    /// Writes a new certificate with its key.
    fn write(dir: &TempDir) -> CertificateDer<'static> {
        let Generated { cert, signing_key } =
            generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        fs::write(dir.path().join("certificate.pem"), cert.pem()).unwrap();
        fs::write(dir.path().join("key.pem"), signing_key.serialize_pem()).unwrap();
        cert.der().clone()
    }

    /// Connects a client that trusts only this certificate.
    async fn connect(
        tls: &Tls,
        trusted: &CertificateDer<'static>,
    ) -> io::Result<(TlsStream<DuplexStream>, client::TlsStream<DuplexStream>)> {
        let mut roots = RootCertStore::empty();
        roots.add(trusted.clone()).unwrap();
        let provider = Arc::new(aws_lc_rs::default_provider());
        let settings = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        let (near, far) = tokio::io::duplex(16 << 10);
        let name = ServerName::try_from("localhost").unwrap();
        let connector = TlsConnector::from(Arc::new(settings));
        let from = [127, 0, 0, 1].into();
        let (server, client) = tokio::join!(accept(tls, near, from), connector.connect(name, far));
        Ok((server?, client?))
    }

    #[tokio::test]
    async fn a_changed_certificate_is_for_new_connections() {
        let files = Files::new();
        let tls = Tls::open(&files.settings()).unwrap();
        let (mut server, mut client) = connect(&tls, &files.certificate).await.unwrap();
        assert!(!tls.reload().unwrap(), "the files are the same");
        let next = write(&files.dir);
        assert!(tls.reload().unwrap());
        connect(&tls, &next).await.unwrap();
        // The last second of the year 4095, the default of the library for tests.
        assert_eq!(tls.end(), Some(67_090_118_400));
        assert!(connect(&tls, &files.certificate).await.is_err(), "the old one is not used");
        client.write_all(b"still open").await.unwrap();
        client.flush().await.unwrap();
        let mut text = [0; 10];
        server.read_exact(&mut text).await.unwrap();
        assert_eq!(&text, b"still open");
    }

    #[tokio::test]
    async fn wrong_files_are_refused_and_change_nothing() {
        let (files, others) = (Files::new(), Files::new());
        let tls = Tls::open(&files.settings()).unwrap();
        let refused = |change: &dyn Fn(&config::Tls)| {
            let settings = files.settings();
            let before = [&settings.certificate, &settings.key].map(|path| fs::read(path).unwrap());
            change(&settings);
            let text = tls.reload().unwrap_err().to_string();
            assert_eq!(Tls::open(&settings).unwrap_err().to_string(), text);
            fs::write(&settings.certificate, &before[0]).unwrap();
            fs::write(&settings.key, &before[1]).unwrap();
            text
        };
        let text = refused(&|files| {
            let whole = fs::read(&files.certificate).unwrap();
            fs::write(&files.certificate, &whole[..whole.len() / 2]).unwrap();
        });
        assert!(text.contains("certificate.pem has no certificate in PEM format"), "{text}");
        let text = refused(&|files| fs::write(&files.key, "").unwrap());
        assert!(text.contains("key.pem has no private key"), "{text}");
        let text =
            refused(&|files| assert!(fs::copy(others.settings().key, &files.key).unwrap() > 0));
        assert!(text.contains("cannot be used with the key"), "{text}");
        let text = refused(&|files| fs::remove_file(&files.key).unwrap());
        assert!(text.contains("cannot read") && text.contains("key.pem"), "{text}");
        connect(&tls, &files.certificate).await.unwrap();
    }
}
