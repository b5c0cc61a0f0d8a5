/**
 * The combinations of valid fields with which a storage pod or a guard cannot run. Pure: `plan` prints them, and the operator starts no
 * rollout with one.
 */
import type { Problem } from '../../../node/config/check.ts';
import { leastPinnedBytes, mostCores } from '../../../node/config/memory-need.ts';
import { nearestKey } from '../../../node/config/nearest-key.ts';
import { SKIP_HOST_CHECKS } from '../../api/annotations.ts';
import type { ClusterSpec } from '../../api/cluster.ts';
import { consolePortOf, publicUrlsOf } from '../../api/console.ts';
import { readQuantity } from '../../api/quantity.ts';
import { drivesPerNode } from '../../api/rules.ts';
import { OVERHEAD_MEBIBYTES, podMebibytes } from '../../desired/daemonset.ts';
import { checkQuantities } from './check-quantities.ts';

const MIB = 2 ** 20;

/** An idle Node.js process does not start in less. */
const GUARD_MEBIBYTES = 16;

const STANDARD_RESOURCES = ['cpu', 'memory', 'ephemeral-storage'];

/** Linux's default for `net.ipv4.ip_unprivileged_port_start`. */
const FIRST_UNPRIVILEGED_PORT = 1024;

const KUBERNETES_PORTS: Readonly<Record<number, string>> = {
  10248: 'the kubelet',
  10249: 'kube-proxy',
  10250: 'the kubelet',
  10256: 'kube-proxy',
};

type Resources = NonNullable<ClusterSpec['pod']['resources']>;

/** `annotations` are those of the resource. A malformed quantity hides the other conflicts. */
export function findConflicts(spec: ClusterSpec, annotations: Readonly<Record<string, string>> = {}): readonly Problem[] {
  const malformed = checkQuantities(spec);
  if (malformed.length > 0) return malformed;
  const ofHosts =
    annotations[SKIP_HOST_CHECKS] === 'true' ? [] : [...portConflicts(spec), ...engineConflicts(spec), ...rdmaConflicts(spec)];
  const unless = ` (if your hosts allow this, set the annotation ${SKIP_HOST_CHECKS}=true)`;
  return [
    ...memoryConflicts(spec),
    ...resourceConflicts('spec.pod.resources', spec.pod.resources),
    ...guardConflicts(spec),
    ...consoleConflicts(spec),
    ...ofHosts.map((problem) => ({ ...problem, expected: problem.expected + unless })),
  ];
}

/** What a pod can run with only if its host is prepared for it, which nothing in Kubernetes shows. */
export function hostRequirements(spec: ClusterSpec): readonly string[] {
  const { pod, io } = spec;
  if (!pod.runAsUser) return [];
  const locking = [...(io.engine === 'Uring' ? ['io.engine: Uring'] : []), ...(usesRdma(spec) ? ['RDMA'] : [])];
  const drives = `pod.runAsUser is ${pod.runAsUser}: that user must be able to write to the drives`;
  const memory = `with pod.runAsUser, the container runtime needs LimitMEMLOCK=infinity for the locked memory of ${locking.join(' and ')}`;
  return locking.length === 0 ? [drives] : [drives, memory];
}

const amountOf = (quantity: string | number): number => readQuantity(String(quantity).trim());

/** Kubernetes takes 0 for no limit. */
function limitOf(resources: Resources | undefined, name: string): number {
  return amountOf(resources?.limits?.[name] ?? 0) || Number.POSITIVE_INFINITY;
}

function memoryConflicts(spec: ClusterSpec): Problem[] {
  const { io, pod, pools } = spec;
  const cpus = io.cores === 'Auto' ? Math.ceil(limitOf(pod.resources, 'cpu')) : Number.POSITIVE_INFINITY;
  const cores = Math.min(cpus, mostCores(io.cores === 'Auto' ? 'auto' : io.cores, Math.max(...pools.map(drivesPerNode))));
  const pinnedMebibytes = usesRdma(spec) ? leastPinnedBytes(cores) / MIB : 0;
  const needs = [
    { mebibytes: podMebibytes(io), use: `spec.io.memory (${io.memory})`, field: 'spec.io.memory' },
    { mebibytes: pinnedMebibytes + OVERHEAD_MEBIBYTES, use: `the RDMA endpoints of ${cores} cores`, field: 'spec.io.cores' },
  ];
  const { mebibytes, use, field } = needs.reduce((most, need) => (need.mebibytes > most.mebibytes ? need : most));
  if (limitOf(pod.resources, 'memory') >= mebibytes * MIB) return [];
  const expected = `at least ${mebibytes}Mi, for ${use} and ${OVERHEAD_MEBIBYTES}Mi for the runtime; raise the limit or lower ${field}`;
  return [{ path: 'spec.pod.resources.limits.memory', value: pod.resources?.limits?.['memory'], expected }];
}

function guardConflicts({ disruption: { guard, guardPod } }: ClusterSpec): Problem[] {
  if (!guard) return [];
  const place = 'spec.disruption.guardPod.resources';
  const small = {
    path: `${place}.limits.memory`,
    value: guardPod?.resources?.limits?.['memory'],
    expected: `at least ${GUARD_MEBIBYTES}Mi`,
  };
  return [
    ...(limitOf(guardPod?.resources, 'memory') < GUARD_MEBIBYTES * MIB ? [small] : []),
    ...resourceConflicts(place, guardPod?.resources),
  ];
}

/** What the API server refuses in a container. */
function resourceConflicts(place: string, { requests = {}, limits = {} }: Resources = {}): Problem[] {
  return Object.entries({ requests, limits }).flatMap(([kind, quantities]) =>
    Object.entries(quantities).flatMap(([name, value]) => {
      const expected = expectedAmount(name, value) ?? (kind === 'requests' ? expectedRequest(name, value, limits[name]) : undefined);
      return expected === undefined ? [] : [{ path: `${place}.${kind}.${name}`, value, expected }];
    }),
  );
}

function expectedAmount(name: string, value: string | number): string | undefined {
  const amount = amountOf(value);
  if (amount < 0) return 'a quantity that is not negative';
  if (STANDARD_RESOURCES.includes(name)) return undefined;
  if (name.includes('/')) return Number.isInteger(amount) ? undefined : 'a whole number of devices';
  const [, pageSize] = /^hugepages-(.+)$/.exec(name) ?? [];
  if (pageSize !== undefined) return amount % amountOf(pageSize) === 0 ? undefined : `a multiple of the page size, ${pageSize}`;
  const nearest = nearestKey(name, STANDARD_RESOURCES);
  if (nearest !== undefined) return `${nearest} (the nearest known resource)`;
  return `the resource ${STANDARD_RESOURCES.join(', ')}, hugepages-SIZE, or one with a domain`;
}

function expectedRequest(name: string, request: string | number, limit: string | number | undefined): string | undefined {
  if (STANDARD_RESOURCES.includes(name))
    return limit !== undefined && amountOf(request) > amountOf(limit) ? `at most limits.${name}, which is ${limit}` : undefined;
  const isEqual = limit !== undefined && amountOf(request) === amountOf(limit);
  return isEqual ? undefined : `the same amount in limits.${name}, because huge pages and devices cannot be overcommitted`;
}

/** The rules of the CRD compare the URLs as text. */
function consoleConflicts(spec: ClusterSpec): Problem[] {
  if (!spec.console.enabled) return [];
  const { url, s3Url } = publicUrlsOf(spec.console);
  const urls = Object.entries({ url, s3Url, 'oidc.issuer': spec.console.oidc?.issuer });
  const invalid = urls.filter(([, value]) => value !== undefined && !URL.canParse(value));
  if (invalid.length > 0) return invalid.map(([field, value]) => ({ path: `spec.console.${field}`, value, expected: 'a valid URL' }));
  if (url === undefined || s3Url === undefined || new URL(url).origin !== new URL(s3Url).origin) return [];
  return [{ path: 'spec.console.s3Url', value: s3Url, expected: `another host or port than the console's URL, ${url}` }];
}

/** Only pods with raw devices are privileged. */
const areAllPrivileged = ({ pools }: ClusterSpec): boolean => pools.every(({ drives }) => drives.devices !== undefined);

function portConflicts(spec: ClusterSpec): Problem[] {
  const { s3Port, peerPort, adminPort } = spec.network;
  const consolePort = spec.console.port === undefined ? undefined : consolePortOf(spec);
  const ports = { 'network.s3Port': s3Port, 'network.peerPort': peerPort, 'network.adminPort': adminPort, 'console.port': consolePort };
  const mayBindAll = areAllPrivileged(spec) && !spec.pod.runAsUser;
  return Object.entries(ports).flatMap(([field, value]): Problem[] => {
    if (value === undefined) return [];
    const [path, owner] = [`spec.${field}`, KUBERNETES_PORTS[value]];
    if (owner !== undefined) return [{ path, value, expected: `a port that ${owner} does not use on each host` }];
    if (value >= FIRST_UNPRIVILEGED_PORT || mayBindAll) return [];
    return [{ path, value, expected: `${FIRST_UNPRIVILEGED_PORT} or higher, because storage pods lack the capability NET_BIND_SERVICE` }];
  });
}

function engineConflicts(spec: ClusterSpec): Problem[] {
  if (spec.io.engine !== 'Uring' || spec.pod.seccompProfile !== 'RuntimeDefault' || areAllPrivileged(spec)) return [];
  const expected = 'Auto or Poll, because spec.pod.seccompProfile is RuntimeDefault, which blocks io_uring';
  return [{ path: 'spec.io.engine', value: spec.io.engine, expected }];
}

function rdmaConflicts(spec: ClusterSpec): Problem[] {
  if (spec.network.rdma !== 'Required' || requestsDevices(spec) || areAllPrivileged(spec)) return [];
  const expected = 'Auto, or a device in spec.transport.rdma.resource or resources, without which a pod cannot open an RDMA NIC';
  return [{ path: 'spec.network.rdma', value: spec.network.rdma, expected }];
}

function requestsDevices({ transport: { rdma }, pod }: ClusterSpec): boolean {
  const names = Object.keys(pod.resources?.limits ?? {});
  return rdma.resource !== 'None' || rdma.resources !== undefined || names.some((name) => name.includes('/'));
}

function usesRdma(spec: ClusterSpec): boolean {
  const { rdma, rdmaLinks } = spec.network;
  return rdma === 'Required' || (requestsDevices(spec) && (rdma !== 'Off' || rdmaLinks !== 'Off'));
}
