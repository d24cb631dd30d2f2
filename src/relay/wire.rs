//! Wire format: converts between the messages of the crate `turn-types` and those of the relay.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use rand::Rng;
use turn_types::AddressFamily;
use turn_types::attribute::{
    ChannelNumber, Data, EvenPort, Lifetime, RequestedAddressFamily, RequestedTransport,
    XorPeerAddress, XorRelayedAddress,
};
use turn_types::channel::ChannelData;
use turn_types::message::{ALLOCATE, CHANNEL_BIND, CREATE_PERMISSION, DATA, REFRESH};
use turn_types::stun::attribute::{
    AttributeFromRaw, AttributeStaticType, AttributeType, AttributeWrite, ErrorCode,
    MessageIntegrity, Nonce, Realm, Username, XorMappedAddress,
};
use turn_types::stun::message::{
    IntegrityAlgorithm, IntegrityKey, LongTermKeyCredentials, Message, MessageClass, MessageType,
    MessageWrite, MessageWriteExt, MessageWriteVec, TransactionId,
};

use super::credentials::{self, Credentials};
use super::rules::{LIFETIME, Refusal};

/// Maximum size of a packet, in bytes. Those of calls have about 1,200.
pub(super) const PACKET_MAX: usize = 2_048;

const REALM: &str = "rookery";

/// Attributes of requests that the relay understands.
const KNOWN: [AttributeType; 10] = [
    EvenPort::TYPE,
    Username::TYPE,
    Realm::TYPE,
    Nonce::TYPE,
    MessageIntegrity::TYPE,
    Lifetime::TYPE,
    RequestedTransport::TYPE,
    RequestedAddressFamily::TYPE,
    XorPeerAddress::TYPE,
    ChannelNumber::TYPE,
];

/// Request of TURN.
pub(super) enum Request {
    Allocate { family: Option<AddressFamily>, needs_even_port: bool },
    Refresh,
    Release,
    Permit(Vec<IpAddr>),
    Bind(u16, SocketAddr),
}

/// Content of a success response.
pub(super) enum Success {
    Allocated { relayed: SocketAddr, client: SocketAddr },
    Lifetime(Duration),
    Empty,
}

impl Request {
    pub(super) fn of(message: &Message<'_>) -> Result<Self, Refusal> {
        match message.method() {
            ALLOCATE => match message.attribute::<RequestedTransport>() {
                Ok(transport) if transport.protocol() == RequestedTransport::UDP => {
                    let family = message.attribute::<RequestedAddressFamily>().ok();
                    let even_port = message.attribute::<EvenPort>().ok();
                    // The relay reserves no second port.
                    if even_port.as_ref().is_some_and(EvenPort::requested) {
                        return Err(Refusal::Capacity);
                    }
                    let family = family.map(|family| family.family());
                    Ok(Self::Allocate { family, needs_even_port: even_port.is_some() })
                }
                Ok(_) => Err(Refusal::Transport),
                Err(_) => Err(Refusal::Malformed),
            },
            REFRESH => match message.attribute::<Lifetime>() {
                Ok(lifetime) if lifetime.seconds() == 0 => Ok(Self::Release),
                _ => Ok(Self::Refresh),
            },
            CREATE_PERMISSION => {
                Ok(Self::Permit(peers(message)?.iter().map(SocketAddr::ip).collect()))
            }
            CHANNEL_BIND => {
                let number = message.attribute::<ChannelNumber>().or(Err(Refusal::Malformed))?;
                Ok(Self::Bind(number.channel(), peers(message)?[0]))
            }
            _ => Err(Refusal::Malformed),
        }
    }
}

impl Refusal {
    /// Returns the error code, and the name for responses and metrics.
    pub(super) const fn code(self) -> (u16, &'static str) {
        match self {
            Self::Malformed => (ErrorCode::BAD_REQUEST, "malformed"),
            Self::Unauthenticated => (ErrorCode::UNAUTHORIZED, "credentials"),
            Self::StaleNonce => (ErrorCode::STALE_NONCE, "stale_nonce"),
            Self::ForbiddenPeer => (ErrorCode::FORBIDDEN, "forbidden_peer"),
            Self::NoPermission => (ErrorCode::FORBIDDEN, "no_permission"),
            Self::AllocationMismatch => (ErrorCode::ALLOCATION_MISMATCH, "allocation_mismatch"),
            Self::OtherUser => (ErrorCode::WRONG_CREDENTIALS, "other_user"),
            Self::Transport => (ErrorCode::UNSUPPORTED_TRANSPORT_PROTOCOL, "transport"),
            Self::Family => (ErrorCode::ADDRESS_FAMILY_NOT_SUPPORTED, "address_family"),
            Self::PeerFamily => (ErrorCode::PEER_ADDRESS_FAMILY_MISMATCH, "address_family"),
            Self::UserQuota => (ErrorCode::ALLOCATION_QUOTA_REACHED, "user_allocations"),
            Self::UserRate => (ErrorCode::ALLOCATION_QUOTA_REACHED, "user_rate"),
            Self::Capacity => (ErrorCode::INSUFFICIENT_CAPACITY, "capacity"),
        }
    }
}

/// Returns the peers in a message: at least one.
pub(super) fn peers(message: &Message<'_>) -> Result<Vec<SocketAddr>, Refusal> {
    let attributes = message.iter_attributes().map(|(_, raw)| raw);
    let peers: Option<Vec<SocketAddr>> = attributes
        .filter(|raw| raw.header.get_type() == XorPeerAddress::TYPE)
        .map(|raw| Some(XorPeerAddress::from_raw(raw).ok()?.addr(message.transaction_id())))
        .collect();
    peers.filter(|peers| !peers.is_empty()).ok_or(Refusal::Malformed)
}

/// Checks the credentials of a request. Returns its user, and the key for the response.
pub(super) fn authenticate(
    request: &Message<'_>,
    credentials: &Credentials,
    client: SocketAddr,
    now_s: u64,
) -> Result<(String, IntegrityKey), Refusal> {
    let (Ok(name), Ok(nonce)) = (request.attribute::<Username>(), request.attribute::<Nonce>())
    else {
        return Err(Refusal::Unauthenticated);
    };
    let name = name.username();
    let user = credentials::user_of(name, now_s).ok_or(Refusal::Unauthenticated)?;
    let key = LongTermKeyCredentials::new(name.into(), credentials.password(name), REALM.into())
        .make_key(IntegrityAlgorithm::Sha1);
    request.validate_integrity_with_key(&key).or(Err(Refusal::Unauthenticated))?;
    if !credentials.is_fresh(nonce.nonce(), client, now_s) {
        return Err(Refusal::StaleNonce);
    }
    Ok((user.to_owned(), key))
}

/// Encodes the response of STUN, which tells a client its address.
pub(super) fn binding(request: &Message<'_>, client: SocketAddr) -> Option<Vec<u8>> {
    let address = XorMappedAddress::new(client, request.transaction_id());
    finish(Message::builder_success(request, MessageWriteVec::new()), &[&address], None)
}

/// Encodes the response that asks for credentials.
pub(super) fn challenge(request: &Message<'_>, refusal: Refusal, nonce: &str) -> Option<Vec<u8>> {
    let (realm, nonce) = (Realm::new(REALM).ok()?, Nonce::new(nonce).ok()?);
    let response = Message::builder_error(request, MessageWriteVec::new());
    finish(response, &[&error(refusal)?, &realm, &nonce], None)
}

/// Encodes the refusal of a request that needs an extension; `None` for other requests.
pub(super) fn unknown_attributes(request: &Message<'_>, key: &IntegrityKey) -> Option<Vec<u8>> {
    let response = Message::check_attribute_types(request, &KNOWN, &[], MessageWriteVec::new())?;
    finish(response, &[], Some(key))
}

/// Encodes the response to an authenticated request.
pub(super) fn response(
    request: &Message<'_>,
    result: Result<Success, Refusal>,
    key: &IntegrityKey,
) -> Option<Vec<u8>> {
    let success = |attributes: &[&dyn AttributeWrite]| {
        finish(Message::builder_success(request, MessageWriteVec::new()), attributes, Some(key))
    };
    let lifetime = |time: Duration| Lifetime::new(time.as_secs() as u32);
    match result {
        Ok(Success::Allocated { relayed, client }) => success(&[
            &XorRelayedAddress::new(relayed, request.transaction_id()),
            &XorMappedAddress::new(client, request.transaction_id()),
            &lifetime(LIFETIME),
        ]),
        Ok(Success::Lifetime(time)) => success(&[&lifetime(time)]),
        Ok(Success::Empty) => success(&[]),
        Err(refusal) => {
            let response = Message::builder_error(request, MessageWriteVec::new());
            finish(response, &[&error(refusal)?], Some(key))
        }
    }
}

/// Encodes the packet of a peer for a client.
pub(super) fn data(peer: SocketAddr, channel: Option<u16>, data: &[u8]) -> Option<Vec<u8>> {
    if let Some(channel) = channel {
        let mut packet = vec![0; 4 + data.len()];
        ChannelData::new(channel, data).write_into_unchecked(&mut packet);
        return Some(packet);
    }
    let id = TransactionId::from(rand::rng().random::<u128>());
    let kind = MessageType::from_class_method(MessageClass::Indication, DATA);
    let indication = Message::builder(kind, id, MessageWriteVec::new());
    finish(indication, &[&XorPeerAddress::new(peer, id), &Data::new(data)], None)
}

fn error(refusal: Refusal) -> Option<ErrorCode> {
    let (code, name) = refusal.code();
    ErrorCode::new(code, name).ok()
}

fn finish(
    mut message: MessageWriteVec,
    attributes: &[&dyn AttributeWrite],
    key: Option<&IntegrityKey>,
) -> Option<Vec<u8>> {
    for attribute in attributes {
        message.add_attribute(*attribute).ok()?;
    }
    if let Some(key) = key {
        message.add_message_integrity_with_key(key, IntegrityAlgorithm::Sha1).ok()?;
    }
    Some(message.finish())
}
