//! MLS: key packages, groups and messages, through openmls.
//!
//! Owns      the conversion between the state of openmls and the values that the store keeps.
//! Promises  that a failed call changes nothing: each call works on a copy of the state.
//! Never     decides about trust. The caller compares the returned members with device chains.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use data_encoding::{BASE64, HEXLOWER};
use openmls::key_packages::errors::KeyPackageVerifyError;
use openmls::prelude::tls_codec::{DeserializeBytes, Serialize as _};
use openmls::prelude::{
    BasicCredential, Ciphersuite, CredentialType, CredentialWithKey, GroupId, KeyPackage,
    KeyPackageIn, LeafNode, Lifetime, Member, MlsGroup, MlsGroupJoinConfig, MlsMessageOut,
    OpenMlsCrypto, OpenMlsProvider, OpenMlsRand, ProcessedMessageContent, ProtocolVersion,
    RatchetTreeIn, Sender, SenderRatchetConfiguration, StagedWelcome,
};
use openmls::treesync::errors::LifetimeError;
use openmls_rust_crypto::OpenMlsRustCrypto;
use serde::{Deserialize, Serialize};

use crate::body::Body;
use crate::keys::{DeviceKey, PublicKey};

pub(crate) const SUITE: Ciphersuite = Ciphersuite::MLS_128_DHKEMX25519_AES128GCM_SHA256_Ed25519;
/// Lifetime of a key package. Older clients refuse a longer one.
pub(crate) const PACKAGE_LIFETIME: Duration = Duration::from_secs(90 * 24 * 60 * 60);
/// Time by which the lifetime of a key package begins earlier, because clocks differ.
pub(crate) const CLOCK_TOLERANCE: Duration = Duration::from_secs(60 * 60);
/// Lifetime of the long-lived package, before and after its creation. The early start is for senders
/// with a wrong clock: openmls compares lifetimes with the clock of the system.
const LONG_LIFETIME: Duration = Duration::from_secs(400 * 24 * 60 * 60);
/// Longest remaining lifetime that is accepted.
const REMAINING_MAX: Duration = Duration::from_secs(430 * 24 * 60 * 60);
/// Shortest remaining lifetime that is accepted. openmls checks it again for the new group.
const REMAINING_MIN: Duration = Duration::from_secs(60 * 60);
/// Maximum size of a key package, in bytes. Larger ones would inflate the invitation for everybody.
const PACKAGE_MAX: usize = 1_024;
/// Number of skipped messages of a device whose keys are kept.
const SKIPPED_MAX: u32 = 1_000;
/// Maximum number of messages of a device that can be missing in a row.
const GAP_MAX: u32 = 10_000;

/// Error of the MLS library. The text is for logs.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct MlsError(String);

fn failed(error: impl std::fmt::Display) -> MlsError {
    MlsError(error.to_string())
}

/// Members of a group: public keys by `USER/DEVICE`.
pub(crate) type Members = BTreeMap<String, PublicKey>;

/// Private state of openmls for one group or one key package. Copies share their content.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Secrets(Arc<BTreeMap<String, String>>);

impl Secrets {
    /// Returns the values that openmls has stored, by their key in Base64.
    pub(crate) fn values(&self) -> &BTreeMap<String, String> {
        &self.0
    }

    /// Returns a copy that openmls can read and change.
    fn load(&self) -> OpenMlsRustCrypto {
        let provider = OpenMlsRustCrypto::default();
        let bytes = |text: &String| BASE64.decode(text.as_bytes()).unwrap_or_default();
        let values: HashMap<_, _> =
            self.0.iter().map(|(key, value)| (bytes(key), value.clone().into_bytes())).collect();
        if let Ok(mut all) = provider.storage().values.write() {
            *all = values;
        }
        provider
    }

    fn save(provider: &OpenMlsRustCrypto) -> Result<Self, MlsError> {
        let values = provider.storage().values.read().map_err(failed)?;
        let text = |value: &Vec<u8>| String::from_utf8(value.clone()).map_err(failed);
        let pairs = values.iter().map(|(key, value)| Ok((BASE64.encode(key), text(value)?)));
        Ok(Self(Arc::new(pairs.collect::<Result<_, MlsError>>()?)))
    }
}

/// Identity with which this device takes part in groups.
#[derive(Clone, Copy)]
pub(crate) struct Identity<'a> {
    /// `USER/DEVICE`.
    pub(crate) name: &'a str,
    pub(crate) key: &'a DeviceKey,
}

impl Identity<'_> {
    fn credential(&self) -> CredentialWithKey {
        CredentialWithKey {
            credential: BasicCredential::new(self.name.as_bytes().to_vec()).into(),
            signature_key: self.key.pair().public().into(),
        }
    }
}

/// Use of a key package.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// For one group.
    Single,
    /// For all groups while no single-use package is left.
    Last,
    /// For all groups while the other packages are not valid.
    Long,
}

fn lifetime(purpose: Purpose, now: Duration) -> Lifetime {
    let (before, after) = match purpose {
        Purpose::Single | Purpose::Last => {
            (CLOCK_TOLERANCE, PACKAGE_LIFETIME.saturating_sub(CLOCK_TOLERANCE))
        }
        Purpose::Long => (LONG_LIFETIME, LONG_LIFETIME),
    };
    Lifetime::init(now.saturating_sub(before).as_secs(), (now + after).as_secs())
}

fn ratchets() -> SenderRatchetConfiguration {
    SenderRatchetConfiguration::new(SKIPPED_MAX, GAP_MAX)
}

/// Key package of this device, with its private keys.
pub(crate) struct Package {
    /// Reference by which a Welcome names the package.
    pub(crate) reference: String,
    pub(crate) secrets: Secrets,
    /// Public part, as other devices get it.
    pub(crate) public: Vec<u8>,
}

/// Creates a key package.
///
/// The last-resort package does not have the extension of that name, because not all libraries know
/// it. The caller keeps its private keys.
pub(crate) fn new_package(
    me: Identity<'_>,
    purpose: Purpose,
    now: Duration,
) -> Result<Package, MlsError> {
    let provider = OpenMlsRustCrypto::default();
    let builder = KeyPackage::builder().key_package_lifetime(lifetime(purpose, now));
    let bundle = builder.build(SUITE, &provider, me.key.pair(), me.credential()).map_err(failed)?;
    let package = bundle.key_package();
    Ok(Package {
        reference: reference(package.hash_ref(provider.crypto()).map_err(failed)?.as_slice()),
        public: package.tls_serialize_detached().map_err(failed)?,
        secrets: Secrets::save(&provider)?,
    })
}

fn reference(bytes: &[u8]) -> String {
    HEXLOWER.encode(bytes)
}

/// Key package of another device, which both MLS libraries accept in a group.
#[derive(Debug, Clone)]
pub(crate) struct ValidPackage {
    /// `USER/DEVICE`.
    pub(crate) name: String,
    pub(crate) key: PublicKey,
    /// Keys that no other package of a group may have.
    pub(crate) unique_keys: [UniqueKey; 3],
    package: KeyPackage,
}

/// Public key that MLS permits once in a group (RFC 9420, section 7.3).
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum UniqueKey {
    Signature(Vec<u8>),
    Encryption(Vec<u8>),
}

/// Reason why a key package cannot be used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unusable {
    /// The package is damaged, forged or expired.
    Invalid,
    /// The package is valid by the cluster's time, but not by the clock of this system.
    OwnClock,
    /// The lifetime has not begun: an older client has made the package by a clock that is ahead.
    ForeignClock,
}

impl ValidPackage {
    /// Checks a package. `now` is the cluster's time.
    pub(crate) fn parse(bytes: &[u8], now: Duration) -> Result<Self, Unusable> {
        let package = KeyPackageIn::tls_deserialize_exact_bytes(bytes).ok();
        let package = package.filter(|_| bytes.len() <= PACKAGE_MAX).ok_or(Unusable::Invalid)?;
        let crypto = OpenMlsRustCrypto::default();
        let package = package.validate(crypto.crypto(), ProtocolVersion::Mls10);
        let package = package.map_err(|error| unusable(&error, now.as_secs()))?;
        // Only the end of the lifetime limits the use of stolen keys.
        let end = Duration::from_secs(package.life_time().not_after());
        if end <= now + REMAINING_MIN || end > now + REMAINING_MAX || package.ciphersuite() != SUITE
        {
            return Err(Unusable::Invalid);
        }
        let (leaf, init) = (package.leaf_node(), package.hpke_init_key());
        // Only an encryption shows a key of another length or of a small order.
        let trial = crypto.crypto().hpke_seal(SUITE.hpke_config(), init.as_slice(), &[], &[], &[]);
        if trial.is_err() || !is_portable(leaf) {
            return Err(Unusable::Invalid);
        }
        let encoded =
            [init.tls_serialize_detached(), leaf.encryption_key().tls_serialize_detached()];
        let [Ok(init_key), Ok(leaf_key)] = encoded else { return Err(Unusable::Invalid) };
        if leaf_key.len() != init_key.len() {
            return Err(Unusable::Invalid);
        }
        let unique_keys = [
            UniqueKey::Signature(leaf.signature_key().as_slice().to_vec()),
            UniqueKey::Encryption(init_key),
            UniqueKey::Encryption(leaf_key),
        ];
        let name = String::from_utf8(leaf.credential().serialized_content().to_vec());
        let key = PublicKey::from_bytes(leaf.signature_key().as_slice());
        Ok(Self { name: name.map_err(|_| Unusable::Invalid)?, key, unique_keys, package })
    }
}

/// Returns whether openmls and ts-mls both join a group with this leaf. ts-mls reads no unknown
/// versions, and the two libraries accept different extensions.
fn is_portable(leaf: &LeafNode) -> bool {
    let capabilities = leaf.capabilities();
    leaf.credential().credential_type() == CredentialType::Basic
        && capabilities.credentials().contains(&CredentialType::Basic)
        && capabilities.ciphersuites().contains(&SUITE.into())
        && capabilities.versions() == [ProtocolVersion::Mls10]
        && leaf.extensions().iter().next().is_none()
}

/// Finds the cause of a refusal by openmls, which reads the clock of the system and has no way around
/// that.
fn unusable(error: &KeyPackageVerifyError, now_s: u64) -> Unusable {
    let KeyPackageVerifyError::LifetimeError(error) = error else { return Unusable::Invalid };
    match *error {
        LifetimeError::Expired { not_after, .. } if not_after <= now_s => Unusable::Invalid,
        LifetimeError::NotValidYet { not_before, .. } if not_before > now_s => {
            Unusable::ForeignClock
        }
        _ => Unusable::OwnClock,
    }
}

/// New group with its invitation. Without other members, there is no invitation.
pub(crate) struct NewGroup {
    pub(crate) secrets: Secrets,
    pub(crate) welcome: Option<String>,
}

/// Returns 16 random hexadecimal digits.
pub(crate) fn random_digits() -> Result<String, MlsError> {
    let provider = OpenMlsRustCrypto::default();
    let bytes: [u8; 8] = provider.rand().random_array().map_err(failed)?;
    Ok(HEXLOWER.encode(&bytes))
}

/// Creates a group of this device and the owners of the packages.
pub(crate) fn create(
    id: &str,
    me: Identity<'_>,
    packages: &[ValidPackage],
    now: Duration,
) -> Result<NewGroup, MlsError> {
    let provider = OpenMlsRustCrypto::default();
    let builder = MlsGroup::builder()
        .with_group_id(GroupId::from_slice(id.as_bytes()))
        .ciphersuite(SUITE)
        .lifetime(lifetime(Purpose::Single, now))
        .sender_ratchet_configuration(ratchets())
        .use_ratchet_tree_extension(true);
    let mut group = builder.build(&provider, me.key.pair(), me.credential()).map_err(failed)?;
    let mut welcome = None;
    if !packages.is_empty() {
        let packages: Vec<KeyPackage> =
            packages.iter().map(|valid| valid.package.clone()).collect();
        let (_, message, _) = group
            .add_members_without_update(&provider, me.key.pair(), &packages)
            .map_err(failed)?;
        group.merge_pending_commit(&provider).map_err(failed)?;
        welcome = Some(encoded(&message)?);
    }
    Ok(NewGroup { secrets: Secrets::save(&provider)?, welcome })
}

/// Encrypts a message. Returns the next state of the group, and the message in Base64.
///
/// The caller must store the state before the message leaves the device. Otherwise, a crash could
/// lead to a second message with the same key.
pub(crate) fn encrypt(
    id: &str,
    secrets: &Secrets,
    me: Identity<'_>,
    content: &[u8],
) -> Result<(Secrets, String), MlsError> {
    let provider = secrets.load();
    let mut group = load_group(&provider, id)?;
    let message = group.create_message(&provider, me.key.pair(), content).map_err(failed)?;
    Ok((Secrets::save(&provider)?, encoded(&message)?))
}

fn load_group(provider: &OpenMlsRustCrypto, id: &str) -> Result<MlsGroup, MlsError> {
    let group = MlsGroup::load(provider.storage(), &GroupId::from_slice(id.as_bytes()));
    group.map_err(failed)?.ok_or_else(|| failed("the state of the group is incomplete"))
}

fn encoded(message: &MlsMessageOut) -> Result<String, MlsError> {
    Ok(BASE64.encode(&message.to_bytes().map_err(failed)?))
}

/// Group that this device has joined.
pub(crate) struct JoinedGroup {
    pub(crate) id: String,
    pub(crate) secrets: Secrets,
    pub(crate) members: Members,
    /// Member that created the invitation, as `USER/DEVICE` with its key.
    pub(crate) inviter: (String, PublicKey),
}

/// Opens an invitation with the private keys of one key package.
pub(crate) fn join(body: &Body, package: &Secrets) -> Result<JoinedGroup, MlsError> {
    let provider = package.load();
    let welcome = body.welcome().cloned().ok_or_else(|| failed("no invitation"))?;
    let config = MlsGroupJoinConfig::builder()
        .sender_ratchet_configuration(ratchets())
        .use_ratchet_tree_extension(true)
        .build();
    // Key packages can expire while this device is away.
    let staged = StagedWelcome::build_from_welcome(&provider, &config, welcome)
        .map_err(failed)?
        .skip_lifetime_validation()
        .build()
        .map_err(failed)?;
    let inviter = staged.welcome_sender().map_err(failed)?;
    let name = inviter.credential().serialized_content().to_vec();
    let inviter = (
        String::from_utf8(name).map_err(failed)?,
        PublicKey::from_bytes(inviter.signature_key().as_slice()),
    );
    let group = staged.into_group(&provider).map_err(failed)?;
    // All clients create groups without commits. Some could not join a group with other nodes.
    if RatchetTreeIn::from(group.export_ratchet_tree()).parents().next().is_some() {
        return Err(failed("the ratchet tree has parent nodes"));
    }
    let id = String::from_utf8(group.group_id().as_slice().to_vec()).map_err(failed)?;
    let members = group.members().map(|member| named(&member)).collect::<Result<_, _>>()?;
    Ok(JoinedGroup { id, secrets: Secrets::save(&provider)?, members, inviter })
}

fn named(member: &Member) -> Result<(String, PublicKey), MlsError> {
    let name = member.credential.serialized_content().to_vec();
    Ok((String::from_utf8(name).map_err(failed)?, PublicKey::from_bytes(&member.signature_key)))
}

/// Decrypted message.
pub(crate) struct Plaintext {
    pub(crate) secrets: Secrets,
    pub(crate) content: Vec<u8>,
    /// Member that sent the message, as `USER/DEVICE` with its key.
    pub(crate) sender: (String, PublicKey),
}

/// Decrypts a message. Its key is deleted from the returned state of the group.
pub(crate) fn decrypt(id: &str, secrets: &Secrets, body: Body) -> Result<Plaintext, MlsError> {
    let provider = secrets.load();
    let mut group = load_group(&provider, id)?;
    let message = group.process_message(&provider, body.into_message()).map_err(failed)?;
    let Sender::Member(index) = *message.sender() else {
        return Err(failed("the sender is not a member of the group"));
    };
    let sender = group.member_at(index).ok_or_else(|| failed("unknown sender"))?;
    let ProcessedMessageContent::ApplicationMessage(content) = message.into_content() else {
        return Err(failed("the message has no readable content"));
    };
    Ok(Plaintext {
        secrets: Secrets::save(&provider)?,
        content: content.into_bytes(),
        sender: named(&sender)?,
    })
}

/// Returns a key package of another program with its private keys, for tests.
#[cfg(test)]
pub(crate) fn recorded_package(public: &[u8], init_key: &[u8], leaf_key: &[u8]) -> Package {
    use openmls_traits::storage::StorageProvider;
    use serde_json::{Value, json};

    /// Replaces the bytes of a key. The type of a private key has no public constructor.
    fn replace(key: &mut Value, bytes: &[u8]) {
        match key {
            Value::Object(fields) => fields.values_mut().for_each(|field| replace(field, bytes)),
            key => *key = json!(bytes),
        }
    }

    let provider = OpenMlsRustCrypto::default();
    let key = DeviceKey::generate();
    let me = Identity { name: "", key: &key };
    let bundle = KeyPackage::builder().build(SUITE, &provider, key.pair(), me.credential());
    let mut bundle = serde_json::to_value(bundle.unwrap()).unwrap();
    let package = KeyPackageIn::tls_deserialize_exact_bytes(public).unwrap().into_unchecked();
    let package_reference = package.hash_ref(provider.crypto()).unwrap();
    bundle["key_package"] = serde_json::to_value(&package).unwrap();
    replace(&mut bundle["private_init_key"], init_key);
    replace(&mut bundle["private_encryption_key"], leaf_key);
    let bundle: openmls::prelude::KeyPackageBundle = serde_json::from_value(bundle).unwrap();
    provider.storage().write_key_package(&package_reference, &bundle).unwrap();
    Package {
        reference: reference(package_reference.as_slice()),
        secrets: Secrets::save(&provider).unwrap(),
        public: public.to_vec(),
    }
}
