/**
 * The step that issues and renews the certificates for which the resource names neither a Secret nor an issuer.
 *
 * It writes Secrets in cert-manager's format, which the later steps validate and distribute like any other. Clients and nodes have
 * separate CAs. No pod mounts their Secrets, and like the master keys they have no owner, so they outlive the resource.
 */
import { peerName } from '../../../node/config/peer-tls.ts';
import { formatTimestamp } from '../../../node/text/time.ts';
import { validateServerCertificate } from '../../../node/tls/server-certificate.ts';
import { CA_TRUSTED_LABEL } from '../../api/annotations.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { clusterLabels } from '../../desired/names.ts';
import { isOwnSecret } from '../../desired/ownership.ts';
import { defaultPeerName } from '../../desired/peer-tls.ts';
import { REQUEST_LABEL, s3Subjects } from '../../desired/s3-certificate.ts';
import { peerCaName, peerSecretName, s3CaName, s3SecretName } from '../../desired/tls-mode.ts';
import type { CertificateOrder, Subjects } from '../actions.ts';
import { checkValidity } from '../certificate-validity.ts';
import { type Finding, no, yes } from '../conditions.ts';
import { BUSY_MS, type Draft } from '../draft.ts';
import { whyNotInUse } from '../s3-tls/change-s3-tls.ts';
import { usesCertManager } from '../s3-tls/request-certificate.ts';
import type { ObservedSecret } from '../snapshot.ts';
import { isFromOperator, planAuthority } from './authority.ts';
import { type Leaf, type LeafInput, planLeaf } from './leaf.ts';

/** For each certificate, the finding that replaces the one about its Secret. Unless it is True, the Secret must not be used. */
export type Issued = { readonly peer: Finding | undefined; readonly s3: Finding | undefined };

type Request = Pick<LeafInput, 'subjects' | 'applied' | 'mayHold' | 'presented'> & {
  readonly field: string;
  readonly secretName: string;
  readonly caName: string;
};

/** `resource` has no mode `Auto`. */
export function issueCertificates(draft: Draft, resource: OpenLakeCluster): Issued {
  const { peer, s3 } = resource.spec.tls;
  const hasPeer = peer.mode !== 'Disabled' && peer.secretRef === undefined;
  const hasS3 = s3.mode !== 'Disabled' && s3.secretRef === undefined && !usesCertManager(draft, resource);
  return {
    peer: hasPeer ? issue(draft, peerRequest(draft, resource)) : undefined,
    s3: hasS3 ? (whyNotEnforced(draft, resource) ?? issue(draft, s3Request(draft, resource))) : undefined,
  };
}

/** Nodes change their CA in steps of their own (peer-tls/settings.ts), so nothing is held. */
function peerRequest({ snapshot, status }: Draft, resource: OpenLakeCluster): Request {
  // Nodes verify the name of an earlier certificate until they all present this one.
  const appliedName = snapshot.applied?.peerTls?.name;
  const earlier = appliedName === undefined ? [] : status.members.map(({ member }) => peerName(appliedName, member.id));
  return {
    field: 'spec.tls.peer.secretRef',
    secretName: peerSecretName(resource.metadata),
    caName: peerCaName(resource.metadata),
    subjects: { dnsNames: [...new Set([defaultPeerName(resource), ...earlier])], ipAddresses: [], purposes: ['serverAuth', 'clientAuth'] },
    applied: undefined,
    mayHold: false,
    presented: [],
  };
}

function s3Request(draft: Draft, resource: OpenLakeCluster): Request {
  const { applied, secrets } = draft.snapshot;
  const caName = s3CaName(resource.metadata);
  const members = draft.status.members.map(({ member }) => member);
  const subjects: Subjects = { ipAddresses: [], ...s3Subjects(resource, members), purposes: ['serverAuth'] };
  const hasClients = applied === undefined ? resource.spec.adopt !== undefined : applied.s3Tls !== undefined;
  const { certificate, previous } = applied?.s3Tls ?? {};
  return {
    field: 'spec.tls.s3.secretRef',
    secretName: s3SecretName(resource.metadata),
    caName,
    subjects,
    applied: isFromOperator(certificate) ? applied?.s3Tls : undefined,
    mayHold: hasClients && secrets.find(({ name }) => name === caName)?.labels[CA_TRUSTED_LABEL] !== 'true',
    presented: [certificate, whyNotInUse(draft) === undefined ? undefined : previous].filter((chain) => chain !== undefined),
  };
}

/** A cluster that has served without TLS for lack of a certificate must not lock out its clients before its spec changes. */
function whyNotEnforced({ snapshot: { applied, cluster } }: Draft, { spec }: OpenLakeCluster): Finding | undefined {
  const last = cluster.status.conditions?.find(({ type }) => type === 'CertificatesValid');
  const wasMissing =
    last?.reason === 'CertificateMissing' && last.message.includes('spec.tls.s3.') && last.observedGeneration === cluster.generation;
  if (!wasMissing || spec.tls.s3.mode !== 'Require' || applied === undefined || applied.s3Tls !== undefined) return undefined;
  return no(
    'CertificateMissing',
    'spec.tls.s3.mode is Require, but nodes have served without TLS: set Accept, move the clients to https://, then set Require',
  );
}

function issue(draft: Draft, request: Request): Finding | undefined {
  const { secretName, caName, field } = request;
  const { secrets, nowMs, applied, cluster } = draft.snapshot;
  const [secret, caSecret] = [secretName, caName].map((wanted) => secrets.find(({ name }) => name === wanted));
  const [title, caTitle] = [secretName, caName].map((name) => `Secret ${cluster.namespace}/${name}`);
  if (secret !== undefined && !isOwnSecret(secret) && secret.labels[REQUEST_LABEL] === undefined)
    return no(
      'CertificateInvalid',
      `${title} exists and was not requested by this resource: rename or delete it, or reference it in ${field}`,
    );
  const stored = secret && leafOf(secret);
  // Nodes that are yet to start wait for the newer certificate.
  const pending: Finding | undefined =
    applied !== undefined && isUsable(stored, nowMs)
      ? undefined
      : { status: 'Unknown', reason: 'CertificateRequested', message: `issuing the certificate in ${title}` };
  const authority = planAuthority(caSecret, { title: `${caName}.${cluster.namespace}`, nowMs });
  if (authority.kind === 'invalid') {
    const expected = 'a self-signed CA certificate in tls.crt and its ECDSA P-256 key in tls.key';
    return no('CertificateInvalid', `${caTitle}: expected ${expected}; restore it, or delete it to get a new CA`);
  }
  if (authority.kind === 'order') {
    store(draft, { name: caName, secret: caSecret, order: authority.order });
    return pending;
  }
  const { order, heldUntilMs } = planLeaf({ ...request, nowMs, ca: authority.ca, stored });
  if (order !== undefined) {
    store(draft, { name: secretName, secret, order });
    return pending;
  }
  if (heldUntilMs === undefined) return undefined;
  return yes(
    'CertificateExpiresSoon',
    `the certificate in ${title} cannot be renewed, because ${caTitle} has another CA now. Restore that Secret, or give all clients the ` +
      `new ca.crt and run: kubectl -n ${cluster.namespace} label secret ${caName} ${CA_TRUSTED_LABEL}=true. ` +
      `Nodes switch to the new CA at ${formatTimestamp(heldUntilMs)} at the latest`,
  );
}

function leafOf({ data }: ObservedSecret): Leaf {
  return { certificate: data['tls.crt'] ?? '', key: data['tls.key'] ?? '', caBundle: data['ca.crt'] };
}

function isUsable(leaf: Leaf | undefined, nowMs: number): boolean {
  if (leaf === undefined || validateServerCertificate(leaf, '').length > 0) return false;
  return checkValidity(leaf.certificate, { nowMs, title: '' }).status === true;
}

const DONE = {
  'new-ca': 'a new CA',
  'renewed-ca': 'a renewed CA certificate',
  leaf: 'a new certificate',
  copy: 'the current CA bundle',
} as const;

function store(
  draft: Draft,
  to: { readonly name: string; readonly secret: ObservedSecret | undefined; readonly order: CertificateOrder },
): void {
  const { name, secret, order } = to;
  const { cluster } = draft.snapshot;
  const metadata = { name, namespace: cluster.namespace, labels: clusterLabels(cluster) };
  draft.actions.push({ kind: 'store-certificate', metadata, replaces: secret && (secret.resourceVersion ?? ''), order });
  draft.events.push({ type: 'Normal', reason: 'SecretsGenerated', message: `storing ${DONE[order.kind]} in Secret ${name}` });
  draft.requeueAfterMs = Math.min(draft.requeueAfterMs, BUSY_MS);
}
