/**
 * The layout record: what every drive stores about its cluster, so that members, pools and sets can be recovered from the drives alone
 * (on-disk-format.md, "Layout record"). It holds no secrets.
 *
 * The schema is open, because a later release may add fields. One that changes the meaning of a field increments `format`.
 */
import { gunzipSync, gzipSync } from 'node:zlib';
import { Type } from 'typebox';
import { layoutHash } from '../layout/hash.ts';
import type { ErasureSet } from '../layout/layout.ts';
import type { Layout } from '../layout/succession.ts';
import { check, describeProblem } from './check.ts';
import type { NodeConfig, SetConfig } from './schema.ts';

/** Earlier releases would misread the weights of a record with a placement epoch, and miss the writes to a set with its own write quorum. */
const FORMATS = { plain: 1, moved: 2, writeQuorum: 3 } as const;
/** Far above the 8,192 slots of the largest configuration. */
const MAX_JSON_BYTES = 16 * 1024 * 1024;

const Count = Type.Integer({ minimum: 0, maximum: 4294967295 });
const Text = Type.String({ maxLength: 4096 });

/** The fields of a `Layout`. */
export const layoutFields = {
  epoch: Count,
  hash: Text,
  sets: Type.Array(
    Type.Object({
      id: Count,
      pool: Text,
      data: Count,
      parity: Count,
      writeQuorum: Type.Optional(Count),
      weight: Count,
      slots: Type.Array(Type.Object({ node: Count, drive: Count })),
    }),
    { minItems: 1 },
  ),
  writeOffs: Type.Optional(Type.Array(Type.Object({ epoch: Count, sets: Type.Array(Count) }))),
  placementEpoch: Type.Optional(Count),
  moves: Type.Optional(Type.Array(Type.Object({ epoch: Count, weights: Type.Array(Count) }), { minItems: 1 })),
  retiredSets: Type.Optional(Type.Array(Count)),
};

export const LayoutRecordSchema = Type.Object({
  format: Type.Integer({ minimum: FORMATS.plain, maximum: FORMATS.writeQuorum }),
  cluster: Type.Object({ id: Type.String({ pattern: '^[0-9a-f]{32}$' }), name: Text, region: Text }),
  ...layoutFields,
  members: Type.Array(Type.Object({ id: Count, address: Text, incarnation: Count })),
  /** The member that had the drive. A node knows the name and the drive paths of no other member. */
  writer: Type.Object({
    id: Count,
    name: Text,
    incarnation: Count,
    drives: Type.Array(Text),
    spares: Type.Optional(Type.Array(Text)),
    /** It served RDMA clients only in some networks. A host that has lost its record of the cluster must not serve all. */
    restrictsRdmaClients: Type.Optional(Type.Boolean()),
  }),
});

export type LayoutRecord = Type.Static<typeof LayoutRecordSchema>;

export function erasureSetOf({ write_quorum: writeQuorum, ...set }: SetConfig): ErasureSet {
  return writeQuorum === undefined ? set : { ...set, writeQuorum };
}

export function layoutOf({ layout, sets, moves }: Pick<NodeConfig, 'layout' | 'sets' | 'moves'>): Layout {
  const { epoch, hash, write_offs: writeOffs, placement_epoch: placementEpoch, retired_sets: retiredSets } = layout;
  return { epoch, hash, sets: sets.map(erasureSetOf), writeOffs, placementEpoch, moves, retiredSets };
}

/** The inverse of `layoutOf`. Absent fields are left out. */
export function layoutKeysOf(layout: Layout): Pick<NodeConfig, 'layout' | 'sets' | 'moves'> {
  const { epoch, hash, sets, writeOffs, placementEpoch, moves, retiredSets } = storable(layout);
  return {
    layout: {
      epoch,
      hash,
      ...(writeOffs && { write_offs: writeOffs }),
      ...(placementEpoch !== undefined && { placement_epoch: placementEpoch }),
      ...(retiredSets && { retired_sets: retiredSets }),
    },
    sets: sets.map(({ writeQuorum, ...set }) => (writeQuorum === undefined ? set : { ...set, write_quorum: writeQuorum })),
    ...(moves && { moves }),
  };
}

/** A copy of only the layout's own fields, as JSON has them. */
export function storable(layout: Layout): Pick<LayoutRecord, keyof typeof layoutFields> {
  const { epoch, hash, sets, writeOffs, placementEpoch, moves, retiredSets } = layout;
  return JSON.parse(JSON.stringify({ epoch, hash, sets, writeOffs, placementEpoch, moves, retiredSets }));
}

/** The record that a node with this configuration stores on its drives. */
export function layoutRecordOf(config: NodeConfig): LayoutRecord {
  const { cluster, nodes, node, drives } = config;
  const pathsOf = (isSpare: boolean): string[] =>
    drives.filter(({ spare = false }) => spare === isSpare).map((drive) => drive.path ?? drive.device ?? '');
  const [paths, spares] = [pathsOf(false), pathsOf(true)];
  return {
    format: formatOf(config),
    cluster: { id: cluster.id, name: cluster.name, region: cluster.region },
    ...storable(layoutOf(config)),
    members: nodes.map(({ id, address, incarnation = 0 }) => ({ id, address, incarnation })),
    writer: {
      id: node.id,
      name: node.name,
      incarnation: node.incarnation ?? 0,
      drives: paths,
      ...(spares.length > 0 && { spares }),
      ...(config.network?.rdma_client_networks && { restrictsRdmaClients: true }),
    },
  };
}

function formatOf({ layout, sets }: NodeConfig): number {
  if (sets.some(({ write_quorum }) => write_quorum !== undefined)) return FORMATS.writeQuorum;
  return layout.placement_epoch === undefined ? FORMATS.plain : FORMATS.moved;
}

export function encodeLayoutRecord(record: LayoutRecord): Buffer {
  return gzipSync(JSON.stringify(record));
}

/** Throws if the bytes are not a record that this release understands. */
export function decodeLayoutRecord(bytes: Uint8Array): LayoutRecord {
  return checkLayoutRecord(JSON.parse(gunzipSync(bytes, { maxOutputLength: MAX_JSON_BYTES }).toString()));
}

/** Validates a record that was read as JSON. Throws with the field that is wrong. */
export function checkLayoutRecord(document: unknown): LayoutRecord {
  const { value, problems } = check(LayoutRecordSchema, document);
  if (problems.length > 0) throw new Error(`invalid layout record: ${problems.slice(0, 3).map(describeProblem).join('; ')}`);
  const record = value as LayoutRecord;
  const expected = layoutHash(record);
  if (record.hash !== expected) throw new Error(`invalid layout record: hash = "${record.hash}": expected ${expected}, that of its sets`);
  return record;
}
