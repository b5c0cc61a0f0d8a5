/** Valid resources for tests, as a user writes them, and with defaults filled in. */
import { joinParts, SHARED_FILE } from '../../node/config/file.ts';
import type { OpenLakeCluster } from '../../operator/api/cluster.ts';
import { validateCluster } from '../../operator/api/validate.ts';
import type { ClusterSecrets } from '../../operator/desired/config.ts';
import type { PlanInput } from '../../operator/plan/members/plan-cluster.ts';
import type { Candidate } from '../../operator/plan/snapshot.ts';

type Json = { [key: string]: unknown };

/** `spec.tls` for tests of other subjects. */
export const PLAINTEXT = { peer: { mode: 'Disabled' }, s3: { mode: 'Disabled' } } as const;

/** The document of a small cluster without TLS, after `change` edited it. */
export function sampleDocument(change: (document: { spec: Json; metadata: Json; pool: Json } & Json) => void = () => undefined): Json {
  const pool: Json = {
    name: 'p0',
    nodes: { count: 4, gpu: 'Ignore', rdma: 'Ignore' },
    drives: { directories: { parent: '/mnt/openlake', names: ['d0'], mountCheck: 'Directory' } },
    erasure: { setSize: 4, parity: 2 },
  };
  const document = {
    apiVersion: 'openlake.dev/v1alpha1',
    kind: 'OpenLakeCluster',
    metadata: { name: 'sample' },
    spec: { version: '0.6.0', pools: [pool], tls: { ...PLAINTEXT } },
  };
  const handle = { ...document, spec: document.spec as Json, metadata: document.metadata as Json, pool };
  change(handle);
  return document;
}

/** The resource with defaults filled in. Throws if `change` made it invalid. */
export function sampleCluster(change?: Parameters<typeof sampleDocument>[0]): OpenLakeCluster {
  const result = validateCluster(sampleDocument(change));
  if (result.kind === 'invalid') throw new Error(`the sample is invalid: ${JSON.stringify(result.problems)}`);
  return result.cluster;
}

export const sampleSecrets: ClusterSecrets = {
  peerSecrets: ['ab'.repeat(32)],
  adminToken: 'sample-admin-token',
  credentials: [{ accessKey: 'AKIASAMPLE', secretKey: 'sample-secret-key' }],
};

/** Nodes node-0, node-1, ... with addresses 10.0.0.1, ..., spread over `zones`. */
export function sampleCandidates(count: number, zones = 1): Candidate[] {
  return Array.from({ length: count }, (_, index) => ({
    name: `node-${index}`,
    address: `10.0.0.${index + 1}`,
    labels: { 'topology.kubernetes.io/zone': `zone-${index % zones}` },
    resources: [],
  }));
}

/** The input to plan a new cluster. */
export function samplePlanInput(cluster: OpenLakeCluster, candidates: readonly Candidate[]): PlanInput {
  return {
    cluster,
    candidates,
    secrets: sampleSecrets,
    recorded: { clusterId: 'c'.repeat(32), bootstrapped: false, members: [], layout: undefined },
  };
}

/** The whole configuration of each node, by node name, from the files of the Secret. */
export function wholeConfigs(files: Readonly<Record<string, string>>): Map<string, string> {
  const shared = files[SHARED_FILE] ?? '';
  // Those of the cluster begin with `_`.
  const nodes = Object.entries(files).filter(([file]) => file.endsWith('.toml') && !file.startsWith('_'));
  return new Map(nodes.map(([file, own]) => [file.replace(/\.toml$/, ''), joinParts(own, shared)]));
}

/** What the API server stores after a client-side `kubectl apply`: the spec without its nulls, and the manifest in an annotation. */
export function appliedWithKubectl(spec: object): { spec: object; metadata: { annotations: Record<string, string> } } {
  const withoutNulls = JSON.stringify(spec, (_key, value: unknown) => value ?? undefined);
  const annotations = { 'kubectl.kubernetes.io/last-applied-configuration': JSON.stringify({ spec }) };
  return { spec: JSON.parse(withoutNulls) as object, metadata: { annotations } };
}
