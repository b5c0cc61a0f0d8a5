//! Sizes the number of data cores, and divides the node's memory budget.

use openlake_fabric::ENDPOINT_BYTES;

/// With this many CPUs or more, the control plane has one of its own.
const CORES_TO_SHARE: usize = 4;
/// A core sends 2 GB/s of large objects, and an NVMe drive reads several times as much. With small objects, two cores keep a drive busy.
const CORES_PER_DRIVE: usize = 2;
/// Requests that are served from memory need cores too.
const FEWEST_CORES: usize = 4;
/// With more than this the network is the limit.
const MAX_CORES: usize = 32;
/// More memory for a core's buffer pool, arena and zero-copy sends gains nothing.
const MAX_BUFFER_BYTES: u64 = 64 << 20;

/// The number of cores if none is configured. A node takes no more of a large machine than it can use: the other CPUs are for jobs, and
/// each core needs its own links to all nodes and its share of the memory.
pub fn choose_cores(available: usize, drives: usize) -> usize {
    let own = if available >= CORES_TO_SHARE { available - 1 } else { available };
    own.min((drives * CORES_PER_DRIVE).clamp(FEWEST_CORES, MAX_CORES))
}

/// The memory for a core's cache of manifests, which it has beside that for bodies: 1/80 of the budget.
pub(crate) fn manifest_cache_bytes(body_bytes: usize) -> usize {
    body_bytes / 18
}

/// The parts of a node's memory budget, in bytes.
pub struct MemoryShares {
    /// For small records in the cache of each drive.
    pub drive_cache: u64,
    /// For the index of each drive.
    pub drive_index: u64,
    /// For large messages from other nodes, per core.
    pub core_peers: u64,
    /// For the bodies of requests, per core.
    pub core_bodies: u64,
    /// For the buffer pool, the arena and zero-copy sends, per core.
    pub core_kept_buffers: u64,
    /// For the endpoints of libfabric on RDMA NICs. Each core can have at least one to send and one to receive.
    pub rdma_endpoints: u64,
}

impl MemoryShares {
    /// Divides `budget` bytes among drives and cores, on a node that may use `nics` RDMA NICs. `recommended`: the budget that
    /// the size of the drives calls for.
    pub fn of(budget: u64, recommended: u64, drives: usize, cores: usize, nics: u32) -> MemoryShares {
        let (drives, cores) = (drives.max(1) as u64, cores.max(1) as u64);
        let rdma_endpoints = (budget / if nics > 1 { 4 } else { 8 }).max(2 * cores * ENDPOINT_BYTES);
        // The cache and the transfers between nodes each give up half. The index does not, because it limits the number of keys.
        let ceded = if nics == 0 { 0 } else { rdma_endpoints.min(budget / 4) / 2 };
        // The index gets what the recommended budget would give it, from up to half of the cache.
        let cache = budget / 5 - ceded;
        let lent = (recommended.saturating_sub(budget) / 4).min(cache / 2);
        MemoryShares {
            drive_cache: (cache - lent) / drives,
            drive_index: (budget / 4 + lent) / drives,
            core_peers: (budget / 4 - ceded) / cores,
            core_bodies: budget / 40 * 9 / cores,
            core_kept_buffers: (budget / 16 / cores).min(MAX_BUFFER_BYTES),
            rdma_endpoints,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{MemoryShares, choose_cores, manifest_cache_bytes};

    #[test]
    fn rdma_endpoints_fit_in_the_budget_without_shrinking_the_index() {
        let (budget, drives, cores) = (8 << 30, 8, 16);
        let [none, one, rails] = [0, 1, 8].map(|nics| MemoryShares::of(budget, 0, drives, cores, nics));
        for shares in [&one, &rails] {
            let of_drives = (shares.drive_cache + shares.drive_index) * drives as u64;
            let manifests = manifest_cache_bytes(shares.core_bodies as usize) as u64;
            let of_cores = (shares.core_peers + shares.core_bodies + manifests + shares.core_kept_buffers) * cores as u64;
            assert!(of_drives + of_cores + shares.rdma_endpoints <= budget);
            assert_eq!(shares.drive_index, none.drive_index);
        }
        assert!(one.rdma_endpoints < rails.rdma_endpoints && one.drive_cache < none.drive_cache);
    }

    #[test]
    fn bodies_get_what_the_other_shares_leave() {
        let shares = MemoryShares::of(10 << 30, 0, 1, 16, 0);
        let manifests = manifest_cache_bytes(shares.core_bodies as usize) as u64;
        assert_eq!((shares.core_bodies >> 20, manifests >> 20), (144, 8));
        let of_cores = (shares.core_peers + shares.core_bodies + manifests + shares.core_kept_buffers) * 16;
        assert_eq!(shares.drive_cache + shares.drive_index + of_cores, 10 << 30);
    }

    #[test]
    fn large_drives_move_up_to_half_of_the_cache_to_the_index() {
        let mebibytes = |recommended_gibibytes: u64| {
            let shares = MemoryShares::of(10 << 30, recommended_gibibytes << 30, 8, 16, 0);
            (shares.drive_index >> 20, shares.drive_cache >> 20)
        };
        assert_eq!([0, 10, 12, 30].map(mebibytes), [(320, 256), (320, 256), (384, 192), (448, 128)]);
    }

    #[test]
    fn a_node_takes_what_its_drives_can_use_and_no_more_than_there_is() {
        let chosen = [(1, 1), (2, 8), (4, 8), (16, 1), (224, 8), (224, 64)].map(|(available, drives)| choose_cores(available, drives));
        assert_eq!(chosen, [1, 2, 3, 4, 16, 32]);
    }
}
