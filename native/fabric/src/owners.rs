//! Chooses the NIC and the core from which a node reaches a remote endpoint.
//!
//! If every core reached every remote endpoint itself, a node would need an endpoint for each core and NIC, and each client a queue pair
//! for each core of the cluster. Instead, a node has as many sending endpoints as it has NICs or cores, whichever is more.

use crate::pinned::{ENDPOINT_BYTES, peers_within};
use std::net::IpAddr;

/// The NICs of a node from which a host can be reached equally well.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Routes {
    /// The NUMA node of each NIC of the node.
    pub numa_nodes: Vec<Option<u32>>,
    /// The number of each such NIC, and its address. Empty for a software provider.
    pub reaching: Vec<(usize, IpAddr)>,
}

/// Where all transfers to one remote endpoint start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Owner {
    pub core: usize,
    /// The address of the NIC to try first.
    pub nic: Option<IpAddr>,
}

/// The cores and NICs that share the remote endpoints of a host.
pub struct Owners {
    cores: usize,
    /// The address of each NIC that reaches the host, and the cores that send through it.
    nics: Vec<(IpAddr, Vec<usize>)>,
}

impl Routes {
    /// `cores` has the NUMA node of each core. Every core of a node computes the same.
    pub fn owners(&self, cores: &[Option<u32>]) -> Owners {
        let endpoints = sending_endpoints(&self.numa_nodes, cores);
        let cores_of = |nic: usize| endpoints.iter().filter(|(its, _)| *its == nic).map(|(_, core)| *core).collect();
        Owners {
            cores: cores.len(),
            nics: self.reaching.iter().map(|&(nic, address)| (address, cores_of(nic))).collect(),
        }
    }
}

impl Owners {
    /// The owner of the remote endpoint with this name.
    pub fn of(&self, endpoint: &[u8]) -> Owner {
        let hash = hash(endpoint);
        let (first, second) = (hash as u32 as usize, (hash >> 32) as usize);
        let Some((address, cores)) = self.nics.get(first % self.nics.len().max(1)) else {
            let core = second % self.cores;
            return Owner { core, nic: None };
        };
        Owner {
            core: cores[second % cores.len()],
            nic: Some(*address),
        }
    }
}

/// The NIC and the core of each sending endpoint, given their NUMA nodes.
fn sending_endpoints(nics: &[Option<u32>], cores: &[Option<u32>]) -> Vec<(usize, usize)> {
    if nics.len() >= cores.len() {
        partners(nics, cores).into_iter().enumerate().collect()
    } else {
        partners(cores, nics).into_iter().zip(0..).collect()
    }
}

/// Gives each of `many` one of `few`, on its own NUMA node as far as that leaves none of `few` out.
fn partners(many: &[Option<u32>], few: &[Option<u32>]) -> Vec<usize> {
    let is_far = |one: usize, other: usize| many[one].zip(few[other]).is_some_and(|(own, its)| own != its);
    let (mut partners, mut counts) = (vec![None; many.len()], vec![0; few.len()]);
    for allows_far in [false, true] {
        for (other, count) in counts.iter_mut().enumerate().filter(|(_, count)| **count == 0) {
            if let Some(one) = (0..many.len()).find(|one| partners[*one].is_none() && (allows_far || !is_far(*one, other))) {
                (partners[one], *count) = (Some(other), 1);
            }
        }
    }
    for (one, partner) in partners.iter_mut().enumerate().filter(|(_, partner)| partner.is_none()) {
        *partner = (0..few.len()).min_by_key(|other| (is_far(one, *other), counts[*other]));
        if let Some(other) = *partner {
            counts[other] += 1;
        }
    }
    partners.into_iter().flatten().collect()
}

/// FNV-1a with the finalizer of SplitMix64, because names differ only in a few bits of their addresses and ports.
fn hash(name: &[u8]) -> u64 {
    let mix = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3);
    let hash = name.iter().fold(0xcbf2_9ce4_8422_2325, mix);
    let hash = (hash ^ (hash >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let hash = (hash ^ (hash >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    hash ^ (hash >> 31)
}

/// The number of remote endpoints to which a core stays connected however long they are idle, if all endpoints may pin `limit_bytes`. Each
/// core also has an endpoint that receives. A quarter of the room is left for new connections, because libfabric does not report the ones
/// whose process has exited.
pub fn kept_peers(limit_bytes: u64, nics: usize, cores: usize) -> usize {
    let sending = nics.max(cores);
    let each_bytes = limit_bytes.saturating_sub(cores as u64 * ENDPOINT_BYTES) / sending as u64;
    peers_within(each_bytes) * (sending / cores) * 3 / 4
}

/// The number of NICs on which a core may receive at a time: two, if that leaves every sending endpoint its memory.
pub fn receiving_endpoints(limit_bytes: u64, nics: usize, cores: usize) -> usize {
    let with_two_bytes = (nics.max(cores) + 2 * cores) as u64 * ENDPOINT_BYTES;
    if limit_bytes >= with_two_bytes { 2 } else { 1 }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::{BTreeMap, BTreeSet};

    fn address(nic: usize) -> IpAddr {
        IpAddr::from([10, nic as u8, 0, 1])
    }

    /// The remote endpoints of each sending endpoint, of 4,000 that are spread over the rails, or all in one subnet.
    fn load(nics: &[Option<u32>], cores: &[Option<u32>], is_flat: bool) -> BTreeMap<(usize, Option<IpAddr>), usize> {
        let mut load = BTreeMap::new();
        let rails = nics.len().max(1);
        for rail in 0..rails {
            let reaching = (0..nics.len()).filter(|nic| is_flat || *nic == rail);
            let reaching = reaching.map(|nic| (nic, address(nic))).collect();
            let numa_nodes = nics.to_vec();
            let owners = Routes { numa_nodes, reaching }.owners(cores);
            for client in (rail..4000).step_by(rails) {
                let owner = owners.of(&client.to_be_bytes());
                assert!(owner.core < cores.len() && (is_flat || nics.is_empty() || owner.nic == Some(address(rail))));
                *load.entry((owner.core, owner.nic)).or_default() += 1;
            }
        }
        load
    }

    fn numa_nodes(count: std::ops::Range<usize>) -> impl Strategy<Value = Vec<Option<u32>>> {
        proptest::collection::vec(proptest::option::of(0..3_u32), count)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(40))]
        #[test]
        fn a_node_has_an_endpoint_for_each_nic_or_core_and_uses_them_all(nics in 0..17_usize, cores in 1..33_usize, is_flat: bool) {
            let load = load(&vec![None; nics], &vec![None; cores], is_flat);
            prop_assert_eq!(load.len(), nics.max(cores));
            prop_assert!(load.values().all(|peers| peers * load.len() < 3 * 4000), "{:?}", load);
        }

        #[test]
        fn numa_nodes_add_no_endpoint_and_leave_no_nic_or_core_out(nics in numa_nodes(1..17), cores in numa_nodes(1..33)) {
            let endpoints = sending_endpoints(&nics, &cores);
            prop_assert_eq!(endpoints.len(), nics.len().max(cores.len()));
            let (used_nics, used_cores): (BTreeSet<usize>, BTreeSet<usize>) = endpoints.into_iter().unzip();
            prop_assert_eq!((used_nics.len(), used_cores.len()), (nics.len(), cores.len()));
        }
    }

    #[test]
    fn cores_send_through_the_nics_of_their_numa_node() {
        let on = |first: usize, second: usize| [vec![Some(0); first], vec![Some(1); second]].concat();
        for (nics, cores) in [
            (on(4, 4), on(8, 8)),
            (on(4, 4), on(2, 2)),
            (on(2, 2), on(12, 4)),
            (on(1, 5), on(3, 1)),
        ] {
            let load = load(&nics, &cores, true);
            let is_near = |(core, nic): &&(usize, Option<IpAddr>)| {
                (0..nics.len()).any(|near| nics[near] == cores[*core] && *nic == Some(address(near)))
            };
            // The only NIC of a NUMA node cannot have an endpoint for each of its cores if NICs outnumber cores.
            let far = if nics == on(1, 5) { 2 } else { 0 };
            assert_eq!(load.keys().filter(is_near).count(), nics.len().max(cores.len()) - far, "{load:?}");
        }
    }

    #[test]
    fn the_default_memory_keeps_the_connections_of_a_large_cluster() {
        let (nodes, clients, cores) = (64, 512, 16);
        assert!(kept_peers(2 << 30, 10, cores) * cores > 2 * (nodes * cores + clients));
        assert!(kept_peers(2 * cores as u64 * ENDPOINT_BYTES, 1, cores) * cores >= nodes * cores + clients);
    }

    #[test]
    fn a_second_receiving_endpoint_takes_only_spare_memory() {
        assert_eq!(
            [2 << 30, 32 * ENDPOINT_BYTES].map(|limit_bytes| receiving_endpoints(limit_bytes, 10, 16)),
            [2, 1]
        );
    }
}
