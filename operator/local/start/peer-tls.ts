/**
 * The mTLS certificates of a local cluster. The directory DIR/secrets/NAME replaces the Secret NAME, with a file for each key.
 *
 * They are read at each start. All nodes start together, so TLS changes need no staged rollout as on Kubernetes. If the certificates are
 * unusable, nodes keep those of the last start.
 */
import { readPeerTls as readNodePeerTls } from '../../../node/config/peer-tls.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { PeerTlsSettings } from '../../desired/peer-tls.ts';
import { desiredPeerSecret } from '../../desired/tls-mode.ts';
import { planCertificates } from '../../plan/peer-tls/certificates.ts';
import type { DataPaths } from '../directory/paths.ts';
import { readNodeConfigs } from '../directory/rebuild.ts';
import { LocalError } from '../local-error.ts';
import { describeFolders, readSecretFolders } from './secret-folders.ts';

export type PeerTlsSource = {
  readonly paths: DataPaths;
  readonly memberIds: readonly number[];
  readonly nowMs: number;
  /** Gets a message if earlier certificates are used. */
  readonly note?: (line: string) => void;
};

/** The TLS settings of the nodes; undefined if the resource asks for none. Throws LocalError if no certificates can be used. */
export function readPeerTls(cluster: OpenLakeCluster, from: PeerTlsSource): PeerTlsSettings | undefined {
  const { mode, caSecretRef } = cluster.spec.tls.peer;
  const names = [desiredPeerSecret(cluster), caSecretRef?.name].filter((name) => name !== undefined);
  const secrets = readSecretFolders(from.paths, names);
  const { memberIds, nowMs } = from;
  const found = planCertificates(cluster, { secrets, nowMs, memberIds, appliedName: undefined });
  if (found.kind === 'off') return undefined;
  const nodeMode = mode === 'Require' ? 'require' : 'accept';
  if (found.kind === 'known') return { ...found.parts, name: found.name, mode: nodeMode };
  const reason = `${found.finding.message}\n${describeFolders(from.paths, names)}`;
  const last = readLast(from);
  if (last === undefined) throw new LocalError(`Cannot start: ${reason}`);
  from.note?.(`the nodes keep the certificates of the last start, because the new ones are invalid: ${reason.replace('\n', '. ')}`);
  return { ...last, mode: nodeMode };
}

/** The certificates of the last start, if they are still valid. */
function readLast({ paths, nowMs }: PeerTlsSource): Omit<PeerTlsSettings, 'mode'> | undefined {
  for (const config of readNodeConfigs(paths)) {
    const read = readNodePeerTls(config);
    if (read.kind === 'invalid' || read.tls?.name === undefined || (read.notAfterMs ?? 0) <= nowMs) continue;
    const { certificate, key, ca } = read.tls;
    return { certificate, key, ca, name: read.tls.name };
  }
  return undefined;
}
