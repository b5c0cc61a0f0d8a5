/**
 * The step for TLS with S3 clients: checks the certificate that the resource names, and brings the nodes one step closer to what it asks for.
 *
 * Nodes read a changed configuration one after the other. The admin API has the same certificate, and the operator must not send its token to
 * whoever answers without TLS once that is required. So nodes accept TLS first, and require it when all do; and the other way back.
 */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { S3TlsSettings } from '../../desired/s3-tls.ts';
import { type S3TlsWish, s3TlsWish } from '../../desired/s3-wish.ts';
import { certificateEnd } from '../certificate-validity.ts';
import { type Finding, yes } from '../conditions.ts';
import type { Draft } from '../draft.ts';
import { usesNewest } from '../health/newest-config.ts';
import { findS3Certificate, type S3CertificatePlan } from './find-certificate.ts';
import { ignoresS3Tls } from './ignored.ts';
import { decideSource, requestCertificate } from './request-certificate.ts';

export type S3TlsPlan = { readonly settings: S3TlsSettings | undefined };

const steps = {
  none: 'serve S3 clients without TLS',
  accept: 'serve S3 clients with TLS and without',
  require: 'require TLS of S3 clients',
} as const;

/** The settings to apply; undefined where nodes must not start before a certificate is corrected. */
export function changeS3Tls(draft: Draft, resource: OpenLakeCluster): S3TlsPlan | undefined {
  const { findings, snapshot, status } = draft;
  status.s3Certificate = decideSource(draft, resource);
  const wish = s3TlsWish(resource, status.s3Certificate === 'CertManager');
  const before = snapshot.applied?.s3Tls;
  const found = findS3Certificate(wish, { ...snapshot, namespace: snapshot.cluster.namespace });
  const certificate = wish.kind === 'on' && wish.isRequested ? requestCertificate(draft, { resource, wish, found }) : found;
  findings.CertificatesValid = worse(findings.CertificatesValid, certificate.finding);
  // A cluster that asks for TLS never starts without it, and nodes that may have it are not made to go without.
  const isAwaited = wish.kind === 'on' && !wish.isDefault && certificate.kind === 'wrong';
  if (isAwaited && snapshot.applied === undefined) return undefined;
  const waiting = whyNotInUse(draft);
  const settings = nextSettings(before, { wish, certificate, isInUse: waiting === undefined });
  const isGoal = (wish.kind === 'on' && !wish.isRequired) || certificate.kind === 'wrong';
  tellProgress(draft, { settings, isGoal, waiting });
  const shown = resource.spec.paused ? before : settings;
  status.isS3Private = shown?.mode === 'require';
  if (shown !== undefined && wish.kind === 'on')
    status.certificates = [...status.certificates, { name: wish.secretName, notAfter: certificateEnd(shown.certificate) }];
  return { settings };
}

/** `isGoal`: whether it stays so that clients may come with TLS and without. */
function tellProgress(
  { snapshot, findings, events }: Draft,
  to: { readonly settings: S3TlsSettings | undefined; readonly isGoal: boolean; readonly waiting: string | undefined },
): void {
  const mode = to.settings?.mode;
  if (mode !== snapshot.applied?.s3Tls?.mode && snapshot.applied !== undefined) {
    const text = `nodes are told to ${steps[mode ?? 'none']}`;
    findings.Reconciling ??= yes('SwitchingTls', text);
    events.push({ type: 'Normal', reason: 'S3TlsChanged', message: text });
  } else if (mode === 'accept' && !to.isGoal) {
    const text = `S3 clients may come with TLS and without, until all nodes take both: ${to.waiting ?? ''}`;
    findings.Reconciling ??= yes('SwitchingTls', text);
  }
}

function nextSettings(
  before: S3TlsSettings | undefined,
  to: { readonly wish: S3TlsWish; readonly certificate: S3CertificatePlan; readonly isInUse: boolean },
): S3TlsSettings | undefined {
  const { wish, certificate, isInUse } = to;
  if (wish.kind === 'off') {
    if (before?.mode === 'require') return { ...before, mode: 'accept' };
    return isInUse ? undefined : before;
  }
  const mayRequire = wish.isRequired && before !== undefined && (before.mode === 'require' || isInUse);
  const next = mayRequire ? 'require' : 'accept';
  if (certificate.kind !== 'known') return before === undefined ? undefined : { ...before, mode: next };
  const { parts, authority } = certificate;
  const isRenewed = before !== undefined && before.certificate !== parts.certificate;
  return { ...parts, mode: next, previous: isRenewed ? before.certificate : before?.previous, authority };
}

/** Why not every running node is known to use the configuration that was applied last, with all of its keys. */
function whyNotInUse({ snapshot, status }: Draft): string | undefined {
  const { appliedHashes: configHashes = new Map<string, string>(), appliedLaterHash = '' } = snapshot;
  const newest = { configHashes, laterConfig: { keys: [], hash: appliedLaterHash } };
  const running = status.members.filter(({ pod }) => pod?.running === true);
  if (running.length === 0) return 'none of them runs';
  const late = running.filter(({ member, answer }) => {
    const config = answer?.config;
    if (config === undefined || config.refusal !== '' || !usesNewest(member, config, newest)) return true;
    return appliedLaterHash !== '' && ignoresS3Tls(answer);
  });
  if (late.length === 0) return undefined;
  return `the configuration is not known to be in use on ${late.map(({ member }) => `member ${member.id} (${member.nodeName})`).join(', ')}`;
}

/** How soon it has to be told. */
function rank({ status, reason }: Finding): number {
  return status === true ? ['CertificatesNotAsked', 'CertificatesFound', 'CertificateExpiresSoon'].indexOf(reason) : 3;
}

/** Of the certificates for peers and for clients, what has to be told first. */
function worse(first: Finding | undefined, second: Finding): Finding {
  if (first === undefined) return second;
  if (rank(first) === 3 && rank(second) === 3) return { ...first, message: `${first.message}; ${second.message}` };
  return rank(second) > rank(first) ? second : first;
}
