//! The network devices that libfabric finds, and which of them are in use.

use crate::address::Address;
use crate::wire::NICS;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};

/// A network device, as one provider sees it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Device {
    /// Such as `verbs;ofi_rxm`.
    pub provider: String,
    /// Such as `mlx5_0`; with TCP the name of an interface.
    pub name: String,
}

impl Device {
    /// Whether it performs RDMA in hardware. Other devices emulate it on the CPU.
    pub fn is_nic(&self) -> bool {
        self.provider == NICS
    }
}

/// An RDMA NIC with one of its addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Nic {
    pub device: Device,
    pub numa_node: Option<u32>,
    /// The line rate by which NICs are ranked: those of one speed are equal, and slower ones come last. It is 0 if it is unknown, and for
    /// NICs that the user has named, which all share the load.
    pub speed_gbps: u64,
    pub(crate) address: Address,
}

impl Nic {
    /// Its IP address, or on InfiniBand without IPoIB its GID.
    pub fn ip(&self) -> IpAddr {
        self.address.ip()
    }
}

/// Removes the NICs that libfabric lists with the address of another NIC. Its verbs provider matches the name of the resolved device as a
/// prefix, so it also lists `mlx5_10` for an address of `mlx5_1`.
pub(crate) fn without_prefix_matches<T>(found: Vec<T>, describe: impl Fn(&T) -> (Device, Option<IpAddr>)) -> Vec<T> {
    let described: Vec<_> = found.iter().map(describe).collect();
    let is_prefix_match = |(device, ip): &(Device, Option<IpAddr>)| {
        let mut same_address = described.iter().filter(|(other, its_ip)| other != device && its_ip == ip);
        device.is_nic() && ip.is_some() && same_address.any(|(other, _)| device.name.starts_with(&other.name))
    };
    let kept = found.into_iter().zip(&described).filter(|(_, entry)| !is_prefix_match(entry));
    kept.map(|(item, _)| item).collect()
}

/// What a core's choice among equivalent NICs depends on.
#[derive(Clone, Copy, Debug)]
pub struct Affinity {
    pub numa_node: Option<u32>,
    /// Differs between cores, which spreads them over the NICs.
    pub turn: usize,
}

impl Affinity {
    /// Orders `items` by the speed of their NICs, and those of one speed as [`Affinity::order`] does. Items without a NIC come last.
    pub fn rank<'a, T>(self, items: impl IntoIterator<Item = T>, nic: impl Fn(&T) -> Option<&'a Nic>) -> Vec<T> {
        let mut by_speed: BTreeMap<Option<u64>, Vec<T>> = BTreeMap::new();
        for item in items {
            by_speed.entry(nic(&item).map(|nic| nic.speed_gbps)).or_default().push(item);
        }
        let order = |equals| self.order(equals, |item| nic(item)?.numa_node);
        by_speed.into_values().rev().flat_map(order).collect()
    }

    /// Orders `items`: those on the core's NUMA node first, and each group rotated by the core's turn.
    pub fn order<T>(self, items: impl IntoIterator<Item = T>, numa_node: impl Fn(&T) -> Option<u32>) -> Vec<T> {
        let is_near = |item: &T| numa_node(item).zip(self.numa_node).is_none_or(|(its, own)| its == own);
        let (mut near, mut far): (Vec<T>, Vec<T>) = items.into_iter().partition(is_near);
        for group in [&mut near, &mut far] {
            let steps = self.turn % group.len().max(1);
            group.rotate_left(steps);
        }
        near.append(&mut far);
        near
    }
}

/// Open endpoints by their device.
#[derive(Clone, Default)]
pub(crate) struct Uses(Arc<Mutex<BTreeMap<Device, usize>>>);

impl Uses {
    /// Counts an endpoint as long as the result lives.
    pub(crate) fn begin(&self, device: Device) -> Use {
        *self
            .0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .entry(device.clone())
            .or_default() += 1;
        Use {
            uses: self.clone(),
            device,
        }
    }

    /// Devices that were used since the start, with the endpoints that are open.
    pub(crate) fn counts(&self) -> BTreeMap<Device, usize> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

/// One endpoint's use of a device.
pub(crate) struct Use {
    uses: Uses,
    pub(crate) device: Device,
}

impl Drop for Use {
    fn drop(&mut self) {
        if let Some(count) = self.uses.0.lock().unwrap_or_else(PoisonError::into_inner).get_mut(&self.device) {
            *count -= 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_belongs_to_the_nic_with_the_shortest_name() {
        let kept = |provider: &str, found: &[(&'static str, Option<u8>)]| -> Vec<&str> {
            let kept = without_prefix_matches(found.to_vec(), |(name, rail)| {
                let (provider, name) = (provider.to_owned(), (*name).to_owned());
                (Device { provider, name }, rail.map(|rail| IpAddr::from([10, rail, 0, 1])))
            });
            kept.into_iter().map(|(name, _)| name).collect()
        };
        let resolved = ["mlx5_10", "mlx5_1", "mlx5_11", "mlx5_1"].map(|name| (name, Some(1)));
        assert_eq!(kept(NICS, &resolved), ["mlx5_1", "mlx5_1"]);
        assert_eq!(kept(NICS, &[("mlx5_1", Some(1)), ("mlx5_10", Some(10))]), ["mlx5_1", "mlx5_10"]);
        assert_eq!(kept(NICS, &[("mlx5_1", None), ("mlx5_10", None)]), ["mlx5_1", "mlx5_10"]);
        assert_eq!(kept("tcp;ofi_rxm", &[("eth1", Some(1)), ("eth1.5", Some(1))]), ["eth1", "eth1.5"]);
    }

    #[test]
    fn cores_take_turns_at_the_fastest_nics_even_if_a_slower_one_is_nearer() {
        let nics = [("m", 25, 0), ("a", 400, 1), ("b", 400, 1), ("s", 200, 0)].map(|(name, speed_gbps, numa_node)| Nic {
            device: Device {
                provider: NICS.to_owned(),
                name: name.to_owned(),
            },
            numa_node: Some(numa_node),
            speed_gbps,
            address: Address::of(IpAddr::from([10, 0, 0, 1])),
        });
        let rank = |turn| {
            let (numa_node, nic) = (Some(0), |name: &&str| nics.iter().find(|nic| nic.device.name == *name));
            Affinity { numa_node, turn }.rank(["?", "m", "a", "b", "s"], nic).concat()
        };
        assert_eq!([0, 1, 2].map(rank), ["absm?", "basm?", "absm?"]);
    }

    #[test]
    fn cores_take_turns_at_the_nics_of_their_numa_node() {
        let nics = [("a", Some(0)), ("b", Some(1)), ("c", Some(0)), ("d", Some(1))];
        let order = |numa_node, turn| {
            let ordered = Affinity { numa_node, turn }.order(nics, |nic| nic.1);
            ordered.iter().map(|nic| nic.0).collect::<String>()
        };
        assert_eq!([order(Some(1), 0), order(Some(1), 1), order(Some(0), 2)], ["bdac", "dbca", "acbd"]);
        assert_eq!([order(None, 1), order(Some(2), 3)], ["bcda", "dabc"]);
    }
}
