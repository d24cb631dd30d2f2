//! Object storage: the connection to a bucket of Amazon, Google, Azure or a compatible service.
//!
//! Never     asks the machine or its cloud for credentials: the settings always have them.

mod connector;

use std::sync::Arc;
use std::time::Duration;

use object_store::aws::{AmazonS3Builder, Checksum};
use object_store::azure::MicrosoftAzureBuilder;
use object_store::client::HttpClient;
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::multipart::MultipartStore;
use object_store::path::Path;
use object_store::signer::Signer;
use object_store::{ObjectStore, RetryConfig};

use crate::config;
use connector::{Connector, http_client};

/// Object storage with all that uploads need.
pub trait Backend: ObjectStore + MultipartStore + Signer {}

impl<S: ObjectStore + MultipartStore + Signer> Backend for S {}

/// The bucket cannot be used as configured.
#[derive(Debug, thiserror::Error)]
pub enum BadBucket {
    /// The settings do not fit the kind of bucket.
    #[error(transparent)]
    Settings(#[from] object_store::Error),
    /// No encrypted connections are possible.
    #[error("cannot read the CA certificates of this machine: {0}")]
    Certificates(#[from] std::io::Error),
}

/// Returns the client of a bucket, and the folder in it. Does not connect.
pub fn open(settings: &config::Bucket) -> Result<(Arc<dyn Backend>, Path), BadBucket> {
    // By default, clients would wait for minutes while the bucket does not answer.
    let retry = RetryConfig {
        max_retries: 3,
        retry_timeout: Duration::from_secs(30),
        ..RetryConfig::default()
    };
    build(settings, Connector(http_client(settings)?), retry, AmazonS3Builder::new())
}

/// Returns a client like [`open`] for backups. `with_retries` wraps the HTTP client, and alone repeats
/// requests. Each upload has the checksum that Object Lock demands.
pub fn open_for_backups(
    settings: &config::Bucket,
    with_retries: impl FnOnce(HttpClient) -> HttpClient,
) -> Result<(Arc<dyn Backend>, Path), BadBucket> {
    let retry = RetryConfig { max_retries: 0, ..RetryConfig::default() };
    let s3 = AmazonS3Builder::new().with_checksum_algorithm(Checksum::SHA256);
    build(settings, Connector(with_retries(http_client(settings)?)), retry, s3)
}

fn build(
    settings: &config::Bucket,
    connector: Connector,
    retry: RetryConfig,
    s3: AmazonS3Builder,
) -> Result<(Arc<dyn Backend>, Path), BadBucket> {
    let config::Bucket { url, key_id, secret, endpoint, region, .. } = settings;
    let secret = secret.reveal();
    let scheme = url.split_once("://").map_or("", |(scheme, _)| scheme);
    let backend: Arc<dyn Backend> = match scheme {
        "gs" => {
            let builder = GoogleCloudStorageBuilder::new().with_url(url);
            let builder = builder.with_service_account_key(secret).with_retry(retry);
            Arc::new(builder.with_http_connector(connector).build()?)
        }
        "az" => {
            let builder = MicrosoftAzureBuilder::new().with_url(url).with_account(key_id);
            let builder = builder.with_access_key(secret).with_retry(retry);
            let builder = builder.with_http_connector(connector);
            let builder = match endpoint {
                Some(endpoint) => builder.with_endpoint(endpoint.clone()).with_allow_http(true),
                None => builder,
            };
            Arc::new(builder.build()?)
        }
        _ => {
            // Some compatible services, such as those of Google and Alibaba, lack bulk deletion.
            let builder = s3.with_url(url).with_region(region).with_disable_bulk_delete(true);
            let builder = builder.with_access_key_id(key_id).with_secret_access_key(secret);
            let builder = builder.with_retry(retry).with_http_connector(connector);
            let builder = match endpoint {
                Some(endpoint) => builder.with_endpoint(endpoint).with_allow_http(true),
                None => builder,
            };
            Arc::new(builder.build()?)
        }
    };
    let folder = url.splitn(4, '/').nth(3).unwrap_or_default();
    let folder = Path::parse(folder).map_err(object_store::Error::from)?;
    Ok((backend, folder))
}
