/** Which RDMA clients a new cluster serves until its administrator declares their networks. */

/**
 * Only those on a node's own host. A request names the address that nodes connect to, and any user who has another client's token could
 * reach that client's memory.
 */
export const LOCAL_RDMA_CLIENTS: readonly string[] = ['127.0.0.0/8', '::1/128'];
