/**
 * The memory budget that a node needs for its drives, cores, erasure sets, NICs and peers (docs/operating/sizing.md, "The value to set").
 * It follows the data plane's shares of the budget. It is only advice: no default and no share depends on it. Pure.
 */
import { budgetForEndpoints, ENDPOINT_BYTES, type EndpointShape } from '../rdma/endpoint-memory.ts';
import { count } from '../text/count.ts';
import type { NodeConfig } from './schema.ts';

const KIB = 1024;
const MIB = 1024 * KIB;
const GIB = 1024 * MIB;

/** A core's load during a checkpoint: uploads that hold a stripe each, and reads that hold a span of each data shard. */
const UPLOADS = 16;
const BLOCK_BYTES = 128 * KIB;
const READS = 4;
const SPAN_BYTES = 512 * KIB;

/** Bodies get 9/40 of the budget, of which a quarter is reserved for small ones. */
const LARGE_BODIES_SHARE = (9 / 40) * (3 / 4);

/** A core's credit for one other node. */
const CREDIT_BYTES = MIB;

/** A cluster that needs no more than this is a trial, which never sees the load above. */
const TRIAL_BYTES = GIB;

export type NodeShape = EndpointShape & {
  /** Of all pools, because every node serves requests for every set. */
  readonly sets: readonly { readonly data: number; readonly parity: number }[];
  /** The budget that the size of its drives calls for (memory.ts), if that is known. */
  readonly drivesBudgetBytes?: number;
};

/** `purpose`: the use that decides, as in "too small for PURPOSE". */
export type MemoryNeed = { readonly neededBytes: number; readonly purpose: string };

const needOfDrives = (neededBytes: number): MemoryNeed => ({ neededBytes, purpose: 'the index of its drives' });

/** In whole GiB. */
export function memoryNeed(shape: NodeShape): MemoryNeed {
  const { cores, nics, nodes, sets, drivesBudgetBytes = 0 } = shape;
  const ofCores = count(cores, 'core');
  const needs: MemoryNeed[] = [
    needOfDrives(drivesBudgetBytes),
    ...sets.map(({ data, parity }) => ({
      neededBytes: (cores * (UPLOADS * (data + parity) * BLOCK_BYTES + READS * data * SPAN_BYTES)) / LARGE_BODIES_SHARE,
      purpose: `the request bodies of ${ofCores} with ${data} + ${parity} shards`,
    })),
    {
      neededBytes: cores * (nodes - 1) * CREDIT_BYTES * (nics > 0 ? 16 : 4),
      purpose: `the transfers of ${ofCores} with ${count(nodes - 1, 'other node')}`,
    },
    { neededBytes: budgetForEndpoints(shape), purpose: `the RDMA endpoints of ${ofCores} and ${count(nics, 'NIC')} among ${nodes} nodes` },
  ];
  const { neededBytes, purpose } = needs.reduce((most, need) => (need.neededBytes > most.neededBytes ? need : most));
  return { neededBytes: Math.ceil(neededBytes / GIB) * GIB, purpose };
}

/** The need, if `budgetBytes` does not meet it. */
export function memoryShortage(shape: NodeShape, budgetBytes: number): MemoryNeed | undefined {
  const need = memoryNeed(shape);
  const isTrial = need.neededBytes <= TRIAL_BYTES && (shape.drivesBudgetBytes ?? 0) <= budgetBytes;
  return isTrial || need.neededBytes <= budgetBytes ? undefined : need;
}

/** The value to set, in a form that resources and TOML files accept. */
export function neededValue({ neededBytes }: MemoryNeed): string {
  return `${Math.ceil(neededBytes / GIB)}Gi`;
}

/** `field` is the name of the budget where the user sets it. */
export function describeShortage(field: string, need: MemoryNeed): string {
  return `${field} is too small for ${need.purpose}: set it to ${neededValue(need)}`;
}

/** What RDMA pins whatever the budget: each core opens two endpoints. */
export const leastPinnedBytes = (cores: number): number => 2 * cores * ENDPOINT_BYTES;

/** The number of data plane threads; for `auto`, on a host with enough CPUs. */
export function mostCores(cores: NodeConfig['io']['cores'], drives: number): number {
  return cores === 'auto' ? Math.min(Math.max(2 * drives, 4), 32) : cores;
}
