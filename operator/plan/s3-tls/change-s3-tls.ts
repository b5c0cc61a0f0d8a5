/**
 * The step for S3 TLS: validates the certificate and applies the next step toward the spec.
 *
 * Nodes load a changed configuration at different times. The admin API uses the same certificate, and once TLS is required the operator
 * must not send its token in plaintext. Running nodes therefore accept TLS first and require it once all of them do; disabling works in reverse.
 */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { S3TlsSettings } from '../../desired/s3-tls.ts';
import { type DesiredS3Tls, desiredS3Tls } from '../../desired/tls-mode.ts';
import { certificateEnd, withIssuerFinding } from '../certificate-validity.ts';
import { type Finding, yes } from '../conditions.ts';
import type { Draft } from '../draft.ts';
import { nameMembers } from '../health/member-names.ts';
import { usesNewest } from '../health/newest-config.ts';
import { together } from '../missing-secret.ts';
import { findS3Certificate, type S3CertificatePlan } from './find-certificate.ts';
import { requestCertificate, usesCertManager } from './request-certificate.ts';

export type S3TlsPlan = { readonly settings: S3TlsSettings | undefined };

const steps = {
  none: 'serve S3 clients without TLS',
  accept: 'serve S3 clients with and without TLS',
  require: 'require TLS from S3 clients',
} as const;

/** The settings to apply; undefined if nodes must not start until a certificate is corrected. */
export function changeS3Tls(draft: Draft, resource: OpenLakeCluster, issued?: Finding): S3TlsPlan | undefined {
  const { findings, snapshot, status } = draft;
  const desired = desiredS3Tls(resource);
  const before = snapshot.applied?.s3Tls;
  const found = findS3Certificate(desired, { ...snapshot, namespace: snapshot.cluster.namespace });
  const isRequested = desired.kind === 'on' && usesCertManager(draft, resource);
  const certificate = isRequested ? requestCertificate(draft, { resource, found }) : withIssuerFinding(found, issued);
  findings.CertificatesValid = worse(findings.CertificatesValid, certificate.finding);
  // A cluster with TLS never starts without it, and nodes that may be using TLS are never downgraded.
  if (certificate.kind === 'wrong' && snapshot.applied === undefined) return undefined;
  const waiting = whyNotInUse(draft);
  // Without a configuration, either no node runs, or the status says what the lost one had.
  const needsNoSteps = snapshot.applied === undefined && (snapshot.pods.length === 0 || status.isS3Private);
  const settings = nextSettings(before, { desired, certificate, isInUse: waiting === undefined, needsNoSteps });
  const isGoal = (desired.kind === 'on' && !desired.isRequired) || certificate.kind === 'wrong';
  reportProgress(draft, { settings, isGoal, waiting });
  const shown = resource.spec.paused ? before : settings;
  status.isS3Private = shown?.mode === 'require';
  const isAsked = desired.kind === 'on' && (resource.spec.tls.s3.endpointScheme === 'HTTPS' || (desired.isRequired && status.isS3Https));
  // Once all nodes have accepted TLS, a later change of their configuration must not take the endpoint back. New nodes start with TLS.
  const isAccepted = status.isS3Https || snapshot.applied === undefined || (before !== undefined && waiting === undefined);
  if (!resource.spec.paused) status.isS3Https = status.isS3Private || (shown !== undefined && isAsked && isAccepted);
  if (shown !== undefined && desired.kind === 'on')
    status.certificates = [...status.certificates, { name: desired.secretName, notAfter: certificateEnd(shown.certificate) }];
  return { settings };
}

/** `isGoal`: whether accepting both HTTP and HTTPS is the final state. */
function reportProgress(
  { snapshot, findings, events }: Draft,
  to: { readonly settings: S3TlsSettings | undefined; readonly isGoal: boolean; readonly waiting: string | undefined },
): void {
  const mode = to.settings?.mode;
  if (mode !== snapshot.applied?.s3Tls?.mode && snapshot.applied !== undefined) {
    const text = `configuring nodes to ${steps[mode ?? 'none']}`;
    findings.Reconciling ??= yes('SwitchingTls', text);
    events.push({ type: 'Normal', reason: 'S3TlsChanged', message: text });
  } else if (mode === 'accept' && !to.isGoal) {
    const text = `waiting until all nodes accept S3 clients with and without TLS: ${to.waiting ?? ''}`;
    findings.Reconciling ??= yes('SwitchingTls', text);
  }
}

function nextSettings(
  before: S3TlsSettings | undefined,
  to: {
    readonly desired: DesiredS3Tls;
    readonly certificate: S3CertificatePlan;
    readonly isInUse: boolean;
    readonly needsNoSteps: boolean;
  },
): S3TlsSettings | undefined {
  const { desired, certificate, isInUse, needsNoSteps } = to;
  if (desired.kind === 'off') {
    if (before?.mode === 'require') return { ...before, mode: 'accept' };
    return isInUse ? undefined : before;
  }
  const mayRequire = desired.isRequired && (before === undefined ? needsNoSteps : before.mode === 'require' || isInUse);
  const next = mayRequire ? 'require' : 'accept';
  if (certificate.kind !== 'known') return before === undefined ? undefined : { ...before, mode: next };
  const { parts, caBundle } = certificate;
  const isRenewed = before !== undefined && before.certificate !== parts.certificate;
  return { ...parts, mode: next, previous: isRenewed ? before.certificate : before?.previous, caBundle };
}

/** Why not every running node is known to use the configuration that was applied last. */
export function whyNotInUse({ snapshot, status }: Draft): string | undefined {
  const { appliedHashes: configHashes = new Map<string, string>(), appliedLaterHash = '' } = snapshot;
  const newest = { configHashes, laterConfig: { hash: appliedLaterHash } };
  const running = status.members.filter(({ pod }) => pod?.running === true);
  if (running.length === 0) return 'no node is running';
  const late = running.filter(({ member, answer }) => {
    const config = answer?.config;
    return config === undefined || config.refusal !== '' || !usesNewest(member, config, newest);
  });
  if (late.length === 0) return undefined;
  return `the configuration is not confirmed on ${nameMembers(late)}`;
}

/** Severity of a finding. */
function rank({ status, reason }: Finding): number {
  return status === true ? ['CertificatesNotAsked', 'CertificatesFound', 'CertificateExpiresSoon'].indexOf(reason) : 3;
}

/** The more severe of the findings for the peer and the S3 certificate. */
function worse(first: Finding | undefined, second: Finding): Finding {
  if (first === undefined) return second;
  if (rank(first) === 3 && rank(second) === 3) return together([first, second]) ?? first;
  return rank(second) > rank(first) ? second : first;
}
