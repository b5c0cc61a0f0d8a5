/** Evaluates the validity period of a certificate, for peer and S3 certificates alike. */

import type { X509Certificate } from 'node:crypto';
import { formatTimestamp } from '../../node/text/time.ts';
import { firstCertificate } from '../../node/tls/peer-certificates.ts';
import { type Finding, no, yes } from './conditions.ts';

/** Fraction of a certificate's lifetime. Certificates are renewed when a third is left, so less than this means that renewal is failing. */
const EXPIRES_SOON = 1 / 6;

/** Checks the leaf of a validated chain. The status is true if it is usable. `title` names it in messages. */
export function checkValidity(certificate: string, at: { readonly nowMs: number; readonly title: string }): Finding {
  const leaf = firstCertificate(certificate);
  const [fromMs, untilMs] = [leaf.validFromDate.getTime(), leaf.validToDate.getTime()];
  if (untilMs <= at.nowMs) return no('CertificateExpired', `${at.title} expired at ${formatTimestamp(untilMs)}: renew it`);
  if (fromMs > at.nowMs)
    return no(
      'CertificateInvalid',
      `${at.title} is not valid before ${formatTimestamp(fromMs)}: check for clock skew between the issuer and this cluster`,
    );
  const isSoon = at.nowMs > expiresSoonAtMs(leaf);
  const until = `it is valid until ${formatTimestamp(untilMs)}`;
  return isSoon ? yes('CertificateExpiresSoon', `${at.title} was not renewed: ${until}`) : yes('CertificatesFound', until);
}

export function expiresSoonAtMs({ validFromDate, validToDate }: X509Certificate): number {
  return validToDate.getTime() - (validToDate.getTime() - validFromDate.getTime()) * EXPIRES_SOON;
}

/** What was found in a Secret, unless the operator's issuer has a finding about it (issuer/issue-certificates.ts). */
export function withIssuerFinding<Found extends { readonly kind: string; readonly finding: Finding }>(
  found: Found,
  finding: Finding | undefined,
): Found | { readonly kind: 'wrong'; readonly finding: Finding } {
  if (finding === undefined) return found;
  if (finding.status !== true) return { kind: 'wrong', finding };
  return found.kind === 'known' ? { ...found, finding } : found;
}

/** When a certificate expires. */
export function certificateEnd(certificate: string): string {
  return formatTimestamp(firstCertificate(certificate).validToDate.getTime());
}
