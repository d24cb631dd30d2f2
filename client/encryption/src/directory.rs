//! Key directory: HTTP calls for device chains and key packages, with retries. Their answers have the
//! cluster's time.

use std::time::Duration;

use hyper::Method;
use rookery_client_core::Client;
use rookery_client_core::http::{self, Failed};
use rookery_client_core::protocol::{Device, Fault, Posters};
use rookery_e2ee::{Rules, Supply, Upload};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::cluster_clock::ClusterClock;

/// First and longest pause before a call is repeated.
const PAUSES: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(15));

/// Revision of the encryption format that this client implements. Revision 2 knows writers.
const FORMAT: u32 = 2;

/// Devices of a user with their key packages in Base64. A long-lived package follows the other one.
pub(super) type Packages = Vec<(String, String)>;

/// Key package of a device in the answer of a node.
#[derive(Deserialize)]
pub(super) struct Key {
    device: String,
    package: String,
    long: Option<String>,
}

/// Key packages that the cluster has of this device.
#[derive(Deserialize)]
pub(super) struct Stock {
    #[serde(flatten)]
    supply: Supply,
    /// Revision of the format at their upload. `None` while the cluster cannot store it.
    format: Option<u32>,
    /// SHA-256 of each package. Older nodes send none.
    #[serde(default)]
    pub(super) digests: Vec<String>,
    server_time_ms: Option<u64>,
}

/// Present device chain of a user, and the ended ones.
#[derive(Deserialize)]
pub(super) struct AllChains {
    pub(super) entries: Vec<String>,
    #[serde(default)]
    pub(super) ended: Vec<Vec<String>>,
}

impl Stock {
    /// Returns the supply. Packages of an older revision count as used, so that an upload follows.
    pub(super) fn supply(&self) -> Supply {
        let is_outdated = self.format.is_some_and(|format| format < FORMAT);
        Supply { single: if is_outdated { 0 } else { self.supply.single }, ..self.supply }
    }
}

/// Group as the nodes describe it.
#[derive(Deserialize)]
pub(super) struct GroupDescription {
    members: Vec<Member>,
    #[serde(default)]
    post: Posters,
    #[serde(default)]
    control: Posters,
    /// Whether the group has had an encrypted message.
    #[serde(default)]
    pub(super) encrypted: bool,
}

#[derive(Deserialize)]
struct Member {
    user: String,
    role: String,
}

impl GroupDescription {
    pub(super) fn users(&self) -> Vec<String> {
        self.members.iter().map(|member| member.user.clone()).collect()
    }

    pub(super) fn has_admin(&self, user: &str) -> bool {
        self.members.iter().any(|member| member.user == user && member.role == "admin")
    }

    /// Gives the roles to the rules, if these lack them.
    pub(super) fn teach(&self, rules: &mut Rules, conv: &str) {
        let admins = self.members.iter().filter(|member| member.role == "admin");
        let admins = admins.map(|member| member.user.clone()).collect();
        rules.learn_permissions(
            conv,
            admins,
            [self.post, self.control].map(|it| it == Posters::Admins),
        );
    }

    pub(super) fn lets_post(&self, user: &str) -> bool {
        self.post == Posters::All || self.has_admin(user)
    }
}

/// Keys that the cluster stores.
pub(super) struct Directory {
    client: Client,
    pub(super) clock: ClusterClock,
}

impl Directory {
    pub(super) fn new(client: Client) -> Self {
        Self { client, clock: ClusterClock::default() }
    }

    /// Returns the device chain of a user. Empty if the user has none.
    pub(super) async fn chain(&self, user: &str) -> Result<Vec<String>, Fault> {
        #[derive(Deserialize)]
        struct Chain {
            entries: Vec<String>,
        }
        match self.call::<Chain>(Method::GET, &format!("/v1/users/{user}/devices"), None).await {
            Ok(chain) => Ok(chain.entries),
            Err(fault) if fault.code == "not_found" => Ok(Vec::new()),
            Err(fault) => Err(fault),
        }
    }

    /// Returns all device chains of a user. Older nodes keep no ended ones.
    pub(super) async fn all_chains(&self, user: &str) -> Result<AllChains, Fault> {
        self.call(Method::GET, &format!("/v1/users/{user}/devices?ended=true"), None).await
    }

    /// Returns whether the profile of a user names a bot that only writes. `None` without a profile.
    pub(super) async fn only_writes(&self, user: &str) -> Option<bool> {
        let path = format!("/v1/users/{user}/profile");
        let profile: Value = self.call(Method::GET, &path, None).await.ok()?;
        Some(profile["bot"]["access"] == "write")
    }

    /// Appends an entry to the user's own device chain. Returns false if the chain has changed.
    pub(super) async fn append(&self, entry: &str) -> Result<bool, Fault> {
        self.append_with(json!({"entry": entry})).await
    }

    /// Appends an entry that may remove spare keys. Nodes refuse such an entry in `append`.
    pub(super) async fn append_over_spares(&self, entry: &str) -> Result<bool, Fault> {
        match self.append_with(json!({"entry": entry, "spares": true})).await {
            // Older nodes do not know the field.
            Err(fault) if fault.code == "bad_request" => self.append(entry).await,
            appended => appended,
        }
    }

    pub(super) async fn append_with(&self, body: Value) -> Result<bool, Fault> {
        match self.call::<()>(Method::POST, "/v1/devices", Some(&body)).await {
            Ok(()) => Ok(true),
            Err(fault) if fault.code == "conflict" => Ok(false),
            Err(fault) => Err(fault),
        }
    }

    /// Returns a key package of each device of a user, and after it the long-lived one.
    pub(super) async fn packages(&self, user: &str) -> Result<Packages, Fault> {
        #[derive(Deserialize)]
        struct Keys {
            keys: Vec<Key>,
            server_time_ms: Option<u64>,
        }
        let path = format!("/v1/users/{user}/keys");
        let keys: Keys = self.call(Method::POST, &path, Some(&json!({}))).await?;
        self.clock.set(keys.server_time_ms);
        Ok(packages_of(keys.keys))
    }

    /// Returns the number of this device's key packages that were not given out.
    pub(super) async fn stock(&self, device: &str) -> Result<Stock, Fault> {
        let path = format!("/v1/devices/{device}/keys?time=true&digests=true");
        let stock: Stock = self.call(Method::GET, &path, None).await?;
        self.clock.set(stock.server_time_ms);
        Ok(stock)
    }

    /// Replaces the key packages in `stock`.
    pub(super) async fn upload(
        &self,
        device: &str,
        upload: &Upload,
        stock: &Stock,
    ) -> Result<(), Fault> {
        let mut body = json!(upload);
        if stock.format.is_some() {
            body["format"] = FORMAT.into();
        }
        self.call(Method::PUT, &format!("/v1/devices/{device}/keys"), Some(&body)).await
    }

    /// Returns the names of the user's devices that are logged in.
    pub(super) async fn devices(&self) -> Result<Vec<String>, Fault> {
        #[derive(Deserialize)]
        struct Devices {
            devices: Vec<Device>,
        }
        let devices: Devices = self.call(Method::GET, "/v1/devices", None).await?;
        Ok(devices.devices.into_iter().map(|device| device.device).collect())
    }

    pub(super) async fn group(&self, group: &str) -> Result<GroupDescription, Fault> {
        self.call(Method::GET, &format!("/v1/groups/{group}"), None).await
    }

    /// Makes a call. Repeats it with all nodes until one answers, or the client stops.
    pub(super) async fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<T, Fault> {
        let (mut pause, longest) = PAUSES;
        for attempt in 0.. {
            let fault = match self.client.access().await {
                Ok((urls, token)) => {
                    let url = urls.get(attempt % urls.len().max(1)).map_or("", String::as_str);
                    let call = http::call(url, method.clone(), path, Some(&token), body);
                    match self.client.unless_silent(url, call).await.and_then(|answer| answer) {
                        Ok(answer) => return Ok(answer),
                        Err(Failed::Refused(fault)) => fault,
                        Err(error) => Fault::here("unavailable", &error.to_string(), true),
                    }
                }
                Err(fault) => fault,
            };
            if !fault.retry {
                return Err(fault);
            }
            tracing::debug!(%fault, path, "call of the key directory is repeated");
            let wait = fault.retry_after_ms.map_or(pause, Duration::from_millis);
            tokio::time::sleep(wait.max(pause)).await;
            pause = (pause * 2).min(longest);
        }
        Err(Fault::here("unavailable", "no node answers", true))
    }
}

pub(super) fn packages_of(keys: Vec<Key>) -> Packages {
    let both = |Key { device, package, long }| {
        [package].into_iter().chain(long).map(move |package| (device.clone(), package))
    };
    keys.into_iter().flat_map(both).collect()
}
