/**
 * The schema of a node's TOML, which the operator renders and the node loads. settings.ts has the tables for tuning.
 *
 * The type mirrors the file (snake_case), so a key has the same name in the file, the code and the manual. The doc comment of each key is
 * its description in docs/reference/configuration.md (`npm run generate`). Annotations besides JSON Schema and those of check.ts:
 *
 *     change     on a table or key: `live`, `restart` (the default) or `never`; see reload.ts
 *     fallback   the default of an optional key. Unlike `default` it is never rendered, because older nodes reject keys they do not know
 */
import { Type } from 'typebox';
import { MAX_MOVES } from '../layout/moves.ts';
import { Console } from './console.ts';
import {
  DEFAULT_ADMIN_PORT,
  DEFAULT_PEER_PORT,
  DEFAULT_REGION,
  DEFAULT_S3_PORT,
  DEFAULT_WEIGHT,
  MAX_SET_SIZE,
  MINIMUM_CAPACITY_BYTES,
} from './defaults.ts';
import { MAX_REMOTES, Remote } from './remotes.ts';
import { closed, Io, Limits, Log, live, Name, Network, S3 } from './settings.ts';

const Hex32 = Type.String({ pattern: '^[0-9a-f]{32}$', expected: '32 lower-case hex digits' });
const Hex64 = Type.String({ pattern: '^[0-9a-f]{64}$', expected: '64 lower-case hex digits' });
const Address = Type.String({ minLength: 2, maxLength: 253, format: 'ip', expected: 'an IPv4 or IPv6 address' });
export const Endpoint = Type.String({
  minLength: 4,
  maxLength: 260,
  format: 'ip-port',
  expected: 'an IP address and a port, as 10.0.0.1:9000 or [fd00::1]:9000; host names are not resolved',
});
export const Port = Type.Integer({ minimum: 1, maximum: 65535 });
/** u32; node 0 is valid. */
const NodeId = Type.Integer({ minimum: 0, maximum: 4294967295 });

export const Incarnation = Type.Integer({ minimum: 0, maximum: 4294967295, fallback: 0, change: 'live' });

export const Region = Type.String({
  pattern: '^[a-z0-9][-a-z0-9]{0,62}$',
  expected: 'a region name such as us-east-1',
  default: DEFAULT_REGION,
});

const Cluster = Type.Object(
  {
    /** 32 hex digits, assigned at creation. Drives and peers with another ID are rejected. */
    id: Type.String({ ...Hex32, change: 'never' }),
    /** The name of the resource. */
    name: Name,
    /** The region that GetBucketLocation returns. Requests may be signed for any region. */
    region: Type.String({ ...Region, change: 'never' }),
    /** Allows blank drives to form a new cluster. True until every erasure set has been healthy once. */
    bootstrap: Type.Boolean({ default: false, change: 'live' }),
  },
  closed,
);

const Epoch = Type.Integer({ minimum: 1, maximum: 4294967295 });
const SetId = Type.Integer({ minimum: 0, maximum: 65535 });
const WriteOff = Type.Object({ epoch: Epoch, sets: Type.Array(SetId) }, closed);

const Layout = Type.Object(
  {
    /** Increases with each change of `[[sets]]` or `[[moves]]`. Only sets of weight 0 can be added or removed. */
    epoch: Epoch,
    /** SHA-256 of the epoch, sets and moves, which ensures that an epoch identifies one layout. */
    hash: Hex64,
    /**
     * If `true`, the node opens no drive. It reports the layout that its drives store, and waits for another configuration. The operator
     * sets this while it adopts drives whose layout it does not know.
     */
    provisional: Type.Optional(Type.Boolean({ change: 'restart' })),
    /** The `{ epoch, sets }` of each [write-off](docs/operating/recovery.md#write-off-a-lost-set). A node restarts itself for a new one. */
    write_offs: Type.Optional(Type.Array(WriteOff, { maxItems: 4096, change: 'restart' })),
    /** The epoch in which weights or `[[moves]]` last changed. Absent until the first move. */
    placement_epoch: Type.Optional(Epoch),
    /** The IDs of all sets whose decommission has begun. They never get a weight again, and are not reused. */
    retired_sets: Type.Optional(Type.Array(SetId, { maxItems: 65536 })),
  },
  live,
);

const Move = Type.Object(
  {
    /** The layout epoch in which the move began. */
    epoch: Epoch,
    /** The weight of each entry of `[[sets]]` before the move. */
    weights: Type.Array(Type.Integer({ minimum: 0, maximum: 1_000_000 }), { maxItems: 4096 }),
  },
  live,
);

export const Rebalance = Type.Object(
  {
    /** If `true`, no objects move between pools. Clients are served as usual. */
    paused: Type.Optional(Type.Boolean({ fallback: false })),
    /** The limit for the whole cluster, without parity. If absent, only the latency of clients limits the move. */
    rate_bytes_per_second: Type.Optional(Type.Integer({ minimum: 1, maximum: 2 ** 50, unit: 'bytes' })),
  },
  live,
);

const Node = Type.Object(
  {
    /** The ID of this node in `[[nodes]]` and in slots. */
    id: Type.Integer({ ...NodeId, change: 'never' }),
    /** The name in logs and status. */
    name: Name,
    /** The IP address at which clients and peers reach the node. */
    address: Address,
    /**
     * The incarnation of the member that this machine holds. If `[[nodes]]` has a higher one, the machine was replaced and serves nothing.
     * A change makes the process restart.
     */
    incarnation: Type.Optional(Incarnation),
    /** Allows the blank drives of an added pool to be formatted, while their sets have never had a weight. Read when the node starts. */
    joining: Type.Optional(Type.Boolean({ change: 'live' })),
  },
  closed,
);

const Listen = Type.Object(
  {
    /** Address and port for S3 and [probes](docs/concepts/availability.md#health-probes). If absent, `node.address` with port 9000. */
    s3: Endpoint,
    /** Address and port for other nodes. If absent, `node.address` with port 9001. */
    peer: Endpoint,
    /** Address and port for the [admin API](docs/reference/admin-api.md) and metrics. If absent, `node.address` with port 9002. */
    admin: Endpoint,
  },
  closed,
);

const Secrets = Type.Object(
  {
    /** One or two secrets that authenticate nodes. The first is offered and both are accepted, for rotation without downtime. */
    peer_secrets: Type.Array(
      Type.String({
        pattern: '^[0-9a-f]{32,128}$',
        expected: '32 to 128 lower-case hex digits',
        sensitive: true,
      }),
      { minItems: 1, maxItems: 2 },
    ),
    /** The bearer token of the admin API. */
    admin_token: Type.String({
      pattern: '^[\\x21-\\x7e]{16,128}$',
      expected: '16 to 128 printable characters without spaces',
      sensitive: true,
    }),
  },
  live,
);

const FilePath = Type.String({ pattern: '^/', maxLength: 4096, expected: 'an absolute path of a file' });

/** Sensitive, because an invalid value may be the key itself. */
const KeyPath = Type.String({ pattern: '^/', maxLength: 4096, expected: 'an absolute path of a file', sensitive: true });

const PeerTls = Type.Object(
  {
    /** `require`: all peer connections use mTLS. `accept`: connections without TLS are allowed too, while TLS is enabled or disabled. */
    mode: Type.Enum(['require', 'accept'], { default: 'require' }),
    /** The node's certificate, followed by intermediate CA certificates (PEM). */
    certificate_file: FilePath,
    /** The private key (unencrypted PEM): Ed25519, ECDSA with P-256 or P-384, or RSA with 2048, 3072 or 4096 bits. */
    key_file: KeyPath,
    /** The CA bundle that verifies the certificates of all nodes, including this one (PEM). */
    ca_file: FilePath,
    /** The DNS name that a node's certificate must have; `{id}` is replaced by the node ID. If absent, its IP address in `[[nodes]]`. */
    name: Type.Optional(
      Type.String({
        pattern: '^[a-z0-9{]([-a-z0-9.{}]{0,251}[a-z0-9}])?$',
        expected: 'a lower-case DNS name, optionally with {id} for the node ID',
      }),
    ),
  },
  live,
);

const S3Tls = Type.Object(
  {
    /** `require`: plain HTTP requests, except probes, get `400 InvalidRequest`. `accept`: the port serves both HTTP and HTTPS. */
    mode: Type.Enum(['require', 'accept'], { default: 'require' }),
    /** The server certificate, followed by intermediate CA certificates (PEM). */
    certificate_file: FilePath,
    /** The private key (unencrypted PEM), of the same types as `peer_tls.key_file`. */
    key_file: KeyPath,
  },
  live,
);

const VaultPath = (expected: string) => Type.String({ pattern: '^[A-Za-z0-9_.-]+(/[A-Za-z0-9_.-]+)*$', maxLength: 256, expected });

const Kms = Type.Object(
  {
    /** The URL of the Vault server. */
    address: Type.String({
      pattern: '^https?://[^\\s/@?#]+(/[^\\s?#]*)?$',
      maxLength: 1024,
      expected: 'the URL of a Vault server, as https://vault.example.com:8200',
    }),
    /** The path of the transit secrets engine. If absent, `transit`. */
    mount: Type.Optional(VaultPath('the path of a transit engine, as transit')),
    /** The key for objects whose request and bucket specify none. */
    key: Type.Optional(Type.String({ pattern: '^[A-Za-z0-9_.-]{1,128}$', expected: 'the name of a key of the transit engine' })),
    /** A Vault token. */
    token: Type.Optional(Type.String({ pattern: '^[!-~]{1,4096}$', expected: 'a Vault token', sensitive: true })),
    /** A file that contains a Vault token. */
    token_file: Type.Optional(KeyPath),
    /** The role for Vault's Kubernetes auth method, with the ServiceAccount token of the pod. */
    kubernetes_role: Type.Optional(Type.String({ minLength: 1, maxLength: 256 })),
    /** The path of that auth method. If absent, `kubernetes`. */
    kubernetes_mount: Type.Optional(VaultPath('the path of an auth method, as kubernetes')),
    /** The CA bundle that verifies the server (PEM). If absent, the default CAs of Node.js. */
    ca_file: Type.Optional(FilePath),
    /** The same CA bundle, inline. */
    ca: Type.Optional(Type.String({ maxLength: 262_144, expected: 'certificates as PEM' })),
  },
  closed,
);

const Encryption = Type.Object(
  {
    /**
     * Up to 64 master keys as `ID:KEY`, the same on all nodes. The first encrypts new objects; all decrypt. The ID has up to 32 letters,
     * digits, `_`, `.` and `-`. The key is 32 bytes in hex or base64 (`openssl rand -base64 32`).
     */
    keys: Type.Optional(
      Type.Array(Type.String({ maxLength: 256, expected: 'ID:KEY, with a key generated by: openssl rand -base64 32', sensitive: true }), {
        minItems: 1,
        maxItems: 64,
        expected: 'a list of 1 to 64 master keys',
      }),
    ),
    /**
     * [Vault, for SSE-KMS](docs/operating/encryption.md#sse-kms-with-vault), with exactly one of `token`, `token_file` and
     * `kubernetes_role`. If absent, SSE-KMS requests are rejected.
     */
    kms: Type.Optional(Kms),
  },
  live,
);

/** The forms of root keys. The operator checks its Secrets against them. */
export const ACCESS_KEY = { pattern: '^[A-Za-z0-9_.-]{3,128}$', expected: '3 to 128 letters, digits, "_", "." or "-"' };
export const SECRET_KEY = { pattern: '^[\\x21-\\x7e]{8,128}$', expected: '8 to 128 printable characters without spaces' };

export const Credential = Type.Object(
  {
    /** The access key ID. Errors never show it, because an invalid value is often the secret key. */
    access_key: Type.String({ ...ACCESS_KEY, sensitive: true }),
    /** The secret access key. */
    secret_key: Type.String({ ...SECRET_KEY, sensitive: true }),
  },
  live,
);

const Drive = Type.Object(
  {
    /** A directory on XFS or ext4. Set exactly one of `path` and `device`. */
    path: Type.Optional(Type.String({ pattern: '^/', maxLength: 4096, expected: 'an absolute path of a directory' })),
    /** A raw block device, which is used entirely. */
    device: Type.Optional(Type.String({ pattern: '^/', maxLength: 4096, expected: 'an absolute path of a block device' })),
    /**
     * `strict`: `path` must be a mount point, so that a missing mount is never mistaken for a blank drive. `directory`: any directory, for
     * evaluation.
     */
    mount_check: Type.Enum(['strict', 'directory'], { default: 'strict' }),
    /** If `true`, a blank drive in a previously used slot replaces the lost drive and is backfilled. Otherwise it is rejected. */
    adopt_blank: Type.Optional(Type.Boolean()),
    /** If `true`, the drive has no slot and [replaces a failed drive](docs/operating/drives.md#spare-drives) of this node. */
    spare: Type.Optional(Type.Boolean()),
    /** How much of the drive the node may use. If absent, all of it. */
    capacity_bytes: Type.Optional(Type.Integer({ minimum: MINIMUM_CAPACITY_BYTES, unit: 'bytes' })),
  },
  closed,
);

const Member = Type.Object(
  {
    /** The node ID. */
    id: NodeId,
    /** Its IP address. */
    address: Address,
    /** Its S3 port. */
    s3_port: Type.Integer({ ...Port, default: DEFAULT_S3_PORT }),
    /** Its port for other nodes. */
    peer_port: Type.Integer({ ...Port, default: DEFAULT_PEER_PORT }),
    /** Its admin port. */
    admin_port: Type.Integer({ ...Port, default: DEFAULT_ADMIN_PORT }),
    /** Increases by one each time the member is given to another machine. Machines with a lower one are fenced. It never decreases. */
    incarnation: Type.Optional(Incarnation),
  },
  live,
);

const Slot = Type.Object({ node: NodeId, drive: Type.Integer({ minimum: 0, maximum: 63 }) }, closed);

const ErasureSet = Type.Object(
  {
    /** Unique in the cluster, and never reused. */
    id: Type.Integer({ minimum: 0, maximum: 65535 }),
    /** The pool of the resource that the set belongs to. */
    pool: Name,
    /** k, the number of data shards. */
    data: Type.Integer({ minimum: 1, maximum: MAX_SET_SIZE - 1 }),
    /** m, the number of parity shards. k + m is at most 16. */
    parity: Type.Integer({ minimum: 1, maximum: MAX_SET_SIZE - 1 }),
    /** W, if it is below the [default](docs/concepts/consistency.md#quorums). More than k, and more than half of the slots. It never changes. */
    write_quorum: Type.Optional(Type.Integer({ minimum: 2, maximum: MAX_SET_SIZE })),
    /** The set's share in object placement. A set with weight 0 holds no objects. Only a move changes it. */
    weight: Type.Integer({ minimum: 0, maximum: 1_000_000, default: DEFAULT_WEIGHT }),
    /** The `{ node, drive }` of each slot, data slots first. */
    slots: Type.Array(Slot, { minItems: 2, maxItems: MAX_SET_SIZE }),
  },
  live,
);

export const NodeConfigSchema = Type.Object(
  {
    cluster: Cluster,
    layout: Layout,
    node: Node,
    listen: Listen,
    s3: Type.Optional(S3),
    console: Type.Optional(Console),
    secrets: Secrets,
    peer_tls: Type.Optional(PeerTls),
    s3_tls: Type.Optional(S3Tls),
    encryption: Type.Optional(Encryption),
    remotes: Type.Optional(Type.Array(Remote, { maxItems: MAX_REMOTES })),
    credentials: Type.Array(Credential, { minItems: 1, maxItems: 16 }),
    drives: Type.Array(Drive, { minItems: 1, maxItems: 72 }),
    nodes: Type.Array(Member, { minItems: 1, maxItems: 256 }),
    sets: Type.Array(ErasureSet, { minItems: 1, maxItems: 4096 }),
    moves: Type.Optional(Type.Array(Move, { minItems: 1, maxItems: MAX_MOVES })),
    rebalance: Type.Optional(Rebalance),
    io: Io,
    network: Type.Optional(Network),
    limits: Limits,
    log: Log,
  },
  closed,
);

export type NodeConfig = Type.Static<typeof NodeConfigSchema>;
export type KmsConfig = Type.Static<typeof Kms>;
export type PeerTlsConfig = Type.Static<typeof PeerTls>;
export type S3TlsConfig = Type.Static<typeof S3Tls>;
export type DriveConfig = NodeConfig['drives'][number];
export type SetConfig = NodeConfig['sets'][number];
