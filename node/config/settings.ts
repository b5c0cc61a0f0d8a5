/**
 * The tables of a node's TOML that tune its behavior. The data plane receives all of their keys, so a new key needs no code to get there.
 *
 * schema.ts explains the annotations and how the comments become the reference page.
 */
import { Type } from 'typebox';
import {
  CIDR_PATTERN,
  DEFAULT_BODY_TIMEOUT_MS,
  DEFAULT_DRAIN_DELAY_MS,
  DEFAULT_DRAIN_TIMEOUT_MS,
  DEFAULT_HEAD_TIMEOUT_MS,
  DEFAULT_IDLE_TIMEOUT_MS,
  DEFAULT_MAX_CONNECTIONS,
  DEFAULT_MEMORY_BYTES,
  DEFAULT_PEER_TIMEOUT_MS,
  LOG_BUCKET_PATTERN,
  MINIMUM_MEMORY_BYTES,
} from './defaults.ts';

export const closed = { additionalProperties: false } as const;
export const live = { ...closed, change: 'live' } as const;

export const Name = Type.String({ pattern: '^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$', expected: 'a lower-case DNS name' });
const TimeoutMs = (value: number, options = {}) =>
  Type.Integer({ minimum: 100, maximum: 3_600_000, default: value, unit: 'ms', ...options });

export const S3 = Type.Object(
  {
    /** Domains for virtual-hosted-style requests, as in `BUCKET.s3.example.com`. If absent, only path-style requests are served. */
    domains: Type.Optional(Type.Array(Name, { maxItems: 16 })),
    /** Domains of static website endpoints, as in `http://BUCKET.web.example.com:9000/`. */
    website_domains: Type.Optional(Type.Array(Name, { maxItems: 16 })),
    /** Whether `/metrics`, which needs no token, names the [busiest users](docs/operating/monitoring.md#load-by-user-and-bucket). */
    user_metrics: Type.Optional(Type.Boolean({ fallback: false })),
    /** Whether `/metrics` names buckets. Otherwise each has a [pseudonym](docs/operating/monitoring.md#bucket-names). */
    bucket_metrics: Type.Optional(Type.Boolean({ fallback: false })),
  },
  live,
);

export const Io = Type.Object(
  {
    /** `uring`, `poll` or `auto`: io_uring where the [kernel and the seccomp profile allow it](docs/operating/kernels.md). */
    engine: Type.Enum(['auto', 'uring', 'poll'], { default: 'auto' }),
    /** Number of data plane threads. `auto`: two per drive, from 4 to 32, limited by the [available CPUs](#available-cpus). */
    cores: Type.Union([Type.Literal('auto'), Type.Integer({ minimum: 1, maximum: 256 })], { default: 'auto' }),
    /** Pins each thread to a CPU. Use it only with exclusive CPUs: on shared ones it adds scheduling latency. */
    pin: Type.Boolean({ default: false }),
    /** Keeps each thread on the [NUMA node](docs/operating/sizing.md#numa) of its drives or of a NIC. */
    numa_affinity: Type.Optional(Type.Boolean({ fallback: true })),
    /** Memory budget of the data plane: buffers, indexes and caches. */
    memory_bytes: Type.Integer({ minimum: MINIMUM_MEMORY_BYTES, default: DEFAULT_MEMORY_BYTES, unit: 'bytes' }),
    /** How long a drive must be failed or missing before a [spare drive](docs/operating/drives.md#spare-drives) replaces it. */
    spare_delay_ms: Type.Optional(Type.Integer({ minimum: 0, maximum: 604_800_000, unit: 'ms', fallback: 600_000 })),
    /**
     * Bytes that [cache buckets](docs/operating/cache-sizing.md#drive-endurance) may write to each drive in a day. If absent, half of the
     * drive's capacity, and at least 500 GB. 0: no limit.
     */
    cache_bytes_per_day: Type.Optional(Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER, unit: 'bytes' })),
    /**
     * Which drives [discard their free space](docs/concepts/space.md#discards). `auto`: raw devices. `always`: also directories, whose
     * files then no longer reserve it. `never`: none.
     */
    discard: Type.Optional(Type.Enum(['auto', 'always', 'never'], { fallback: 'auto' })),
    /** Bytes that each drive may discard in a second. 0: no limit. */
    discard_bytes_per_second: Type.Optional(
      Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER, unit: 'bytes', fallback: 1024 ** 3 }),
    ),
  },
  closed,
);

export const Network = Type.Object(
  {
    /**
     * CIDR ranges of the [storage network](docs/operating/storage-network.md). The node also serves S3 and peers on its address in the first
     * range in which it has one, and peers and OpenLake's clients prefer that address.
     */
    storage_networks: Type.Optional(
      Type.Array(Type.String({ pattern: CIDR_PATTERN, expected: 'a CIDR range such as 10.2.0.0/16' }), {
        minItems: 1,
        maxItems: 64,
        change: 'live',
      }),
    ),
    /**
     * [S3 over RDMA](docs/operating/rdma.md). `auto`: enabled if libfabric is installed. `off`: disabled. `required`: the node does not
     * start without an RDMA NIC, and does not use TCP in its place.
     */
    rdma: Type.Optional(Type.Enum(['auto', 'off', 'required'], { fallback: 'auto' })),
    /** Devices or network interfaces that RDMA may use, whatever their speed. If absent, the fastest that reach the client or node. */
    rdma_devices: Type.Optional(Type.Array(Type.String({ minLength: 1, maxLength: 63 }), { minItems: 1, maxItems: 64 })),
    /**
     * CIDR ranges of the [RDMA clients](docs/operating/rdma.md#client-networks) that the node may connect to. If absent, only loopback
     * addresses in a new cluster, and otherwise any.
     */
    rdma_client_networks: Type.Optional(
      Type.Array(Type.String({ pattern: CIDR_PATTERN, expected: 'a CIDR range such as 10.2.0.0/16' }), { minItems: 1, maxItems: 64 }),
    ),
    /**
     * Whether `network.rdma_client_networks` are [trusted](docs/operating/rdma.md#jobs-under-tls): clients of an HTTPS endpoint then use
     * RDMA there by default, which is not encrypted.
     */
    rdma_client_networks_trusted: Type.Optional(Type.Boolean({ fallback: false })),
    /**
     * The [traffic class](docs/operating/rdma.md#traffic-class) that `openlake fabric check` expects as the host's default: four times the
     * DSCP, plus the ECN bits. It does not set the class.
     */
    rdma_traffic_class: Type.Optional(Type.Integer({ minimum: 0, maximum: 255 })),
    /** [Receive window](docs/internals/pacing.md): the bytes that peers may have in flight to this node. If absent, sized automatically. */
    receive_window_bytes: Type.Optional(Type.Integer({ minimum: 64 * 1024, maximum: 1024 ** 4, unit: 'bytes' })),
    /**
     * [RDMA between nodes](docs/operating/rdma.md#between-nodes), which `[peer_tls]` encrypts. `auto`: enabled if there is a device.
     * `always`: also without one. `off`: disabled.
     */
    rdma_links: Type.Optional(Type.Enum(['auto', 'off', 'always'], { fallback: 'auto' })),
  },
  closed,
);

export const Limits = Type.Object(
  {
    /**
     * Maximum number of open [client connections](#slow-and-idle-clients). Above 1 GiB of `io.memory_bytes`, the default is one for each
     * 256 KiB, up to 32,768. A value above 4,096 is capped at three quarters of the hard limit of open files.
     */
    max_connections: Type.Integer({ minimum: 16, maximum: 1_000_000, default: DEFAULT_MAX_CONNECTIONS }),
    /** Timeout for receiving the headers of a request. */
    head_timeout_ms: TimeoutMs(DEFAULT_HEAD_TIMEOUT_MS),
    /** Timeout for an idle keep-alive connection. */
    idle_timeout_ms: TimeoutMs(DEFAULT_IDLE_TIMEOUT_MS),
    /** Timeout for a body that makes no progress. [Transfers that were fast may pause longer](#slow-and-idle-clients). */
    body_timeout_ms: TimeoutMs(DEFAULT_BODY_TIMEOUT_MS),
    /** Timeout for a request to another node. */
    peer_timeout_ms: TimeoutMs(DEFAULT_PEER_TIMEOUT_MS, { change: 'restart' }),
    /**
     * How long the node still serves after SIGTERM, so that
     * [clients move to other nodes](docs/concepts/availability.md#graceful-shutdown). SIGINT skips it.
     */
    drain_delay_ms: Type.Integer({ minimum: 0, maximum: 60_000, default: DEFAULT_DRAIN_DELAY_MS, unit: 'ms' }),
    /** How long the node then waits for in-flight requests. */
    drain_timeout_ms: TimeoutMs(DEFAULT_DRAIN_TIMEOUT_MS),
  },
  live,
);

export const Log = Type.Object(
  {
    /** `error`, `warn`, `info`, `debug` or `trace`. */
    level: Type.Enum(['error', 'warn', 'info', 'debug', 'trace'], { default: 'info' }),
    /**
     * S3 requests that wait for the node longer than this are [logged](docs/operating/troubleshooting.md#requests-are-slow). Each MiB of
     * the body adds 10 ms. The default is a hundred times the latency of a busy drive; 0 disables the log.
     */
    slow_request_ms: Type.Optional(Type.Integer({ minimum: 0, maximum: 3_600_000, unit: 'ms', fallback: 1000 })),
    /** Which S3 requests are written to the [access log](docs/operating/access-log.md) on standard output: `off`, `changes` or `all`. */
    access_log: Type.Optional(Type.Enum(['off', 'changes', 'all'], { fallback: 'off' })),
    /** Also [delivers the access log](docs/operating/access-log.md#log-delivery) to `BUCKET` or `BUCKET/PREFIX`. */
    access_log_bucket: Type.Optional(Type.String({ pattern: LOG_BUCKET_PATTERN, expected: 'BUCKET or BUCKET/PREFIX' })),
    /** The Kubernetes namespace that this bucket may belong to. The operator sets the cluster's namespace. */
    access_log_namespace: Type.Optional(Type.String({ minLength: 1, maxLength: 63 })),
    /** How long a node batches log lines before it writes them to a bucket. */
    delivery_seconds: Type.Optional(Type.Integer({ minimum: 1, maximum: 86_400, unit: 'seconds', fallback: 60 })),
  },
  live,
);

const TABLES = { s3: S3, io: Io, network: Network, limits: Limits, log: Log };

type Defaults = object & { readonly default?: unknown; readonly fallback?: unknown };
type Table = Readonly<Record<string, unknown>>;

/** Every key of these tables as `table.key`, with its value in `config` or else its default. Keys with neither are `undefined`. */
export function settingsOf(config: { readonly [Name in keyof typeof TABLES]?: Table }): Table {
  const entries = Object.entries(TABLES).flatMap(([name, table]) =>
    Object.entries<Defaults>(table.properties).map(([key, schema]) => [
      `${name}.${key}`,
      config[name as keyof typeof TABLES]?.[key] ?? schema.default ?? schema.fallback,
    ]),
  );
  return Object.fromEntries(entries) as Table;
}
