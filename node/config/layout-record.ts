/**
 * The layout record: what every drive stores about its cluster, so that members, pools and sets can be recovered from the drives alone
 * (on-disk-format.md, "Layout record"). It holds no secrets.
 *
 * The schema is open, because a later release may add fields. One that changes the meaning of a field increments `format`.
 */
import { gunzipSync, gzipSync } from 'node:zlib';
import { Type } from 'typebox';
import { layoutHash } from '../layout/hash.ts';
import type { Layout } from '../layout/succession.ts';
import { check, describeProblem } from './check.ts';
import type { NodeConfig } from './schema.ts';

const FORMAT = 1;
/** Far above the 8,192 slots of the largest configuration. */
const MAXIMUM_JSON_BYTES = 16 * 1024 * 1024;

const Count = Type.Integer({ minimum: 0, maximum: 4294967295 });
const Text = Type.String({ maxLength: 4096 });

export const LayoutRecordSchema = Type.Object({
  format: Type.Integer({ minimum: FORMAT, maximum: FORMAT }),
  cluster: Type.Object({ id: Type.String({ pattern: '^[0-9a-f]{32}$' }), name: Text, region: Text }),
  epoch: Count,
  hash: Text,
  sets: Type.Array(
    Type.Object({
      id: Count,
      pool: Text,
      data: Count,
      parity: Count,
      weight: Count,
      slots: Type.Array(Type.Object({ node: Count, drive: Count })),
    }),
    { minItems: 1 },
  ),
  writeOffs: Type.Optional(Type.Array(Type.Object({ epoch: Count, sets: Type.Array(Count) }))),
  members: Type.Array(Type.Object({ id: Count, address: Text, incarnation: Count })),
  /** The member that had the drive. A node knows the name and the drive paths of no other member. */
  writer: Type.Object({ id: Count, name: Text, incarnation: Count, drives: Type.Array(Text), spares: Type.Optional(Type.Array(Text)) }),
});

export type LayoutRecord = Type.Static<typeof LayoutRecordSchema>;

export function layoutOf({ layout, sets }: NodeConfig): Layout {
  return { epoch: layout.epoch, hash: layout.hash, sets, writeOffs: layout.write_offs };
}

/** The record that a node with this configuration stores on its drives. */
export function layoutRecordOf({ cluster, layout, sets, nodes, node, drives }: NodeConfig): LayoutRecord {
  const pathsOf = (isSpare: boolean): string[] =>
    drives.filter(({ spare = false }) => spare === isSpare).map((drive) => drive.path ?? drive.device ?? '');
  const [paths, spares] = [pathsOf(false), pathsOf(true)];
  return {
    format: FORMAT,
    cluster: { id: cluster.id, name: cluster.name, region: cluster.region },
    epoch: layout.epoch,
    hash: layout.hash,
    sets,
    ...(layout.write_offs === undefined ? {} : { writeOffs: layout.write_offs }),
    members: nodes.map(({ id, address, incarnation = 0 }) => ({ id, address, incarnation })),
    writer: { id: node.id, name: node.name, incarnation: node.incarnation ?? 0, drives: paths, ...(spares.length > 0 && { spares }) },
  };
}

export function encodeLayoutRecord(record: LayoutRecord): Buffer {
  return gzipSync(JSON.stringify(record));
}

/** Throws if the bytes are not a record that this release understands. */
export function decodeLayoutRecord(bytes: Uint8Array): LayoutRecord {
  return checkLayoutRecord(JSON.parse(gunzipSync(bytes, { maxOutputLength: MAXIMUM_JSON_BYTES }).toString()));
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
