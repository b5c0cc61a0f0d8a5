/**
 * Validates a resource as the API server does, with messages that name the field, the value and the expectation.
 *
 * `openlake up` has only this validation. The operator repeats it, because the API server accepts invalid fields that do not change.
 */
import { check, type Problem } from '../../node/config/check.ts';
import { ClusterSchema, type OpenLakeCluster } from './cluster.ts';
import { consoleRules, consoleSpecRules } from './console-rules.ts';
import {
  drivesRules,
  encryptionRules,
  ioRules,
  networkRules,
  networkTransitions,
  nodesRules,
  peerTlsRules,
  podRules,
  poolRules,
  poolsRules,
  poolTransitions,
  type Rule,
  rdmaRules,
  rebalanceRules,
  remoteRules,
  resourceTransitions,
  s3TlsRules,
  serviceRules,
  specTransitions,
  type Transition,
  type Violation,
} from './rules.ts';

export type ValidationResult =
  { readonly kind: 'ok'; readonly cluster: OpenLakeCluster } | { readonly kind: 'invalid'; readonly problems: readonly Problem[] };

/** The resource with defaults filled in, or all validation errors. With `previous`, immutable fields are checked too. */
export function validateCluster(document: unknown, previous?: OpenLakeCluster): ValidationResult {
  const { value, problems } = check(ClusterSchema, document);
  if (problems.length > 0) return { kind: 'invalid', problems };
  const cluster = value as OpenLakeCluster;
  const broken = [...checkRules(cluster), ...(previous === undefined ? [] : checkTransitions(cluster, previous))];
  return broken.length > 0 ? { kind: 'invalid', problems: broken } : { kind: 'ok', cluster };
}

function checkRules(cluster: OpenLakeCluster): Problem[] {
  const { pools, network, io, service, pod, tls } = cluster.spec;
  return [
    ...uniqueEntries(cluster),
    ...apply(poolsRules, { self: pools, path: 'spec.pools' }),
    ...pools.flatMap((pool, index) => [
      ...apply(nodesRules, { self: pool.nodes, path: `spec.pools[${index}].nodes` }),
      ...apply(drivesRules, { self: pool.drives, path: `spec.pools[${index}].drives` }),
      ...apply(poolRules, { self: pool, path: `spec.pools[${index}]` }),
    ]),
    ...apply(networkRules, { self: network, path: 'spec.network' }),
    ...apply(rdmaRules, { self: cluster.spec.transport.rdma, path: 'spec.transport.rdma' }),
    ...apply(rebalanceRules, { self: cluster.spec.rebalance ?? {}, path: 'spec.rebalance' }),
    ...apply(ioRules, { self: io, path: 'spec.io' }),
    ...apply(serviceRules, { self: service, path: 'spec.service' }),
    ...apply(consoleRules, { self: cluster.spec.console, path: 'spec.console' }),
    ...apply(consoleSpecRules, { self: cluster.spec, path: 'spec' }),
    ...apply(encryptionRules, { self: cluster.spec.encryption, path: 'spec.encryption' }),
    ...(cluster.spec.remotes ?? []).flatMap((remote, index) => apply(remoteRules, { self: remote, path: `spec.remotes[${index}]` })),
    ...apply(podRules, { self: pod, path: 'spec.pod' }),
    ...apply(peerTlsRules, { self: tls.peer, path: 'spec.tls.peer' }),
    ...apply(s3TlsRules, { self: tls.s3, path: 'spec.tls.s3' }),
  ];
}

function checkTransitions(cluster: OpenLakeCluster, previous: OpenLakeCluster): Problem[] {
  return [
    ...applyTransitions(specTransitions, { self: cluster.spec, old: previous.spec, path: 'spec' }),
    ...applyTransitions(networkTransitions, { self: cluster.spec.network, old: previous.spec.network, path: 'spec.network' }),
    ...applyTransitions(resourceTransitions, { self: cluster, old: previous, path: '' }),
    ...cluster.spec.pools.flatMap((pool, index) => {
      const old = previous.spec.pools.find((other) => other.name === pool.name);
      return old === undefined ? [] : applyTransitions(poolTransitions, { self: pool, old, path: `spec.pools[${index}]` });
    }),
  ];
}

/** Lists whose entries must be unique. The API server enforces that with `x-kubernetes-list-type`. */
function uniqueEntries(cluster: OpenLakeCluster): Problem[] {
  const { pools } = cluster.spec;
  const lists: readonly { readonly path: string; readonly field: string; readonly entries: readonly (string | number)[] }[] = [
    { path: 'spec.pools', field: '.name', entries: pools.map((pool) => pool.name) },
    ...pools.map((pool, index) => ({ path: `spec.pools[${index}].nodes.names`, field: '', entries: pool.nodes.names ?? [] })),
    { path: 'spec.transport.rdma.resources', field: '', entries: cluster.spec.transport.rdma.resources ?? [] },
    { path: 'spec.remotes', field: '.name', entries: (cluster.spec.remotes ?? []).map(({ name }) => name) },
    { path: 'spec.rateLimits', field: '', entries: (cluster.spec.rateLimits ?? []).map(({ kind, name }) => `${kind} ${name}`) },
    { path: 'spec.replacement.members', field: '.id', entries: (cluster.spec.replacement?.members ?? []).map(({ id }) => id) },
  ];
  return lists.flatMap(({ path, field, entries }) =>
    entries.flatMap((entry, index) => {
      const first = entries.indexOf(entry);
      return first === index
        ? []
        : [{ path: `${path}[${index}]${field}`, value: entry, expected: `a value different from entry [${first}]` }];
    }),
  );
}

function apply<Self>(rules: readonly Rule<Self>[], at: { readonly self: Self; readonly path: string }): Problem[] {
  return rules.flatMap((rule) => problemsOf(rule.broken(at.self), at.path, rule.expected));
}

function applyTransitions<Self>(
  rules: readonly Transition<Self>[],
  at: { readonly self: Self; readonly old: Self; readonly path: string },
): Problem[] {
  return rules.flatMap((rule) => problemsOf(rule.broken(at.self, at.old), at.path, rule.expected));
}

function problemsOf(violation: Violation | undefined, path: string, expected: string): Problem[] {
  if (violation === undefined) return [];
  return [{ path: [path, violation.field].filter((part) => part !== '').join('.'), value: violation.value, expected }];
}
