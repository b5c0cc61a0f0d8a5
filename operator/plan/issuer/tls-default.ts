/**
 * Decides what the mode `Auto` means for a cluster: `Require`, unless it ran before that was the default.
 *
 * The spec cannot tell, because the API server fills in defaults again when a resource is replaced or restored. So the decision is kept in
 * the status, and as a label on the Secrets that outlive the resource. Any one of them suffices.
 */
import { CLUSTER_ID_LABEL, MASTER_KEY_LABEL, TLS_DEFAULT_LABEL } from '../../api/annotations.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { REQUEST_LABEL } from '../../desired/s3-certificate.ts';
import { s3SecretName, type TlsDefaults } from '../../desired/tls-mode.ts';
import type { Identity } from '../secrets/identity.ts';
import type { Snapshot } from '../snapshot.ts';

export function decideTlsDefaults(
  snapshot: Snapshot,
  of: { readonly resource: OpenLakeCluster; readonly identity: Identity },
): TlsDefaults {
  const { cluster, secrets, applied, appliedClusterId } = snapshot;
  const { clusterId, recorded } = of.identity;
  // Right after spec.adopt is set, the status still describes the resource's first, empty cluster.
  const status = (cluster.status.clusterId ?? clusterId) === clusterId ? cluster.status : undefined;
  const own = secrets.filter(({ labels }) => labels[CLUSTER_ID_LABEL] === clusterId || labels[MASTER_KEY_LABEL] === clusterId);
  if (status?.tlsDefault !== undefined || own.some(({ labels }) => labels[TLS_DEFAULT_LABEL] === 'Require'))
    return { tlsDefault: 'Require' };
  const hasRestoredKeys = of.resource.spec.adopt !== undefined && own.some(({ labels }) => labels[MASTER_KEY_LABEL] === clusterId);
  const hasRun = recorded.members.length > 0 || status?.members !== undefined || appliedClusterId === clusterId || hasRestoredKeys;
  if (!hasRun) return { tlsDefault: 'Require' };
  // Such a cluster may have accepted TLS by default. If its status was lost, the Secret from cert-manager shows that.
  const isRequested = secrets.find(({ name }) => name === s3SecretName(cluster))?.labels[REQUEST_LABEL] !== undefined;
  const wasInUse = status?.members === undefined && isRequested && (appliedClusterId !== clusterId || applied?.s3Tls !== undefined);
  return { s3Certificate: status?.s3Certificate ?? (wasInUse ? 'CertManager' : undefined) };
}
