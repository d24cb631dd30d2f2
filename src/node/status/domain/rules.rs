//! Rules of the domain: the present address of a machine, and the DNS records that lead astray.

use std::collections::BTreeMap;
use std::net::IpAddr;

use crate::addresses::is_public;

/// Place to which an address leads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    /// This machine has the address, or a router forwards it to this node.
    Here,
    /// Another node of this cluster.
    Peer,
    /// A node of another cluster.
    ForeignNode,
    /// A server that does not answer as a node.
    Other,
    Silent,
    NoRoute,
}

/// Verdict about a DNS record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Right,
    Silent,
    Stranger,
    /// The record may have the address of a router that forwards only from outside.
    Unverified,
}

/// Observations of one node.
#[derive(Default)]
pub(super) struct Survey {
    /// Addresses of the domain.
    pub(super) records: Vec<IpAddr>,
    /// Addresses of this node in its configuration, the one for clients first.
    pub(super) configured: Vec<IpAddr>,
    /// Place of each of these addresses.
    pub(super) places: BTreeMap<IpAddr, Place>,
    /// Addresses of the other nodes, with whether they have a link to this one.
    pub(super) peers: BTreeMap<IpAddr, bool>,
    /// Whether a linked node runs a version that does not answer the question for its identity.
    pub(super) has_earlier_peer: bool,
    pub(super) is_single: bool,
    /// Addresses from which this machine sends.
    pub(super) sources: Vec<IpAddr>,
    /// Addresses at which the other nodes see this one.
    pub(super) seen: Vec<IpAddr>,
    /// Whether this node has ever reached itself through a router (hairpinning).
    pub(super) has_hairpin: bool,
}

impl Survey {
    /// Returns the address at which others reach this machine, if there is evidence or a setting.
    pub(super) fn present(&self) -> Option<IpAddr> {
        match self.configured.first() {
            Some(configured) => self.successor(*configured).or(Some(*configured)),
            None => self.candidates().next(),
        }
    }

    /// Returns a configured address that the machine has lost.
    pub(super) fn outdated(&self) -> Option<IpAddr> {
        self.configured.iter().copied().find(|ip| self.successor(*ip).is_some())
    }

    pub(super) fn verdict(&self, record: IpAddr) -> Verdict {
        let is_linked = self.peers.get(&record).copied();
        match self.places[&record] {
            Place::Here | Place::Peer => Verdict::Right,
            // Without a link, the boot id of a peer is unknown.
            Place::ForeignNode if is_linked == Some(false) => Verdict::Right,
            Place::ForeignNode => Verdict::Stranger,
            _ if self.may_be_own_router(record) && self.is_single => Verdict::Unverified,
            _ if self.may_be_own_router(record) => Verdict::Right,
            // A peer can lack its certificate.
            Place::Other if is_linked.is_some() || self.has_earlier_peer => Verdict::Right,
            Place::Other => Verdict::Stranger,
            Place::NoRoute if !self.is_single => Verdict::Right,
            // A container without IPv6 can run on a machine that has it.
            Place::NoRoute if !self.sources.is_empty() => Verdict::Unverified,
            Place::Silent | Place::NoRoute => Verdict::Silent,
        }
    }

    fn is_here(&self, ip: IpAddr) -> bool {
        self.places[&ip] == Place::Here
    }

    /// Returns the possible addresses of this machine, the most certain first.
    fn candidates(&self) -> impl Iterator<Item = IpAddr> {
        let records = self.records.iter().filter(|ip| !self.peers.contains_key(ip));
        let proven = self.configured.iter().chain(records).filter(|ip| self.is_here(**ip));
        let outgoing = self.sources.iter().chain(&self.seen).filter(|ip| is_public(**ip));
        proven.chain(outgoing).copied().filter(|ip| !ip.is_loopback())
    }

    /// Returns the address that has taken the place of a configured one.
    fn successor(&self, old: IpAddr) -> Option<IpAddr> {
        let kind = |ip: IpAddr| (ip.is_ipv4(), is_public(ip));
        let new = self.candidates().find(|ip| kind(*ip) == kind(old));
        new.filter(|new| *new != old && !self.is_here(old))
    }

    /// Returns whether an address can be right, although this machine does not reach itself there.
    fn may_be_own_router(&self, record: IpAddr) -> bool {
        let is_private = |ip: &IpAddr| ip.is_ipv4() == record.is_ipv4() && !is_public(*ip);
        let is_claimed = match &self.configured[..] {
            [] => self.is_single,
            configured => configured.contains(&record) && self.outdated() != Some(record),
        };
        is_claimed && is_public(record) && !self.has_hairpin && self.sources.iter().any(is_private)
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::Place::{ForeignNode, Here, NoRoute, Other, Silent};
    use super::*;

    const OLD: IpAddr = IpAddr::V4(Ipv4Addr::new(11, 0, 0, 1));
    const NEW: IpAddr = IpAddr::V4(Ipv4Addr::new(11, 0, 0, 2));
    const PRIVATE: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));

    /// Returns a single server with the record `OLD`.
    fn single(place: Place, source: IpAddr) -> Survey {
        let (places, sources) = ([(OLD, place)].into(), vec![source]);
        Survey { records: vec![OLD], places, sources, is_single: true, ..Survey::default() }
    }

    fn member(place: Place, source: IpAddr) -> Survey {
        Survey { configured: vec![OLD], is_single: false, ..single(place, source) }
    }

    #[test]
    fn a_single_server_judges_its_record_unless_a_router_hides_the_truth() {
        for (place, source, has_hairpin, verdict) in [
            (Here, PRIVATE, true, Verdict::Right),
            (Silent, NEW, false, Verdict::Silent),
            (NoRoute, NEW, false, Verdict::Unverified),
            (Other, NEW, false, Verdict::Stranger),
            (Silent, PRIVATE, false, Verdict::Unverified),
            (Other, PRIVATE, false, Verdict::Unverified),
            (Silent, PRIVATE, true, Verdict::Silent),
            (ForeignNode, PRIVATE, false, Verdict::Stranger),
        ] {
            let survey = Survey { has_hairpin, ..single(place, source) };
            assert_eq!(survey.verdict(OLD), verdict, "{place:?} from {source}");
        }
        let without_any_route = Survey { sources: Vec::new(), ..single(NoRoute, NEW) };
        assert_eq!(without_any_route.verdict(OLD), Verdict::Silent);
        assert_eq!(single(Silent, NEW).present(), Some(NEW));
        assert_eq!(single(Silent, PRIVATE).present(), None);
    }

    #[test]
    fn a_configured_address_is_outdated_only_if_another_one_is_known() {
        let addresses = |survey: &Survey| (survey.present(), survey.outdated());
        assert_eq!(addresses(&member(Here, NEW)), (Some(OLD), None), "a floating address");
        assert_eq!(addresses(&member(Silent, NEW)), (Some(NEW), Some(OLD)));
        let mut behind_router = member(Silent, PRIVATE);
        for (seen, outdated, verdict) in
            [(OLD, None, Verdict::Right), (NEW, Some(OLD), Verdict::Silent)]
        {
            behind_router.seen = vec![seen];
            assert_eq!(addresses(&behind_router), (Some(seen), outdated));
            assert_eq!(behind_router.verdict(OLD), verdict);
        }
        let mut half_edited = Survey { configured: vec![NEW, OLD], ..member(Silent, PRIVATE) };
        half_edited.places.insert(NEW, Here);
        assert_eq!(addresses(&half_edited), (Some(NEW), Some(OLD)));
    }

    #[test]
    fn a_peer_is_no_stranger() {
        for (place, is_linked, verdict) in [
            (Other, true, Verdict::Right),
            (ForeignNode, false, Verdict::Right),
            (ForeignNode, true, Verdict::Stranger),
            (Silent, true, Verdict::Silent),
        ] {
            let peers = [(OLD, is_linked)].into();
            let survey = Survey { peers, is_single: false, ..single(place, NEW) };
            assert_eq!(survey.verdict(OLD), verdict, "{place:?}");
        }
        let upgrading = Survey { has_earlier_peer: true, is_single: false, ..single(Other, NEW) };
        assert_eq!(upgrading.verdict(OLD), Verdict::Right);
    }
}
