//! Finds the rails of a provider, sizes their credit, and orders them by their speed and their distance from the memory.

use crate::cuda::Gpu;
use crate::error::{Result, fail};
use crate::rail::{Rail, SOFTWARE_SLOTS};
use openlake_fabric::{Affinity, Binding, Device, Library};
use openlake_io::topology;
use std::cmp::Reverse;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

/// The concurrent requests that share the credit of a NIC.
const NIC_SLOTS: usize = 8;
const CREDIT_PER_100_GBPS_BYTES: u64 = 2 << 20;
/// One block.
const MIN_CREDIT_BYTES: u64 = 128 << 10;
/// Of each request. TCP and shared memory have their own flow control.
const SOFTWARE_CREDIT_BYTES: u64 = 4 << 20;

/// The process that loaded libfabric. librdmacm opens the devices only once, so a forked child would share them with its parent.
static LOADED_BY: AtomicU32 = AtomicU32::new(0);

pub enum Provider<'a> {
    /// With the names of the allowed devices; none: all. Of several addresses of a device, one that passes the test is taken.
    Verbs(&'a [String], &'a dyn Fn(IpAddr) -> bool),
    /// With the address at which nodes reach this host.
    Tcp(IpAddr),
    SharedMemory,
}

fn request_credit_bytes(rate_gbps: Option<u64>) -> u64 {
    MIN_CREDIT_BYTES.max(CREDIT_PER_100_GBPS_BYTES * rate_gbps.unwrap_or(100) / 100 / NIC_SLOTS as u64)
}

/// Loads libfabric, which takes up to a second. The result is not empty, and its rails have no endpoints yet.
pub fn open_rails(provider: Provider<'_>) -> Result<Vec<Rail>> {
    let process_id = std::process::id();
    let loaded_by = LOADED_BY.compare_exchange(0, process_id, Ordering::Relaxed, Ordering::Relaxed);
    if matches!(provider, Provider::Verbs(..)) && loaded_by.is_err_and(|other| other != process_id) {
        return fail("this process was forked after its parent had used RDMA; start it with the method 'spawn' or 'forkserver'");
    }
    let allowed = if let Provider::Verbs(allowed, _) = provider { allowed } else { &[] };
    let library = Arc::new(Library::load(allowed.to_vec())?);
    let rail = |device: String, binding: Binding, slots: usize, credit_bytes: u64| {
        Rail::new(device, Arc::clone(&library), binding, slots, credit_bytes)
    };
    let software = |device: String, binding: Binding| vec![rail(device, binding, SOFTWARE_SLOTS, SOFTWARE_CREDIT_BYTES)];
    let is_preferred = match provider {
        Provider::Tcp(address) => return Ok(software(address.to_string(), Binding::Tcp(address))),
        Provider::SharedMemory => return Ok(software("shm".to_owned(), Binding::SharedMemory)),
        Provider::Verbs(_, is_preferred) => is_preferred,
    };
    let mut nics = library.nics();
    // One rail for each device, because its credit is that of the port. Nodes most likely have an IPv4 route.
    nics.sort_by_key(|nic| (nic.device.name.clone(), !is_preferred(nic.ip()), !nic.ip().is_ipv4()));
    nics.dedup_by(|one, other| one.device == other.device);
    let found: Vec<String> = library
        .found()
        .into_iter()
        .filter(Device::is_nic)
        .map(|device| device.name)
        .collect();
    if found.is_empty() {
        let release = library.release();
        return fail(format!(
            "libfabric {release} finds no RDMA NIC with a userspace driver, an active port and an address"
        ));
    }
    if nics.is_empty() {
        return fail(format!("rdma_devices is {allowed:?}, expected one of {found:?}"));
    }
    let speeds_gbps = topology::rdma_speeds_gbps();
    let rails = nics.into_iter().map(|nic| {
        let credit_bytes = request_credit_bytes(speeds_gbps.get(&nic.device.name).copied());
        rail(nic.device.name.clone(), Binding::Nic(nic), NIC_SLOTS, credit_bytes)
    });
    Ok(rails.collect())
}

fn shared_bridges(one: &[String], other: &[String]) -> usize {
    one.iter().zip(other).take_while(|(one, other)| one == other).count()
}

/// The indices of `rails`, the fastest first. Among those of one speed, the ones behind the GPU's PCIe switch lead, and then the ones on its
/// NUMA node, or on this thread's without a GPU.
pub fn nearest_first(rails: &[Rail], gpu: Option<&Gpu>) -> Vec<usize> {
    let (gpu_path, numa_node) = match gpu {
        Some(gpu) => topology::pci_location(&gpu.pci_address),
        None => (Vec::new(), topology::current_numa_node()),
    };
    // Equally near rails take turns, which spreads the ranks of a job.
    let turn = gpu.map_or(std::process::id(), |gpu| gpu.ordinal) as usize;
    let nic = |index: &usize| match &rails[*index].binding {
        Binding::Nic(nic) => Some(nic),
        _ => None,
    };
    let mut order = Affinity { numa_node, turn }.rank(0..rails.len(), nic);
    order.sort_by_cached_key(|index| {
        let bridges = shared_bridges(&gpu_path, &topology::rdma_pci_path(&rails[*index].device));
        Reverse((nic(index).map(|nic| nic.speed_gbps), bridges))
    });
    order
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credit_scales_with_the_line_rate_down_to_one_block() {
        let credits_kib = [None, Some(100), Some(400), Some(25), Some(0)].map(|rate| request_credit_bytes(rate) >> 10);
        assert_eq!(credits_kib, [256, 256, 1024, 128, 128]);
    }

    #[test]
    fn a_nic_behind_the_same_switch_is_nearer_than_one_behind_the_same_root() {
        let path = |text: &str| text.split('/').map(str::to_owned).collect::<Vec<_>>();
        let nics = ["root0/port0/switch/down1/nic", "root0/port1/nic", "root1/port0/nic"];
        assert_eq!(
            nics.map(|nic| shared_bridges(&path("root0/port0/switch/down0/gpu"), &path(nic))),
            [3, 1, 0]
        );
    }
}
