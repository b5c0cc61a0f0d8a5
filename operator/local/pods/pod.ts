/**
 * Turns a DaemonSet into the processes that run as its pods on this machine.
 *
 * It does what the scheduler does (a pod for each node that the affinity names) and the kubelet (environment, `$(NAME)` in arguments,
 * volumes). A process has no mounts of its own, so paths of volumes are replaced by folders of the data directory, in arguments and in the
 * configuration.
 */
import path from 'node:path';
import type { V1Container, V1DaemonSet, V1PodSpec, V1Probe } from '@kubernetes/client-node';
import { describeProblem } from '../../../node/config/check.ts';
import { parseNodeConfig } from '../../../node/config/load.ts';
import { renderNodeConfig } from '../../../node/config/render.ts';
import { programFile } from '../../../node/runtime/installation.ts';
import type { PortOffsets } from '../../desired/config.ts';
import type { DataPaths } from '../directory/paths.ts';
import { type HttpProbe, httpProbe } from '../process/probe.ts';

export type LocalPod = {
  readonly name: string;
  readonly command: string;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly logFile: string;
  readonly graceMs: number;
  readonly startupProbe: HttpProbe;
  readonly livenessProbe: HttpProbe;
  readonly readinessProbe: HttpProbe;
  readonly mounts: readonly Mount[];
  /** How much of the disk each drive may use. */
  readonly driveBytes?: number | undefined;
};

/** A path inside the pod, and the local directory that it maps to. */
export type Mount = { readonly inside: string; readonly outside: string; readonly secret: string | undefined };

export type PodHost = {
  readonly paths: DataPaths;
  /** The address of each node, by name. */
  readonly addresses: ReadonlyMap<string, string>;
  readonly portOffsets?: PortOffsets | undefined;
  /** Replaces /app in the image: a checkout, or an installed package. */
  readonly applicationRoot: string;
  /** Replaces the command `node`. */
  readonly nodeBinary: string;
  readonly driveBytes?: number | undefined;
};

/** Throws if the DaemonSet uses a feature that a local process cannot provide. */
export function podsOf(daemonSet: V1DaemonSet, host: PodHost): LocalPod[] {
  const spec = daemonSet.spec?.template.spec;
  const container = spec?.containers[0];
  if (spec === undefined || container === undefined)
    throw new Error(`Cannot run DaemonSet ${daemonSet.metadata?.name}: it has no container`);
  return scheduledNodes(spec).map((nodeName) => localPod({ spec, container }, { nodeName, host }));
}

function scheduledNodes(spec: V1PodSpec): string[] {
  const terms = spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
  return terms.flatMap((term) => (term.matchFields ?? []).flatMap((field) => (field.key === 'metadata.name' ? (field.values ?? []) : [])));
}

function localPod(
  template: { readonly spec: V1PodSpec; readonly container: V1Container },
  place: { readonly nodeName: string; readonly host: PodHost },
): LocalPod {
  const { spec, container } = template;
  const { nodeName, host } = place;
  const address = host.addresses.get(nodeName);
  if (address === undefined) throw new Error(`Cannot run a pod on node ${nodeName}: it has no address`);
  const { startupProbe, livenessProbe, readinessProbe } = container;
  if (startupProbe === undefined || livenessProbe === undefined || readinessProbe === undefined) {
    throw new Error(`Cannot run a pod on node ${nodeName}: container ${container.name} lacks a probe`);
  }
  const probe = (given: V1Probe): HttpProbe => httpProbe(given, address, host.portOffsets?.[nodeName]);
  const mounts = podMounts(template, place);
  const env = { ...podEnvironment(container, { nodeName, mounts }), OPENLAKE_PLATFORM: 'local' };
  const inside = (text: string): string =>
    mapPath(expand(text, env), [...mounts, { inside: '/app', outside: host.applicationRoot, secret: undefined }]);
  const [command = '', ...rest] = [...(container.command ?? []), ...(container.args ?? [])].map(inside);
  return {
    name: nodeName,
    command: command === 'node' ? host.nodeBinary : command,
    args: rest.map(programFile),
    env,
    logFile: host.paths.node(nodeName).log,
    graceMs: (spec.terminationGracePeriodSeconds ?? 30) * 1000,
    startupProbe: probe(startupProbe),
    livenessProbe: probe(livenessProbe),
    readinessProbe: probe(readinessProbe),
    mounts,
    driveBytes: host.driveBytes,
  };
}

function podMounts(
  template: { readonly spec: V1PodSpec; readonly container: V1Container },
  place: { readonly nodeName: string; readonly host: PodHost },
): Mount[] {
  const folders = place.host.paths.node(place.nodeName);
  return (template.container.volumeMounts ?? []).flatMap((mount) => {
    const volume = template.spec.volumes?.find((candidate) => candidate.name === mount.name);
    if (volume?.secret?.secretName !== undefined)
      return { inside: mount.mountPath, outside: folders.config, secret: volume.secret.secretName };
    if (volume?.hostPath !== undefined) return { inside: mount.mountPath, outside: folders.drives, secret: undefined };
    if (volume?.emptyDir !== undefined)
      return { inside: mount.mountPath, outside: path.join(folders.root, volume.name), secret: undefined };
    // There is no API server here for which a pod could have a token.
    if (volume?.projected !== undefined) return [];
    throw new Error(`Cannot mount volume ${mount.name} at ${mount.mountPath}: expected a Secret, a hostPath or an emptyDir`);
  });
}

function podEnvironment(
  container: V1Container,
  { nodeName, mounts }: { readonly nodeName: string; readonly mounts: readonly Mount[] },
): Record<string, string> {
  const entries = (container.env ?? []).map(({ name, value, valueFrom }): [string, string] => {
    if (value !== undefined) return [name, mapPath(value, mounts)];
    if (valueFrom?.fieldRef?.fieldPath === 'spec.nodeName') return [name, nodeName];
    throw new Error(`Cannot set ${name} from ${JSON.stringify(valueFrom)}: expected a value or the field spec.nodeName`);
  });
  return Object.fromEntries(entries);
}

/** Replaces $(NAME) as Kubernetes does: unknown names stay as they are, and $$(NAME) becomes $(NAME). */
export function expand(text: string, env: Readonly<Record<string, string>>): string {
  return text.replace(/\$(\$?)\(([A-Za-z_][A-Za-z0-9_]*)\)/g, (whole: string, escaped: string, name: string) =>
    escaped === '' ? (env[name] ?? whole) : `$(${name})`,
  );
}

/** A path of the pod as a path of this machine. Other text stays as it is. */
export function mapPath(text: string, mounts: readonly Mount[]): string {
  const mount = mounts.find(({ inside }) => text === inside || text.startsWith(`${inside}/`));
  return mount === undefined ? text : path.join(mount.outside, text.slice(mount.inside.length));
}

/** The configuration of a node with paths of this machine. Throws if it is invalid. */
export function mapConfig(
  text: string,
  { mounts, limitOf = () => undefined }: Pick<LocalPod, 'mounts'> & { readonly limitOf?: (folder: string) => number | undefined },
): string {
  const result = parseNodeConfig(text);
  if (result.kind === 'invalid') throw new Error(`Cannot map a configuration: ${result.problems.map(describeProblem).join('; ')}`);
  const drives = result.config.drives.map((drive) => {
    if (drive.path === undefined) return drive;
    const folder = mapPath(drive.path, mounts);
    const capacity_bytes = limitOf(folder);
    return { ...drive, path: folder, ...(capacity_bytes === undefined ? {} : { capacity_bytes }) };
  });
  const { peer_tls, s3_tls } = result.config;
  const certificates = {
    ...(peer_tls === undefined
      ? {}
      : { peer_tls: { ...peer_tls, ...mapFiles(peer_tls, mounts), ca_file: mapPath(peer_tls.ca_file, mounts) } }),
    ...(s3_tls === undefined ? {} : { s3_tls: { ...s3_tls, ...mapFiles(s3_tls, mounts) } }),
  };
  return renderNodeConfig({ ...result.config, drives, ...certificates });
}

type CertificateFiles = { readonly certificate_file: string; readonly key_file: string };

function mapFiles({ certificate_file, key_file }: CertificateFiles, mounts: readonly Mount[]): CertificateFiles {
  return { certificate_file: mapPath(certificate_file, mounts), key_file: mapPath(key_file, mounts) };
}
