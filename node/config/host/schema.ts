/**
 * The short form of a node's file, which a user writes for each host of a cluster without an operator.
 *
 *     self_id  data_dirs  s3_addr  rpc_addr  set_drive_count  default_parity_count  region      [[credentials]]  [[nodes]]  [[pools]]
 *
 * Layout, cluster id and the remaining ports are derived from these (file.ts). Tables of the full form that do not affect them may be
 * added, and a new cluster needs some (choices.ts). The keys of the original OpenLake project are accepted: the schema lists the keys that have no effect here, so
 * that a warning can name them.
 */
import { Type } from 'typebox';
import { MAX_SET_SIZE, MINIMUM_CAPACITY_BYTES } from '../defaults.ts';
import { Credential, Endpoint, Incarnation, Port, Rebalance, Region } from '../schema.ts';
import { Name } from '../settings.ts';

const closed = { additionalProperties: false } as const;

const HostId = Type.Integer({ minimum: 0, maximum: 65535 });
const DiskCount = Type.Integer({ minimum: 1, maximum: 64, default: 1 });
/** Relative ones start from the folder that the process runs in. */
const Place = Type.String({ minLength: 1, maxLength: 4096, expected: 'a path' });
/** Checked where it ends up. */
const Passed = Type.Optional(Type.Unknown());

const HostNode = Type.Object(
  {
    id: HostId,
    rpc_addr: Endpoint,
    disk_count: DiskCount,
    /** Absent: as on this host, and the port after that of rpc_addr. */
    s3_port: Type.Optional(Port),
    admin_port: Type.Optional(Port),
    incarnation: Type.Optional(Incarnation),
    /** The host of the previous incarnation is lost for good. */
    powered_off: Type.Optional(Type.Boolean()),
    /** Absent: `hosts`. */
    pool: Type.Optional(Name),
  },
  closed,
);

const SetSize = Type.Integer({ minimum: 2, maximum: MAX_SET_SIZE });
const Parity = Type.Integer({ minimum: 1, maximum: MAX_SET_SIZE - 1 });
const WriteQuorum = Type.Optional(Type.Enum(['default', 'minimal']));

const HostPool = Type.Object(
  {
    name: Name,
    /** Absent: as at the top of the file. */
    set_drive_count: Type.Optional(SetSize),
    default_parity_count: Type.Optional(Parity),
    write_quorum: WriteQuorum,
    weight: Type.Optional(Type.Integer({ minimum: 1, maximum: 1_000_000 })),
    decommission: Type.Optional(Type.Boolean()),
  },
  closed,
);

const WriteOff = Type.Object(
  {
    sets: Type.Array(Type.Integer({ minimum: 0, maximum: 65535 }), { minItems: 1, maxItems: 4096 }),
    confirmation: Type.String({ pattern: '^[0-9a-f]{16}$', expected: 'the 16 hex digits that `openlake write-off` prints' }),
  },
  closed,
);

/** Rejects multi-line text and bare words, because the user may have pasted the key itself. */
const KeyPlace = Type.String({
  pattern: '^(/[^\\n]*|[^\\n]*\\.[^\\n]*)$',
  maxLength: 4096,
  expected: 'the path of a file, with a leading "/" or a file extension',
  sensitive: true,
});
const tlsTable = { ...closed, expected: 'a table with cert_path and key_path, or "disabled"' } as const;
const RpcTls = Type.Object({ cert_path: Place, key_path: KeyPlace, client_ca: Type.Optional(Place) }, tlsTable);

/** `client_ca` is known, but clients prove themselves by signatures. */
const S3Tls = Type.Object(
  { cert_path: Place, key_path: KeyPlace, client_ca: Type.Optional(Place), mode: Type.Optional(Type.Enum(['require', 'accept'])) },
  tlsTable,
);

export const HostFileSchema = Type.Object(
  {
    /** OPENLAKE_SELF_ID in the environment wins over it, so that all hosts can have the same file. */
    self_id: HostId,
    /** Never taken from `[[nodes]]`: a replaced host that gets the new list must not pass for its successor. */
    self_incarnation: Type.Optional(Incarnation),
    /** A disk is known by its place in this list. */
    data_dirs: Type.Array(Place, { minItems: 1, maxItems: 64, expected: 'the folder of each disk' }),
    spare_dirs: Type.Optional(Type.Array(Place, { maxItems: 8, expected: 'the folder of each spare disk' })),
    s3_addr: Endpoint,
    rpc_addr: Endpoint,
    set_drive_count: SetSize,
    default_parity_count: Parity,
    write_quorum: WriteQuorum,
    region: Region,
    credentials: Type.Array(Credential, { minItems: 1, maxItems: 16 }),
    nodes: Type.Array(HostNode, { minItems: 1, maxItems: 128 }),
    pools: Type.Optional(Type.Array(HostPool, { maxItems: 32 })),
    /** The host that decides the next layout. Absent: the lowest ID among those that hold objects. */
    layout_host: Type.Optional(HostId),
    rebalance: Type.Optional(Rebalance),
    write_off: Type.Optional(WriteOff),
    /** Of each disk; absent: all there is. */
    capacity_bytes: Type.Optional(Type.Integer({ minimum: MINIMUM_CAPACITY_BYTES, unit: 'bytes' })),
    /** Lets a blank plain folder replace a lost disk. A blank mounted filesystem does so automatically. */
    adopt_blank: Type.Optional(Type.Boolean()),
    mode: Type.Optional(Type.Enum(['storage'], { expected: '"storage": there is no mode "kv" here, keys and values are objects' })),
    transport: Type.Optional(Type.Enum(['h2'], { expected: '"h2" or no such key: nodes choose between TCP and RDMA automatically' })),
    /** Or "disabled", which choices.ts reads before this schema applies. So can `s3_tls` be. */
    rpc_tls: Type.Optional(RpcTls),
    s3_tls: Type.Optional(S3Tls),
    memory_pool: Type.Optional(Type.Object({ size_bytes: Type.Optional(Type.Integer({ minimum: 0, unit: 'bytes' })) })),
    cluster: Type.Optional(Type.Object({ id: Passed, name: Passed }, closed)),
    s3: Passed,
    secrets: Type.Optional(Type.Object({ peer_secrets: Passed, admin_token: Passed }, { ...closed, sensitive: true })),
    peer_tls: Passed,
    encryption: Type.Optional(Type.Object({ keys: Passed, kms: Passed }, { ...closed, sensitive: true })),
    remotes: Type.Optional(Type.Unknown({ sensitive: true })),
    io: Passed,
    network: Passed,
    limits: Passed,
    log: Passed,
    console: Type.Optional(Type.Unknown({ sensitive: true })),
  },
  closed,
);

export type HostFile = Type.Static<typeof HostFileSchema>;
export type HostFileNode = HostFile['nodes'][number];
