/** How long a client must leave a memory region unused if its RDMA request got no response. */

/** `RDMA_QUARANTINE` in native/peer/src/rdma/client_region.rs, which derives it. A test compares the two. */
export const RDMA_QUARANTINE_MS = 30_000;
