/**
 * Requests the S3 certificate from cert-manager if the resource references no Secret.
 *
 * A resource that does not specify TLS gets it only if the cluster is new and cert-manager is installed. That decision is recorded in the
 * status, so installing cert-manager later changes no cluster.
 */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { ClusterStatus } from '../../api/status.ts';
import { certificateRequest, REQUEST_LABEL } from '../../desired/s3-certificate.ts';
import { type DesiredS3Tls, s3SecretName } from '../../desired/s3-tls-mode.ts';
import type { Draft } from '../draft.ts';
import type { Snapshot } from '../snapshot.ts';
import type { S3CertificatePlan } from './find-certificate.ts';

/** `CertManager` if TLS is enabled by default for this cluster; otherwise undefined. */
export function decideSource({ snapshot }: Draft, { spec }: OpenLakeCluster): ClusterStatus['s3Certificate'] {
  const { cluster, applied, platform, pods, secrets } = snapshot;
  if (cluster.status.s3Certificate !== undefined) return cluster.status.s3Certificate;
  const { mode, secretRef, issuerRef } = spec.tls.s3;
  if (mode !== 'Auto' || secretRef !== undefined || issuerRef !== undefined) return undefined;
  const isNew = cluster.status.members === undefined && applied === undefined && pods.length === 0 && spec.adopt === undefined;
  if (isNew) return platform?.hasCertManager === true ? 'CertManager' : undefined;
  // If the status was lost: only a cluster that had decided so has this Secret and uses it.
  const isLost = cluster.status.members === undefined && applied?.s3Tls !== undefined;
  return isLost && isMadeByRequest(secrets, cluster.name) ? 'CertManager' : undefined;
}

/**
 * Requests the certificate while it is missing, covers other names, or is not being renewed. Returns its state; a pending certificate is
 * not an error.
 */
export function requestCertificate(
  { snapshot, actions, status }: Draft,
  from: {
    readonly resource: OpenLakeCluster;
    readonly desired: Extract<DesiredS3Tls, { kind: 'on' }>;
    readonly found: S3CertificatePlan;
  },
): S3CertificatePlan {
  const { resource, desired, found } = from;
  const { cluster, platform, secrets } = snapshot;
  const title = `Secret ${cluster.namespace}/${desired.secretName}`;
  const secret = secrets.find(({ name }) => name === desired.secretName);
  if (secret !== undefined && !isMadeByRequest(secrets, cluster.name)) {
    const message = `${title} exists and was not requested by this resource: rename or delete it, or reference it in spec.tls.s3.secretRef`;
    return { kind: 'wrong', finding: { status: false, reason: 'CertificateInvalid', message } };
  }
  if (platform?.hasCertManager !== true) {
    if (secret !== undefined) return found;
    const message = 'spec.tls.s3.secretRef is not set, and cert-manager, which could issue a certificate, is not installed';
    return { kind: 'wrong', finding: { status: false, reason: 'CertificateMissing', message } };
  }
  const members = status.members.map(({ member }) => member);
  // Members are chosen in the first pass. Where nothing waits for the certificate, it is asked for once, with their names.
  if (members.length > 0 || (!desired.isDefault && found.kind !== 'known')) {
    const { hash, objects } = certificateRequest(resource, members);
    const isSettled = secret?.labels[REQUEST_LABEL] === hash && found.finding.reason === 'CertificatesFound';
    if (!isSettled || snapshot.isRequestOrphaned === true) actions.push({ kind: 'try-apply', objects, reason: 'CertificateNotRequested' });
  }
  if (secret !== undefined) return found;
  const message = `waiting for cert-manager to issue ${title}: kubectl -n ${cluster.namespace} describe certificate ${cluster.name}-s3`;
  return { kind: 'wrong', finding: { status: 'Unknown', reason: 'CertificateRequested', message } };
}

function isMadeByRequest(secrets: Snapshot['secrets'], cluster: string): boolean {
  return secrets.find(({ name }) => name === s3SecretName({ name: cluster }))?.labels[REQUEST_LABEL] !== undefined;
}
