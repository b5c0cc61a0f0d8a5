//! Orders the providers and local addresses from which a remote endpoint may be reached.
//!
//! NICs come before TCP. Those in the peer's subnet come first, then those that have a route to it, and then all others. Within each group the
//! fastest come first. Those of one speed are equivalent, so the one that the core owns leads.

use crate::address::Address;
use crate::devices::{Device, Nic};
use crate::owners::Routes;
use crate::wire::NICS;
use openlake_io::topology::OwnAddress;
use std::cmp::Reverse;
use std::collections::VecDeque;
use std::net::IpAddr;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Candidate {
    pub(crate) provider: &'static str,
    /// `None`: the kernel chooses.
    pub(crate) own: Option<Address>,
    /// Whether it was already moved back because its device failed for this host.
    pub(crate) is_deferred: bool,
}

/// The NICs and addresses of this host.
#[derive(Clone, Copy)]
pub(crate) struct OwnHost<'a> {
    nics: &'a [Nic],
    addresses: &'a [OwnAddress],
    has_own_route: fn(&OwnAddress, IpAddr) -> bool,
}

/// Why a NIC is expected to reach a host, the strongest evidence first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reach {
    OnLink,
    Routed,
    Unknown,
}

impl<'a> OwnHost<'a> {
    pub(crate) fn new(nics: &'a [Nic], addresses: &'a [OwnAddress]) -> OwnHost<'a> {
        let has_own_route = openlake_io::has_own_route;
        OwnHost {
            nics,
            addresses,
            has_own_route,
        }
    }

    fn reach(&self, nic: &Nic, host: IpAddr) -> Reach {
        // A peer on this host is best reached through its own NIC, which the kernel chooses.
        let is_local = self.addresses.iter().any(|own| own.ip == host);
        match self.addresses.iter().find(|own| own.ip == nic.ip() && !is_local) {
            Some(own) if own.is_in_subnet(host) => Reach::OnLink,
            Some(own) if (self.has_own_route)(own, host) => Reach::Routed,
            _ => Reach::Unknown,
        }
    }

    /// The fastest of the NICs that are most likely to reach a host.
    fn best_for(&self, host: IpAddr) -> Vec<&Nic> {
        let ranked: Vec<_> = self
            .nics
            .iter()
            .map(|nic| ((self.reach(nic, host), Reverse(nic.speed_gbps)), nic))
            .collect();
        let best = ranked
            .iter()
            .map(|(rank, _)| *rank)
            .min()
            .filter(|(reach, _)| *reach != Reach::Unknown);
        ranked
            .into_iter()
            .filter(|(rank, _)| Some(*rank) == best)
            .map(|(_, nic)| nic)
            .collect()
    }
}

/// The candidates for `target`, which is `None` for shared memory.
pub(crate) fn candidates(
    providers: impl Iterator<Item = &'static str>,
    own_host: OwnHost<'_>,
    target: Option<Address>,
    preferred: Option<IpAddr>,
) -> VecDeque<Candidate> {
    let mut all = VecDeque::new();
    for provider in providers {
        let sources = match target {
            None => vec![None],
            Some(target) if provider == NICS => nic_sources(own_host, target, preferred),
            Some(target) => tcp_sources(own_host.addresses, target),
        };
        let is_deferred = false;
        all.extend(sources.into_iter().map(|own| Candidate {
            provider,
            own,
            is_deferred,
        }));
    }
    all
}

/// The best NICs for a remote host, or else the one with the source address that `route` gets from the kernel, or else the fastest.
pub(crate) fn routes(own_host: OwnHost<'_>, target: Address, route: impl FnOnce(IpAddr) -> Option<IpAddr>) -> Routes {
    let (nics, host) = (own_host.nics, target.ip().to_canonical());
    let mut devices: Vec<_> = nics.iter().map(|nic| &nic.device).collect();
    devices.sort_unstable();
    devices.dedup();
    let with = |is_wanted: &dyn Fn(&Nic) -> bool| -> Vec<(usize, IpAddr)> {
        let address = |device| nics.iter().find(|nic| nic.device == device && is_wanted(nic)).map(Nic::ip);
        let numbered = devices.iter().enumerate();
        numbered
            .filter_map(|(number, device)| Some((number, address((*device).clone())?)))
            .collect()
    };
    let best = own_host.best_for(host);
    let mut reaching = with(&|nic| best.contains(&nic));
    if reaching.is_empty() && !nics.is_empty() {
        let source = route(host);
        reaching = with(&|nic| Some(nic.ip()) == source);
    }
    if reaching.is_empty() {
        let fits = |nic: &Nic| nic.address.has_family_of(&target);
        let fastest = nics.iter().filter(|nic| fits(nic)).map(|nic| nic.speed_gbps).max();
        reaching = with(&|nic| fits(nic) && Some(nic.speed_gbps) == fastest);
    }
    let numa_node = |device: &&Device| nics.iter().find(|nic| nic.device == **device)?.numa_node;
    let numa_nodes = devices.iter().map(numa_node).collect();
    Routes { numa_nodes, reaching }
}

fn nic_sources(own_host: OwnHost<'_>, target: Address, preferred: Option<IpAddr>) -> Vec<Option<Address>> {
    let (ip, has_ip) = (target.ip(), target.socket().is_some());
    let fitting = own_host.nics.iter().filter(|nic| nic.address.has_family_of(&target));
    let mut fitting: Vec<(Reach, &Nic)> = fitting.map(|nic| (own_host.reach(nic, ip), nic)).collect();
    if fitting.is_empty() || ip.is_loopback() {
        return if fitting.is_empty() { Vec::new() } else { vec![None] };
    }
    fitting.sort_by_key(|(reach, nic)| (*reach, Reverse(nic.speed_gbps), Some(nic.ip()) != preferred));
    let mut sources: Vec<_> = fitting.iter().map(|(_, nic)| Some(nic.address)).collect();
    if has_ip {
        // A rail's default route may lead nowhere, and a transfer has time for only one such attempt before the kernel's own choice.
        let on_link = fitting.iter().filter(|(reach, _)| *reach == Reach::OnLink).count();
        sources.insert(on_link.max(usize::from(fitting[0].0 == Reach::Routed)), None);
    }
    sources
}

fn tcp_sources(addresses: &[OwnAddress], target: Address) -> Vec<Option<Address>> {
    if target.socket().is_none() {
        return Vec::new();
    }
    let fits = |own: &Address| own.has_family_of(&target) && !own.ip().is_loopback() && !target.ip().is_loopback();
    let others = addresses.iter().map(|own| Address::of(own.ip)).filter(fits);
    std::iter::once(None).chain(others.map(Some)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(text: &str) -> IpAddr {
        text.parse().expect("an address")
    }

    /// A host with three NICs in one subnet and one in another.
    fn host() -> ([Nic; 4], [OwnAddress; 4]) {
        let own = ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.1.0.1"];
        let nics = own.map(|text| Nic {
            device: Device {
                provider: NICS.to_owned(),
                name: text.to_owned(),
            },
            numa_node: None,
            speed_gbps: 400,
            address: Address::of(ip(text)),
        });
        let addresses = own.map(|text| OwnAddress {
            interface: String::new(),
            ip: ip(text),
            netmask: ip("255.255.255.0"),
        });
        (nics, addresses)
    }

    fn without_routes<'a>(nics: &'a [Nic], addresses: &'a [OwnAddress]) -> OwnHost<'a> {
        OwnHost {
            nics,
            addresses,
            has_own_route: |_, _| false,
        }
    }

    fn sources(provider: &'static str, target: &str, preferred: &str) -> Vec<String> {
        let (nics, addresses) = host();
        sources_of(without_routes(&nics, &addresses), provider, target, preferred)
    }

    fn sources_of(own_host: OwnHost<'_>, provider: &'static str, target: &str, preferred: &str) -> Vec<String> {
        let all = candidates([provider].into_iter(), own_host, Some(Address::of(ip(target))), Some(ip(preferred)));
        let name = |candidate: Candidate| candidate.own.map_or("route".to_owned(), |own| own.ip().to_string());
        all.into_iter().map(name).collect()
    }

    fn numbers_reaching(own_host: OwnHost<'_>, target: &str, source: &str) -> Vec<usize> {
        let routes = routes(own_host, Address::of(ip(target)), |_| Some(ip(source)));
        routes.reaching.into_iter().map(|(number, _)| number).collect()
    }

    #[test]
    fn a_slower_nic_in_the_subnet_of_the_peer_comes_first_only_if_it_is_alone_there() {
        let (mut nics, addresses) = host();
        (nics[0].speed_gbps, nics[3].speed_gbps) = (25, 25);
        let own_host = without_routes(&nics, &addresses);
        assert_eq!(numbers_reaching(own_host, "10.0.0.9", "10.0.0.1"), [1, 2]);
        assert_eq!(
            sources_of(own_host, NICS, "10.0.0.9", "10.0.0.3")[..3],
            ["10.0.0.3", "10.0.0.2", "10.0.0.1"]
        );
        assert_eq!(numbers_reaching(own_host, "10.1.0.9", "10.1.0.1"), [3]);
        assert_eq!(sources_of(own_host, NICS, "10.1.0.9", "10.1.0.1")[0], "10.1.0.1");
    }

    #[test]
    fn a_slower_nic_on_the_main_route_comes_first_only_if_no_faster_one_has_a_route() {
        let (mut nics, addresses) = host();
        nics[3].speed_gbps = 25;
        let mut own_host = without_routes(&nics, &addresses);
        own_host.has_own_route = |own, _| own.ip != ip("10.0.0.1");
        assert_eq!(numbers_reaching(own_host, "10.9.0.9", "10.1.0.1"), [1, 2]);
        assert_eq!(
            sources_of(own_host, NICS, "10.9.0.9", "10.0.0.3")[..3],
            ["10.0.0.3", "route", "10.0.0.2"]
        );
        assert_eq!(
            numbers_reaching(own_host, "10.1.0.9", "10.1.0.1"),
            [3],
            "a subnet is better evidence than a route"
        );
        own_host.has_own_route = |own, _| own.ip == ip("10.1.0.1");
        assert_eq!(numbers_reaching(own_host, "10.9.0.9", "10.1.0.1"), [3]);
        assert_eq!(sources_of(own_host, NICS, "10.9.0.9", "10.1.0.1")[0], "10.1.0.1");
    }

    #[test]
    fn the_preferred_nic_comes_first_among_those_in_the_subnet_of_the_peer() {
        assert_eq!(
            sources(NICS, "10.0.0.9", "10.0.0.2"),
            ["10.0.0.2", "10.0.0.1", "10.0.0.3", "route", "10.1.0.1"]
        );
        assert_eq!(sources(NICS, "10.1.0.9", "10.0.0.2")[..2], ["10.1.0.1", "route"]);
    }

    #[test]
    fn the_kernel_chooses_for_routed_and_local_peers() {
        for target in ["10.9.0.9", "10.0.0.1"] {
            assert_eq!(sources(NICS, target, "10.0.0.1")[0], "route");
        }
        assert_eq!(sources("tcp", "127.0.0.1", "10.0.0.1"), ["route"]);
        assert!(sources(NICS, "fd00::1", "10.0.0.1").is_empty());
    }

    #[test]
    fn a_host_is_reached_by_the_nics_in_its_subnet_or_else_by_the_one_on_its_route() {
        let (nics, addresses) = host();
        let reaching = |target: &str, source: &str| numbers_reaching(without_routes(&nics, &addresses), target, source);
        assert_eq!(reaching("10.0.0.9", "10.0.0.1"), [0, 1, 2]);
        assert_eq!(reaching("10.1.0.9", "10.0.0.1"), [3]);
        assert_eq!(reaching("10.9.0.9", "10.0.0.2"), [1]);
        assert_eq!(reaching("10.0.0.3", "10.0.0.3"), [2]);
        assert!(reaching("fd00::1", "fd00::2").is_empty());
    }

    #[test]
    fn the_fastest_nics_share_the_clients_to_which_no_nic_has_the_route() {
        let (mut nics, addresses) = host();
        nics[0].speed_gbps = 25;
        let (own_host, target) = (without_routes(&nics, &addresses), Address::of(ip("192.168.0.9")));
        for source in [Some(ip("192.168.0.1")), None] {
            let owners = routes(own_host, target, |_| source).owners(&[None; 8]);
            let first_nic = |client: u32| {
                let sources = nic_sources(own_host, target, owners.of(&client.to_be_bytes()).nic);
                sources.into_iter().flatten().next().map(|own| own.ip())
            };
            let firsts: Vec<_> = (0..600).filter_map(first_nic).collect();
            let counts = nics.each_ref().map(|nic| firsts.iter().filter(|first| **first == nic.ip()).count());
            assert!(counts[0] == 0 && counts[1..].iter().all(|count| *count > 150), "{counts:?}");
        }
    }
}
