/** How long a client must leave a memory region unused if its RDMA request got no response. */

/** It must exceed the lease within which a node may still start a transfer, plus the time that a started one can take. */
export const RDMA_QUARANTINE_MS = 30_000;
