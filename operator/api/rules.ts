/**
 * Cross-field validation rules and immutability rules.
 *
 * Each rule has two forms: CEL for the API server, and TypeScript for the operator and `openlake up`, which also report the invalid value.
 * test/kube/rules.test.ts tests every rule on a real API server.
 */
import { MINIMUM_MEMORY_BYTES } from '../../node/config/defaults.ts';
import type { PoolState } from '../../node/layout/next-layout.ts';
import type { ClusterSpec, OpenLakeCluster } from './cluster.ts';
import { MAX_NODES, type PoolSpec } from './pool.ts';
import { celQuantity, parseBytes } from './quantity.ts';
import type { RebalanceSpec } from './rebalance.ts';
import type { RemoteSpec } from './remotes.ts';
import type { PeerTlsSpec, S3TlsSpec } from './tls.ts';

export type Violation = { readonly field: string; readonly value: unknown };

export type Rule<Self> = {
  /** For the API server. `self` is the object that the rule validates. */
  readonly cel: string;
  /** The message of both forms. */
  readonly expected: string;
  /** The field that breaks the rule, relative to `self`, and its value. The field '' is `self` itself. */
  readonly broken: (self: Self) => Violation | undefined;
};

/** A transition rule: compares an updated resource with its previous version. */
export type Transition<Self> = {
  readonly cel: string;
  readonly expected: string;
  readonly broken: (self: Self, oldSelf: Self) => Violation | undefined;
};

export const poolsRules: readonly Rule<readonly PoolSpec[]>[] = [
  {
    cel: `self.map(p, p.nodes.count).sum() <= ${MAX_NODES}`,
    expected: `at most ${MAX_NODES} nodes in all pools together`,
    broken: (pools) => {
      const sum = pools.reduce((total, pool) => total + pool.nodes.count, 0);
      return sum > MAX_NODES ? { field: '', value: `${sum} nodes` } : undefined;
    },
  },
  {
    cel: `self.exists(p, !${celDecommission('p')})`,
    expected: 'at least one pool without decommission',
    broken: (pools) => (pools.every(({ decommission }) => decommission === true) ? { field: '', value: 'all decommissioned' } : undefined),
  },
];

export const rebalanceRules: readonly Rule<RebalanceSpec>[] = [
  {
    cel: `!has(self.ratePerSecond) || [${celQuantity('self.ratePerSecond')}].all(rate, rate.compareTo(quantity('1Mi')) >= 0 && rate.compareTo(quantity('1Ti')) <= 0)`,
    expected: 'a ratePerSecond from 1Mi to 1024Gi',
    broken: ({ ratePerSecond: value }) =>
      value === undefined || (parseBytes(value) >= 2 ** 20 && parseBytes(value) <= 2 ** 40) ? undefined : { field: 'ratePerSecond', value },
  },
];

export const poolRules: readonly Rule<PoolSpec>[] = [
  {
    cel: '!has(self.erasure) || self.erasure.parity < self.erasure.setSize',
    expected: 'a parity below setSize',
    broken: ({ erasure }) =>
      erasure !== undefined && erasure.parity >= erasure.setSize ? { field: 'erasure.parity', value: erasure.parity } : undefined,
  },
  {
    cel:
      '!has(self.erasure) || (self.nodes.count * (has(self.drives.directories) ? size(self.drives.directories.names) : ' +
      'has(self.drives.devices) ? size(self.drives.devices.paths) : 0)) % self.erasure.setSize == 0',
    expected: 'a setSize that divides the drives of the pool (nodes.count x drives per node)',
    broken: (pool) => {
      const drives = pool.nodes.count * drivesPerNode(pool);
      if (pool.erasure === undefined || drives % pool.erasure.setSize === 0) return undefined;
      return { field: 'erasure.setSize', value: `${pool.erasure.setSize} (with ${drives} drives)` };
    },
  },
];

export const nodesRules: readonly Rule<PoolSpec['nodes']>[] = [
  {
    cel: '!(has(self.names) && has(self.selector))',
    expected: 'names or a selector, not both',
    broken: (nodes) => (nodes.names !== undefined && nodes.selector !== undefined ? { field: 'names', value: nodes.names } : undefined),
  },
  {
    cel: '!has(self.names) || size(self.names) == self.count',
    expected: 'as many names as count',
    broken: ({ names, count }) =>
      names !== undefined && names.length !== count ? { field: 'names', value: `${names.length} names (count ${count})` } : undefined,
  },
];

export const drivesRules: readonly Rule<PoolSpec['drives']>[] = [
  {
    cel: 'has(self.directories) != has(self.devices)',
    expected: 'exactly one of directories and devices',
    broken: (drives) =>
      (drives.directories === undefined) === (drives.devices === undefined)
        ? { field: '', value: drives.devices === undefined ? undefined : 'both' }
        : undefined,
  },
  {
    cel: '!has(self.directories) || self.directories.names.all(n, self.directories.names.exists_one(x, x == n))',
    expected: 'unique names',
    broken: (drives) => repeated(drives.directories?.names, 'directories.names'),
  },
  {
    cel: '!has(self.devices) || self.devices.paths.all(n, self.devices.paths.exists_one(x, x == n))',
    expected: 'unique paths',
    broken: (drives) => repeated(drives.devices?.paths, 'devices.paths'),
  },
  {
    cel:
      "!has(self.spares) || self.spares.all(s, s.startsWith('/') == has(self.devices) && self.spares.exists_one(x, x == s) && " +
      '!(has(self.devices) && s in self.devices.paths) && !(has(self.directories) && s in self.directories.names))',
    expected: 'spares of the same kind as the other drives, each listed once',
    broken: ({ spares = [], directories, devices }) => {
      const all = [...(directories?.names ?? []), ...(devices?.paths ?? []), ...spares];
      const wrong = spares.find(
        (spare) => spare.startsWith('/') !== (devices !== undefined) || all.indexOf(spare) !== all.lastIndexOf(spare),
      );
      return wrong === undefined ? undefined : { field: 'spares', value: wrong };
    },
  },
];

export const networkRules: readonly Rule<ClusterSpec['network']>[] = [
  {
    cel: 'self.host',
    expected: 'true: nodes listen on their host addresses, which the pod network does not have',
    broken: ({ host }) => (host ? undefined : { field: 'host', value: host }),
  },
  {
    cel: 'self.s3Port != self.peerPort && self.s3Port != self.adminPort && self.peerPort != self.adminPort',
    expected: 'three different ports',
    broken: ({ s3Port, peerPort, adminPort }) =>
      new Set([s3Port, peerPort, adminPort]).size < 3 ? { field: '', value: { s3Port, peerPort, adminPort } } : undefined,
  },
  {
    cel: "!has(self.storageNetworks) || self.storageNetworks.all(entry, entry.contains(':') == self.storageNetworks[0].contains(':'))",
    expected: 'storageNetworks that are all IPv4 or all IPv6',
    broken: ({ storageNetworks: value = [] }) =>
      new Set(value.map((cidr) => cidr.includes(':'))).size > 1 ? { field: 'storageNetworks', value } : undefined,
  },
  {
    cel: '!has(self.rdmaClientNetworksTrusted) || !self.rdmaClientNetworksTrusted || has(self.rdmaClientNetworks)',
    expected: 'rdmaClientNetworks with the CIDR ranges to trust if rdmaClientNetworksTrusted is true',
    broken: ({ rdmaClientNetworksTrusted: isTrusted, rdmaClientNetworks: networks }) =>
      isTrusted === true && networks === undefined ? { field: 'rdmaClientNetworks', value: undefined } : undefined,
  },
  {
    cel: `!has(self.receiveWindow) || [${celQuantity('self.receiveWindow')}].all(window, window.compareTo(quantity('1M')) >= 0 && window.compareTo(quantity('1Ti')) <= 0)`,
    expected: 'a receiveWindow from 1M to 1024Gi',
    broken: ({ receiveWindow: value }) =>
      value === undefined || (parseBytes(value) >= 1e6 && parseBytes(value) <= 2 ** 40) ? undefined : { field: 'receiveWindow', value },
  },
];

export const rdmaRules: readonly Rule<ClusterSpec['transport']['rdma']>[] = [
  {
    cel: "!has(self.resources) || self.resource == 'None'",
    expected: 'resource or resources, not both',
    broken: ({ resource, resources }) =>
      resources === undefined || resource === 'None' ? undefined : { field: 'resource', value: resource },
  },
];

export const ioRules: readonly Rule<ClusterSpec['io']>[] = [
  {
    cel: `${celQuantity('self.memory')}.compareTo(quantity('64Mi')) >= 0`,
    expected: 'at least 64Mi of memory',
    broken: ({ memory }) => (parseBytes(memory) >= MINIMUM_MEMORY_BYTES ? undefined : { field: 'memory', value: memory }),
  },
  ...(['cacheBytesPerDay', 'discardBytesPerSecond'] as const).map(
    (field): Rule<ClusterSpec['io']> => ({
      cel: `!has(self.${field}) || ${celQuantity(`self.${field}`)}.compareTo(quantity('8Pi')) < 0`,
      expected: `a ${field} below 8Pi`,
      broken: ({ [field]: value = '0' }) => (Number.isNaN(parseBytes(value)) ? { field, value } : undefined),
    }),
  ),
];

export const serviceRules: readonly Rule<ClusterSpec['service']>[] = [
  {
    cel: '!has(self.domains) || !has(self.websiteDomains) || !self.websiteDomains.exists(n, n in self.domains)',
    expected: 'websiteDomains that are not in domains: a name is either an S3 endpoint or a website endpoint',
    broken: ({ domains, websiteDomains }) => {
      const shared = websiteDomains?.find((name) => domains?.includes(name) === true);
      return shared === undefined ? undefined : { field: 'websiteDomains', value: shared };
    },
  },
];

export const podRules: readonly Rule<ClusterSpec['pod']>[] = [
  {
    cel: "!has(self.env) || self.env.all(e, e.name != 'NODE_NAME')",
    expected: 'a variable other than NODE_NAME, which is reserved',
    broken: ({ env }) => (env?.some(({ name }) => name === 'NODE_NAME') === true ? { field: 'env', value: 'NODE_NAME' } : undefined),
  },
  {
    cel: "!has(self.localhostProfile) || (has(self.seccompProfile) && self.seccompProfile == 'Localhost')",
    expected: 'localhostProfile only if seccompProfile is Localhost',
    broken: ({ seccompProfile, localhostProfile }) =>
      localhostProfile === undefined || seccompProfile === 'Localhost' ? undefined : { field: 'seccompProfile', value: seccompProfile },
  },
];

export const encryptionRules: readonly Rule<ClusterSpec['encryption']>[] = [
  {
    cel: '!has(self.kms) || has(self.kms.tokenSecretRef) || has(self.kms.kubernetesAuth)',
    expected: 'kms with tokenSecretRef or kubernetesAuth, which nodes use to authenticate to Vault',
    broken: ({ kms }) =>
      kms !== undefined && kms.tokenSecretRef === undefined && kms.kubernetesAuth === undefined ? { field: 'kms', value: kms } : undefined,
  },
];

export const remoteRules: readonly Rule<RemoteSpec>[] = [
  {
    cel: "has(self.endpoint) || self.provider in ['AWS', 'GCS']",
    expected: 'an endpoint, which only the providers AWS and GCS can omit',
    broken: ({ endpoint, provider }) =>
      endpoint !== undefined || provider === 'AWS' || provider === 'GCS' ? undefined : { field: 'endpoint', value: undefined },
  },
  {
    cel: '[has(self.credentials.secretRef), has(self.credentials.webIdentity), has(self.credentials.anonymous) && self.credentials.anonymous].exists_one(way, way)',
    expected: 'credentials with either secretRef, webIdentity or anonymous: true',
    broken: ({ credentials }) => {
      const ways = [credentials.secretRef, credentials.webIdentity, credentials.anonymous].filter(Boolean);
      return ways.length === 1 ? undefined : { field: 'credentials', value: credentials };
    },
  },
];

export const s3TlsRules: readonly Rule<S3TlsSpec>[] = [
  {
    cel: '!(has(self.secretRef) && has(self.issuerRef))',
    expected: 'secretRef or issuerRef, not both',
    broken: ({ secretRef, issuerRef }) =>
      secretRef !== undefined && issuerRef !== undefined ? { field: 'issuerRef', value: issuerRef.name } : undefined,
  },
];

export const peerTlsRules: readonly Rule<PeerTlsSpec>[] = [
  {
    cel: "self.mode == 'Disabled' || has(self.secretRef) || !(has(self.caSecretRef) || has(self.name))",
    expected: "secretRef with the name of the certificate's Secret if caSecretRef or name is set",
    broken: ({ mode, secretRef, caSecretRef, name }) =>
      mode === 'Disabled' || secretRef !== undefined || (caSecretRef ?? name) === undefined
        ? undefined
        : { field: 'secretRef', value: undefined },
  },
];

export const networkTransitions: readonly Transition<ClusterSpec['network']>[] = [
  {
    cel: 'self.peerPort == oldSelf.peerPort',
    expected: 'no change: peerPort is immutable, because a rolling restart would partition the nodes',
    broken: (self, old) => (self.peerPort === old.peerPort ? undefined : { field: 'peerPort', value: self.peerPort }),
  },
];

export const specTransitions: readonly Transition<ClusterSpec>[] = [
  {
    cel: 'self.region == oldSelf.region',
    expected: 'no change: region is immutable',
    broken: (self, old) => (self.region === old.region ? undefined : { field: 'region', value: self.region }),
  },
];

const WITHOUT_DATA: readonly PoolState[] = ['Pending', 'Decommissioned'];
const IRREVERSIBLE: readonly PoolState[] = ['Decommissioning', 'Decommissioned'];

/** Rules of the entire resource, because they depend on its status. */
export const resourceTransitions: readonly Transition<OpenLakeCluster>[] = [
  {
    cel: `oldSelf.spec.pools.all(o, self.spec.pools.exists(n, n.name == o.name) || ${celHasState(WITHOUT_DATA)})`,
    expected: 'every pool that is in use: set decommission, and remove the pool once its state is Decommissioned',
    broken: (self, old) => {
      const names = old.spec.pools.map(({ name }) => name);
      const gone = names.filter((name) => !self.spec.pools.some((pool) => pool.name === name) && !hasState(old, name, WITHOUT_DATA));
      return gone.length === 0 ? undefined : { field: 'spec.pools', value: `without ${gone.join(', ')}` };
    },
  },
  {
    cel:
      `oldSelf.spec.pools.all(o, !${celDecommission('o')} || !${celHasState(IRREVERSIBLE)} || ` +
      `self.spec.pools.all(n, n.name != o.name || ${celDecommission('n')}))`,
    expected: 'no change: a decommission that has begun cannot be canceled',
    broken: (self, old) => {
      const begun = old.spec.pools.filter(({ name, decommission }) => decommission === true && hasState(old, name, IRREVERSIBLE));
      const index = self.spec.pools.findIndex(
        ({ name, decommission }) => decommission !== true && begun.some((pool) => pool.name === name),
      );
      return index < 0 ? undefined : { field: `spec.pools[${index}].decommission`, value: self.spec.pools[index]?.decommission };
    },
  },
];

export const poolTransitions: readonly Transition<PoolSpec>[] = [
  {
    cel: 'self.nodes.count == oldSelf.nodes.count',
    expected: 'no change: count is immutable',
    broken: (self, old) => (self.nodes.count === old.nodes.count ? undefined : { field: 'nodes.count', value: self.nodes.count }),
  },
  {
    cel:
      'has(self.drives.directories) == has(oldSelf.drives.directories) && ' +
      '(!has(self.drives.directories) || (self.drives.directories.parent == oldSelf.drives.directories.parent && ' +
      'self.drives.directories.names == oldSelf.drives.directories.names)) && ' +
      '(!has(self.drives.devices) || self.drives.devices.paths == oldSelf.drives.devices.paths)',
    expected: 'no change: drives are immutable',
    broken: (self, old) => {
      const places = drivePlaces(self);
      return places.join('\n') === drivePlaces(old).join('\n') ? undefined : { field: 'drives', value: places };
    },
  },
  {
    // Field by field, so that an unknown one can be removed.
    cel:
      'has(self.erasure) == has(oldSelf.erasure) && (!has(self.erasure) || (self.erasure.setSize == oldSelf.erasure.setSize && ' +
      'self.erasure.parity == oldSelf.erasure.parity && has(self.erasure.writeQuorum) == has(oldSelf.erasure.writeQuorum) && ' +
      '(!has(self.erasure.writeQuorum) || self.erasure.writeQuorum == oldSelf.erasure.writeQuorum)))',
    expected: 'no change: erasure is immutable',
    broken: (self, old) =>
      self.erasure?.setSize === old.erasure?.setSize &&
      self.erasure?.parity === old.erasure?.parity &&
      self.erasure?.writeQuorum === old.erasure?.writeQuorum
        ? undefined
        : { field: 'erasure', value: self.erasure },
  },
  {
    cel: 'self.weight == oldSelf.weight',
    expected: 'no change: weight is immutable',
    broken: (self, old) => (self.weight === old.weight ? undefined : { field: 'weight', value: self.weight }),
  },
];

/** How many drives each node of the pool has. */
export function drivesPerNode(pool: PoolSpec): number {
  return drivePlaces(pool).length;
}

/** Paths of a node's directories or devices, in slot order. */
export function drivePlaces(pool: PoolSpec): string[] {
  const { directories, devices } = pool.drives;
  if (directories !== undefined) return directories.names.map((name) => `${directories.parent}/${name}`);
  return [...(devices?.paths ?? [])];
}

function celDecommission(pool: string): string {
  return `(has(${pool}.decommission) && ${pool}.decommission)`;
}

/** Whether the pool `o` had one of these states. */
function celHasState(states: readonly PoolState[]): string {
  const list = states.map((state) => `'${state}'`).join(', ');
  return `(has(oldSelf.status) && has(oldSelf.status.pools) && oldSelf.status.pools.exists(s, s.name == o.name && s.state in [${list}]))`;
}

function hasState({ status }: OpenLakeCluster, pool: string, states: readonly PoolState[]): boolean {
  return status?.pools?.some(({ name, state }) => name === pool && states.includes(state)) === true;
}

function repeated(list: readonly string[] | undefined, field: string): Violation | undefined {
  const twice = list?.find((item, index) => list.indexOf(item) !== index);
  return twice === undefined ? undefined : { field, value: twice };
}
