//! Rules of the join tokens: their life, the machine that may use each, and the name of its node.

use std::net::IpAddr;
use std::time::Duration;

use actors::ids::Timestamp;
use serde::{Deserialize, Serialize};

/// Life of a token.
const LIFE: Duration = Duration::from_secs(3_600);
/// Number of remembered tokens. A further one ends the oldest.
const TOKENS_MAX: usize = 32;

/// Hash of a secret.
pub(super) type Hash = String;

/// Tokens of the cluster, the oldest first.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Tokens(Vec<Token>);

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Token {
    secret: Hash,
    until: Timestamp,
    /// Address of the first use. It stands for the machine until that has stored its key.
    address: Option<IpAddr>,
    /// Key of the machine that has got the settings.
    machine: Option<Hash>,
    /// Name of the replaced or the new node.
    pub(super) name: Option<String>,
}

/// Machine that shows a token.
pub(super) struct Caller {
    pub(super) secret: Hash,
    pub(super) machine: Hash,
    /// `None` for a request that may come from another address of the machine.
    pub(super) address: Option<IpAddr>,
}

/// Reason why a machine cannot join.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Refused {
    #[error(
        "this cluster does not know the token; copy the whole command of `rookery nodes invite`"
    )]
    Unknown,
    #[error("the token has ended after an hour; get another with `rookery nodes invite`")]
    Expired,
    #[error("another machine has used this token; get another with `rookery nodes invite`")]
    Used,
    #[error(
        "the configuration on this machine is for the node {0}, which the token does not permit; \
         to replace that node, use `rookery nodes invite {0}`"
    )]
    Name(String),
    #[error("no letter is free as a name; add the node by hand: see docs/operate/nodes.md")]
    NoName,
}

impl Token {
    /// Returns whether a machine has got the settings.
    pub(super) const fn is_claimed(&self) -> bool {
        self.machine.is_some()
    }
}

impl Tokens {
    /// Adds a token, and returns its end.
    pub(super) fn issue(
        &mut self,
        secret: Hash,
        replaces: Option<String>,
        now: Timestamp,
    ) -> Timestamp {
        let until = now.after(LIFE);
        // Two machines must not replace the same node.
        for earlier in self.0.iter_mut().filter(|it| it.name.is_some() && it.name == replaces) {
            earlier.until = earlier.until.min(now);
        }
        self.0.push(Token { secret, until, address: None, machine: None, name: replaces });
        self.0.drain(..self.0.len().saturating_sub(TOKENS_MAX));
        until
    }

    /// Returns the token of a caller, and binds it at its first use.
    pub(super) fn admit(&mut self, caller: &Caller, now: Timestamp) -> Result<&mut Token, Refused> {
        let token =
            self.0.iter_mut().find(|it| it.secret == caller.secret).ok_or(Refused::Unknown)?;
        let is_own = match (&token.machine, caller.address) {
            (Some(machine), _) => *machine == caller.machine,
            (None, Some(address)) => *token.address.get_or_insert(address) == address,
            (None, None) => token.address.is_some(),
        };
        match (is_own, now < token.until) {
            (true, true) => Ok(token),
            (false, true) => Err(Refused::Used),
            (_, false) => Err(Refused::Expired),
        }
    }

    /// Binds a token to the key of the caller, and returns the name of its node. `wanted` is the name
    /// from an earlier attempt.
    pub(super) fn claim(
        &mut self,
        caller: &Caller,
        wanted: Option<&str>,
        is_member: impl Fn(&str) -> bool,
        now: Timestamp,
    ) -> Result<String, Refused> {
        let given = self.admit(caller, now)?.name.clone();
        let is_of_other =
            |it: &&Token| now < it.until && it.machine.as_ref() != Some(&caller.machine);
        let is_free = |name: &str| {
            !is_member(name)
                && self.0.iter().filter(is_of_other).all(|it| it.name.as_deref() != Some(name))
        };
        let name = match (given, wanted) {
            (Some(given), _) if wanted.is_none_or(|wanted| wanted == given) => given,
            (None, Some(wanted)) if is_free(wanted) => wanted.to_owned(),
            (_, Some(wanted)) => return Err(Refused::Name(wanted.to_owned())),
            (_, None) => {
                ('a'..='z').map(String::from).find(|it| is_free(it)).ok_or(Refused::NoName)?
            }
        };
        let token = self.admit(caller, now)?;
        (token.machine, token.name) = (Some(caller.machine.clone()), Some(name.clone()));
        Ok(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp(0);

    fn caller(secret: &str, machine: &str, address: u8) -> Caller {
        Caller {
            secret: secret.into(),
            machine: machine.into(),
            address: Some([11, 0, 0, address].into()),
        }
    }

    #[test]
    fn a_token_belongs_to_its_first_machine_for_an_hour() {
        let mut tokens = Tokens::default();
        let until = tokens.issue("t".into(), None, NOW);
        assert_eq!(tokens.admit(&caller("guess", "m", 2), NOW).err(), Some(Refused::Unknown));
        assert!(tokens.admit(&caller("t", "not stored yet", 2), NOW).is_ok());
        assert_eq!(tokens.admit(&caller("t", "other", 3), NOW).err(), Some(Refused::Used));
        let mut claim = |machine, address, now| {
            tokens.claim(&caller("t", machine, address), None, |it| it == "a", now)
        };
        assert_eq!(claim("m", 2, NOW), Ok("b".to_owned()));
        assert_eq!(claim("m", 9, NOW), Ok("b".to_owned()), "a repetition, from a new address");
        assert_eq!(claim("other", 2, NOW), Err(Refused::Used));
        assert_eq!(claim("m", 2, until), Err(Refused::Expired));
    }

    #[test]
    fn no_two_machines_get_one_name() {
        let mut tokens = Tokens::default();
        for (secret, replaces) in
            [("1", None), ("2", None), ("3", None), ("4", Some("a")), ("5", Some("a"))]
        {
            tokens.issue(secret.into(), replaces.map(Into::into), NOW);
        }
        let mut claim = |secret, machine, wanted| {
            tokens.claim(&caller(secret, machine, 2), wanted, |it| it == "a", NOW)
        };
        assert_eq!(
            [claim("1", "m", None), claim("2", "n", None)],
            ["b", "c"].map(|it| Ok(it.to_owned()))
        );
        for taken in ["a", "c"] {
            assert_eq!(claim("3", "m", Some(taken)), Err(Refused::Name(taken.to_owned())));
        }
        assert_eq!(
            claim("3", "m", Some("b")),
            Ok("b".to_owned()),
            "a new token for the same machine"
        );
        assert_eq!(
            [claim("4", "o", None), claim("5", "p", None)],
            [Err(Refused::Expired), Ok("a".to_owned())]
        );
    }
}
