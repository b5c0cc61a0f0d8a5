/**
 * Defaults of the node's TOML, each with its reason.
 *
 * The schema refers to them and the loader fills them in, so the rest of the node sees a complete configuration.
 */

/** The same on every node, so that an address is enough to reach one. */
export const DEFAULT_S3_PORT = 9000;
export const DEFAULT_PEER_PORT = 9001;
export const DEFAULT_ADMIN_PORT = 9002;

/** The console's port follows the S3 port, so that nodes that share an address do not compete for it: 9080 by default. */
export const CONSOLE_PORT_OFFSET = 80;

/** The region that S3 clients assume when none is configured. */
export const DEFAULT_REGION = 'us-east-1';

/** Share of a set in placement. 100 leaves room to go down in percent and up by factors without fractions. */
export const DEFAULT_WEIGHT = 100;

/** Memory of the data plane (buffers, index, record cache, tables). Enough for a full set of in-flight stripes on two
 * cores, and small enough that a trial cluster of four nodes fits on a laptop. */
export const DEFAULT_MEMORY_BYTES = 256 * 1024 * 1024;

/** Below this the buffer pool (half of it) holds fewer than 16 stripes of 16 shards, and uploads would starve. */
export const MINIMUM_MEMORY_BYTES = 64 * 1024 * 1024;

/** Half of the 8192 descriptors that common runtimes allow. A large memory budget raises it (connections.ts). */
export const DEFAULT_MAX_CONNECTIONS = 4096;

/** Longer than any healthy client needs for its headers, and short enough to shed Slowloris attacks. */
export const DEFAULT_HEAD_TIMEOUT_MS = 10_000;

/** SDKs close idle connections after about a minute, and the server must not close them first. */
export const DEFAULT_IDLE_TIMEOUT_MS = 75_000;

/** A body that makes no progress for this long releases its buffers. */
export const DEFAULT_BODY_TIMEOUT_MS = 60_000;

/** One request to a peer. Above the slowest flush of a healthy drive, below the timeout of an S3 client. */
export const DEFAULT_PEER_TIMEOUT_MS = 5_000;

/**
 * After SIGTERM a node reports not ready and continues to serve for this long, so that load balancers route new connections
 * elsewhere before it closes its port. Endpoints of a Kubernetes Service change within a second or two.
 */
export const DEFAULT_DRAIN_DELAY_MS = 3_000;

/** Time to finish running requests after that: within Kubernetes' default grace of 30 s, with time left to close. */
export const DEFAULT_DRAIN_TIMEOUT_MS = 20_000;

/** A bucket name with an optional key prefix. */
export const LOG_BUCKET_PATTERN = '^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9](/[!-~]{0,512})?$';

/** The smallest drive that holds both superblocks, a log and some bulk. */
export const MINIMUM_CAPACITY_BYTES = 64 * 1024 * 1024;

/** Quorum size and repair cost grow with the set, and storage efficiency improves little beyond 16 drives. */
export const MAX_SET_SIZE = 16;

const OCTET = '(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])';
/** A range of IPv4 or IPv6 addresses in CIDR notation, or one address. */
export const CIDR_PATTERN = `^((${OCTET}\\.){3}${OCTET}(/(3[0-2]|[12]?[0-9]))?|([0-9a-fA-F]{0,4}:){2,7}[0-9a-fA-F]{0,4}(/(12[0-8]|1[01][0-9]|[1-9]?[0-9]))?)$`;
