/**
 * The floor of a row: the CPU time of the transfers and digests that any store of this shape needs, from costs measured in the same run.
 * Traffic between nodes and to drives counts at the cost of bulk transfers, because a store can batch it. TLS, parity and CRCs do not
 * count. Digests count at OpenSSL's speed, except that a node computes both digests and the MD5s of its bodies side by side. Pure.
 */
import { KIB, MIB } from './loads.ts';
import type { Workload } from './workloads.ts';

/** CPU time in microseconds. */
export type Costs = {
  /** Of a server that only sends or receives a body of this size, per request. */
  readonly exchangeUs: (method: 'get' | 'put', sizeBytes: number) => Promise<number>;
  /** Of direct I/O, per MiB. */
  readonly driveUs: (direction: 'read' | 'write') => Promise<number>;
  /** Per MiB. */
  readonly digestUs: (algorithm: 'md5' | 'sha256') => Promise<number>;
};

/** CPU time per unit of the row, in microseconds. */
export type Floor = { readonly clientUs: number; readonly peersUs: number; readonly drivesUs: number; readonly digestsUs: number };

const BULK_BYTES = 16 * MIB;
/** About the size of a listing of 1,000 keys. */
const PAGE_BYTES = 256 * KIB;
const MD5_LANES = 16;
/** Larger shards are not cached. */
const CACHED_SHARD_BYTES = 64 * KIB;

export function totalUs({ clientUs, peersUs, drivesUs, digestsUs }: Floor): number {
  return clientUs + peersUs + drivesUs + digestsUs;
}

export async function floorOf(workload: Workload, costs: Costs): Promise<Floor> {
  const { operation, unit, setup } = workload;
  const sizeBytes = workload.rangeBytes ?? workload.sizeBytes;
  if (operation === 'list' || operation === 'head') {
    return { clientUs: await costs.exchangeUs('get', operation === 'list' ? PAGE_BYTES : 0), peersUs: 0, drivesUs: 0, digestsUs: 0 };
  }
  const method = operation === 'put' || operation === 'save' ? 'put' : 'get';
  const bulkUs = async (direction: 'get' | 'put'): Promise<number> => (await costs.exchangeUs(direction, BULK_BYTES)) / (BULK_BYTES / MIB);
  const unitMib = unit === 'MiB' ? 1 : sizeBytes / MIB;
  // A write moves all shards and a read as many as there are data shards. Only the node's own shards do not cross the network.
  const shardMib = unitMib / setup.data;
  const shardsMib = method === 'put' ? shardMib * (setup.data + setup.parity) : unitMib;
  const remoteMib = Math.max(0, shardsMib - (shardMib * (setup.data + setup.parity)) / setup.nodes);
  const isCached = method === 'get' && workload.uncached !== true && workload.sizeBytes / setup.data <= CACHED_SHARD_BYTES;
  const lanes = { md5: Math.min(MD5_LANES, Math.max(1, workload.concurrency / setup.nodes)), sha256: 1 };
  let digestsUs = 0;
  for (const algorithm of workload.digests ?? []) {
    digestsUs = Math.max(digestsUs, (unitMib * (await costs.digestUs(algorithm))) / lanes[algorithm]);
  }
  const drivesUs = isCached ? 0 : shardsMib * (await costs.driveUs(method === 'put' ? 'write' : 'read'));
  if (workload.sent === 'direct') return { clientUs: shardsMib * (await bulkUs(method)), peersUs: 0, drivesUs, digestsUs };
  return {
    clientUs: unit === 'MiB' || unit === 'range' ? unitMib * (await bulkUs(method)) : await costs.exchangeUs(method, sizeBytes),
    peersUs: remoteMib * ((await bulkUs('get')) + (await bulkUs('put'))),
    drivesUs,
    digestsUs,
  };
}
