/** Requests the S3 certificate from cert-manager, if the resource names an issuer or cert-manager has issued the current one. */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { isOwnSecret } from '../../desired/ownership.ts';
import { certificateRequest, REQUEST_LABEL } from '../../desired/s3-certificate.ts';
import { s3CaName, s3SecretName } from '../../desired/tls-mode.ts';
import type { Draft } from '../draft.ts';
import type { S3CertificatePlan } from './find-certificate.ts';

/** If cert-manager is removed, the operator goes on with its CA. */
export function usesCertManager({ snapshot: { secrets, platform } }: Draft, { spec, metadata }: OpenLakeCluster): boolean {
  const { secretRef, issuerRef } = spec.tls.s3;
  if (secretRef !== undefined || issuerRef !== undefined) return issuerRef !== undefined;
  const [secret, ca] = [s3SecretName(metadata), s3CaName(metadata)].map((wanted) => secrets.find(({ name }) => name === wanted));
  const hasIssued = secret === undefined ? ca !== undefined && !isOwnSecret(ca) : secret.labels[REQUEST_LABEL] !== undefined;
  return platform?.hasCertManager === true && hasIssued;
}

/**
 * Requests the certificate while it is missing, covers other names, or is not being renewed. Returns its state; a pending certificate is
 * not an error.
 */
export function requestCertificate(
  { snapshot, actions, status }: Draft,
  { resource, found }: { readonly resource: OpenLakeCluster; readonly found: S3CertificatePlan },
): S3CertificatePlan {
  const { cluster, platform, secrets } = snapshot;
  const title = `Secret ${cluster.namespace}/${s3SecretName(cluster)}`;
  const secret = secrets.find(({ name }) => name === s3SecretName(cluster));
  if (secret !== undefined && secret.labels[REQUEST_LABEL] === undefined && !isOwnSecret(secret)) {
    const message = `${title} exists and was not requested by this resource: rename or delete it, or reference it in spec.tls.s3.secretRef`;
    return { kind: 'wrong', finding: { status: false, reason: 'CertificateInvalid', message } };
  }
  if (platform?.hasCertManager !== true) {
    if (secret?.labels[REQUEST_LABEL] !== undefined) return found;
    const message = 'spec.tls.s3.issuerRef is set, but cert-manager is not installed';
    return { kind: 'wrong', finding: { status: false, reason: 'CertificateMissing', message } };
  }
  const members = status.members.map(({ member }) => member);
  // Without members, as after the loss of the status, the request would drop their names.
  if (members.length > 0 || found.kind !== 'known') {
    const { hash, objects } = certificateRequest(resource, members);
    const isSettled = secret?.labels[REQUEST_LABEL] === hash && found.finding.reason === 'CertificatesFound';
    if (!isSettled || snapshot.isRequestOrphaned === true) actions.push({ kind: 'try-apply', objects, reason: 'CertificateNotRequested' });
  }
  if (secret !== undefined) return found;
  const message = `waiting for cert-manager to issue ${title}: kubectl -n ${cluster.namespace} describe certificate ${cluster.name}-s3`;
  return { kind: 'wrong', finding: { status: 'Unknown', reason: 'CertificateRequested', message } };
}
