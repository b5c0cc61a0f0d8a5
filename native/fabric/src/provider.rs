//! Orders the providers and local addresses from which a remote endpoint may be reached.
//!
//! NICs come before TCP. Those in the peer's subnet are equivalent, so the one that the core owns comes first. Then follows the device on the
//! kernel's route, and then all others, which work where each has a route to the peer.

use crate::address::Address;
use crate::devices::Nic;
use crate::owners::Routes;
use crate::wire::NICS;
use openlake_io::topology::OwnAddress;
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

/// The candidates for `target`, which is `None` for shared memory.
pub(crate) fn candidates(
    providers: impl Iterator<Item = &'static str>,
    (nics, addresses): (&[Nic], &[OwnAddress]),
    target: Option<Address>,
    preferred: Option<IpAddr>,
) -> VecDeque<Candidate> {
    let mut all = VecDeque::new();
    for provider in providers {
        let sources = match target {
            None => vec![None],
            Some(target) if provider == NICS => nic_sources(nics, addresses, target, preferred),
            Some(target) => tcp_sources(addresses, target),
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

/// The NICs in the subnet of a remote host, or else the one with the source address that `route` gets from the kernel.
pub(crate) fn routes(nics: &[Nic], addresses: &[OwnAddress], host: IpAddr, route: impl FnOnce() -> Option<IpAddr>) -> Routes {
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
    let mut reaching = with(&|nic| is_on_link(nic, addresses, host));
    if reaching.is_empty() && !nics.is_empty() {
        let source = route();
        reaching = with(&|nic| Some(nic.ip()) == source);
    }
    let nics = devices.len();
    Routes { nics, reaching }
}

/// A peer on this host is not on link: it is best reached through its own NIC, which the kernel chooses.
fn is_on_link(nic: &Nic, addresses: &[OwnAddress], host: IpAddr) -> bool {
    addresses.iter().all(|own| own.ip != host) && addresses.iter().any(|own| own.ip == nic.ip() && own.is_in_subnet(host))
}

fn nic_sources(nics: &[Nic], addresses: &[OwnAddress], target: Address, preferred: Option<IpAddr>) -> Vec<Option<Address>> {
    let (ip, has_ip) = (target.ip(), target.socket().is_some());
    let mut fitting: Vec<&Nic> = nics.iter().filter(|nic| nic.address.has_family_of(&target)).collect();
    if fitting.is_empty() || ip.is_loopback() {
        return if fitting.is_empty() { Vec::new() } else { vec![None] };
    }
    fitting.sort_by_key(|nic| Some(nic.ip()) != preferred);
    let (on_link, others): (Vec<&Nic>, Vec<&Nic>) = fitting.into_iter().partition(|nic| is_on_link(nic, addresses, ip));
    let sources = |nics: Vec<&Nic>| nics.into_iter().map(|nic| Some(nic.address)).collect::<Vec<_>>();
    [sources(on_link), if has_ip { vec![None] } else { Vec::new() }, sources(others)].concat()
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
    use crate::devices::Device;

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

    fn sources(provider: &'static str, target: &str, preferred: &str) -> Vec<String> {
        let ((nics, addresses), target) = (host(), Some(Address::of(ip(target))));
        let all = candidates([provider].into_iter(), (&nics[..], &addresses[..]), target, Some(ip(preferred)));
        let name = |candidate: Candidate| candidate.own.map_or("route".to_owned(), |own| own.ip().to_string());
        all.into_iter().map(name).collect()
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
        let reaching = |target: &str, source: &str| -> Vec<usize> {
            let routes = routes(&nics, &addresses, ip(target), || Some(ip(source)));
            routes.reaching.into_iter().map(|(number, _)| number).collect()
        };
        assert_eq!(reaching("10.0.0.9", "10.0.0.1"), [0, 1, 2]);
        assert_eq!(reaching("10.1.0.9", "10.0.0.1"), [3]);
        assert_eq!(reaching("10.9.0.9", "10.0.0.2"), [1]);
        assert_eq!(reaching("10.0.0.3", "10.0.0.3"), [2]);
        assert!(reaching("192.168.0.9", "192.168.0.1").is_empty());
    }
}
