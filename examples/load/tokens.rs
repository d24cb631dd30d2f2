//! Token generator: signs tokens with the cluster's secret, because many registrations take too
//! long.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::Arguments;
use crate::clock;

/// Default path of the configuration that `rookery dev` writes.
const DEV_CONFIG: &str = "./data/dev/cluster.toml";

/// Signs tokens with the secret of the cluster.
pub(crate) struct Tokens {
    secret: String,
    cluster: String,
    /// Source of the secret, for error messages.
    source: String,
}

#[derive(Serialize)]
struct Claims<'a> {
    sub: &'a str,
    iss: &'a str,
    iat: u64,
    exp: u64,
}

impl Tokens {
    /// Takes the secret from the command line or from the cluster's configuration. Returns `None`
    /// if neither is available.
    pub(crate) fn find(arguments: &Arguments) -> anyhow::Result<Option<Self>> {
        #[derive(Deserialize)]
        struct Config {
            cluster: Cluster,
            auth: Auth,
        }
        #[derive(Deserialize)]
        struct Cluster {
            name: String,
        }
        #[derive(Deserialize)]
        struct Auth {
            token_secret: String,
        }
        if let Some(secret) = &arguments.token_secret {
            let (secret, cluster) = (secret.clone(), arguments.cluster.clone());
            return Ok(Some(Self { secret, cluster, source: "--token-secret".to_owned() }));
        }
        let path = arguments.config.as_deref().unwrap_or(Path::new(DEV_CONFIG));
        let source = path.display().to_string();
        let text = match std::fs::read_to_string(path) {
            Ok(text) => text,
            Err(_) if arguments.config.is_none() => {
                eprintln!("{source} is missing: users register one by one");
                return Ok(None);
            }
            Err(error) => anyhow::bail!("--config {source}: {error}"),
        };
        let config: Config = toml::from_str(&text).map_err(|error| {
            anyhow::anyhow!(
                "{source} is not a cluster configuration ({}): name another file with --config",
                error.message()
            )
        })?;
        let (secret, cluster) = (config.auth.token_secret, config.cluster.name);
        Ok(Some(Self { secret, cluster, source }))
    }

    /// Returns the error message for rejected tokens.
    pub(crate) fn not_taken(&self) -> String {
        format!(
            "the cluster rejects tokens for cluster {:?} with the secret from {}: use the \
             configuration of its nodes (--config), or its secret and name (--token-secret, \
             --cluster)",
            self.cluster, self.source
        )
    }

    pub(crate) fn token(&self, user: &str) -> String {
        let now = clock::wall_ms() / 1_000;
        let claims = Claims { sub: user, iss: &self.cluster, iat: now, exp: now + 24 * 3_600 };
        let key = jsonwebtoken::EncodingKey::from_secret(self.secret.as_bytes());
        jsonwebtoken::encode(&jsonwebtoken::Header::default(), &claims, &key)
            .expect("HS256 signs anything")
    }
}
