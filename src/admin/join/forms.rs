//! Forms: the token, and the requests and answers with which a machine joins.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use data_encoding::HEXLOWER_PERMISSIVE as HEX;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::ports::Port;

/// Token of `rookery nodes invite`.
#[derive(Clone)]
pub struct JoinToken {
    /// Random number.
    pub secret: [u8; 16],
    /// Address of the inviting machine. The domain can also lead to dead or new ones.
    pub address: Option<IpAddr>,
}

/// Body of `POST /admin/nodes/invitations`.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NodeInvitationRequest {
    /// Name of the lost node that the machine replaces.
    pub replaces: Option<String>,
}

/// Response to `POST /admin/nodes/invitations`.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct NodeInvitation {
    /// Value for `rookery setup --join`.
    pub token: String,
    /// Expiry of the token, in milliseconds since the Unix epoch.
    pub expires_at: u64,
}

/// Request of a joining machine.
#[derive(Serialize, Deserialize)]
pub struct JoinRequest {
    /// Secret of the token.
    pub secret: [u8; 16],
    /// Random key that only this machine has.
    pub machine: String,
    /// Requested step.
    pub step: JoinStep,
}

/// Steps of a joining machine, in their order.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum JoinStep {
    /// Asks for a [`JoinPreview`].
    Preview,
    /// Lets the node test these ports of the machine. The answer is a [`JoinProbe`].
    Probe(Vec<Port>),
    /// Asks for the [`JoinSettings`], with the name from an earlier attempt.
    Claim(Option<String>),
    /// Adds the waiting node of the machine to the cluster.
    Add,
}

/// Description of the cluster, without secrets.
#[derive(Debug, Serialize, Deserialize)]
pub struct JoinPreview {
    /// Time of the cluster, in milliseconds since the Unix epoch.
    pub time: u64,
    /// Address from which the request has come.
    pub seen: IpAddr,
    /// Running nodes.
    pub machines: Vec<Machine>,
}

/// Running node of the cluster.
#[derive(Debug, Serialize, Deserialize)]
pub struct Machine {
    /// Name of the node.
    pub name: String,
    /// Host at which other nodes reach it.
    pub host: String,
    /// URL for clients.
    pub url: String,
}

/// Result of a test of ports.
#[derive(Debug, Serialize, Deserialize)]
pub struct JoinProbe {
    /// Ports of the joining machine that the node cannot reach.
    pub closed: Vec<Port>,
    /// Ports of the node.
    pub own: Vec<Port>,
}

/// Settings for a new node, with all secrets.
#[derive(Serialize, Deserialize)]
pub struct JoinSettings {
    /// Name of the node.
    pub name: String,
    /// Text of `cluster.toml`.
    pub config: String,
    /// Content of the files that the configuration names, by the key of their setting.
    pub files: BTreeMap<String, String>,
    /// Link addresses of the other nodes.
    pub peers: Vec<String>,
}

impl fmt::Display for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let address = match self.address {
            Some(IpAddr::V4(ip)) => HEX.encode(&ip.octets()),
            Some(IpAddr::V6(ip)) => HEX.encode(&ip.octets()),
            None => String::new(),
        };
        write!(f, "{}{address}", HEX.encode(&self.secret))
    }
}

impl FromStr for JoinToken {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const WRONG: &str =
            "this is no token; copy the whole command that `rookery nodes invite` prints";
        let bytes = HEX.decode(text.trim().as_bytes()).map_err(|_| WRONG)?;
        let (secret, rest) = bytes.split_first_chunk().ok_or(WRONG)?;
        let v4 = <[u8; 4]>::try_from(rest).map(IpAddr::from);
        let address = v4.or_else(|_| <[u8; 16]>::try_from(rest).map(IpAddr::from)).ok();
        if address.is_none() && !rest.is_empty() {
            return Err(WRONG);
        }
        Ok(Self { secret: *secret, address })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_keeps_its_address_and_a_cut_one_is_refused() {
        for address in [None, "11.0.0.1".parse().ok(), "2a00::1".parse().ok()] {
            let text = JoinToken { secret: [171; 16], address }.to_string();
            let token: JoinToken = format!(" {}\n", text.to_uppercase()).parse().unwrap();
            assert_eq!((token.secret, token.address), ([171; 16], address));
            assert!(text[..text.len() - 2].parse::<JoinToken>().is_err());
        }
    }
}
