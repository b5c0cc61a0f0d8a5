/** The CAs of the operator: reads one from its Secret, and decides when to create or renew it. Pure. */
import type { X509Certificate } from 'node:crypto';
import { certificatesOf, firstCertificate } from '../../../node/tls/peer-certificates.ts';
import { readPeerKey } from '../../../node/tls/peer-key.ts';
import { rewriteServerCertificate, type ServerCertificate } from '../../../node/tls/server-certificate.ts';
import type { CertificateOrder, Validity } from '../actions.ts';
import type { ObservedSecret } from '../snapshot.ts';

const DAY_MS = 86_400_000;
/** Clients keep a copy of the CA certificate, so it must be long-lived. */
const CA_LIFETIME_MS = 3653 * DAY_MS;
/** Renewal needs a running operator. With a third of this left, there are four months to repair it. */
export const LIFETIME_MS: number = 365 * DAY_MS;
/** The clocks of nodes and clients may be behind the operator's. */
const BACKDATING_MS = 3_600_000;
/** In the subject of the operator's CAs. */
const ORGANIZATION = 'O=OpenLake operator';

export type AuthorityPlan =
  | { readonly kind: 'known'; readonly ca: ServerCertificate }
  | { readonly kind: 'order'; readonly order: CertificateOrder }
  | { readonly kind: 'invalid' };

/** `title` distinguishes it from the CAs of other clusters in a client's bundle. */
export function planAuthority(secret: ObservedSecret | undefined, at: { readonly title: string; readonly nowMs: number }): AuthorityPlan {
  const validity = validityFrom(at.nowMs, CA_LIFETIME_MS);
  if (secret === undefined) {
    // A common name has at most 64 characters. The time tells a CA from the one that it replaces.
    const subject = `${ORGANIZATION}, CN=${at.title.slice(0, 50)} ${Math.floor(at.nowMs / 1000)}`;
    return { kind: 'order', order: { kind: 'new-ca', subject, validity } };
  }
  const ca = readAuthority(secret);
  if (ca === undefined) return { kind: 'invalid' };
  return isDue(firstCertificate(ca.certificate), at.nowMs)
    ? { kind: 'order', order: { kind: 'renewed-ca', ca, validity } }
    : { kind: 'known', ca };
}

function readAuthority({ data }: ObservedSecret): ServerCertificate | undefined {
  const parts = { certificate: data['tls.crt'] ?? '', key: data['tls.key'] ?? '' };
  try {
    const [certificate, key] = [firstCertificate(parts.certificate), readPeerKey(parts.key)];
    const isRoot = certificate.ca && isIssuedBy(certificate, certificate);
    const hasKey = key.asymmetricKeyDetails?.namedCurve === 'prime256v1' && certificate.checkPrivateKey(key);
    return isRoot && hasKey ? rewriteServerCertificate(parts) : undefined;
  } catch {
    return undefined;
  }
}

export function validityFrom(nowMs: number, lifetimeMs: number): Validity {
  return { fromMs: nowMs - BACKDATING_MS, untilMs: nowMs + lifetimeMs };
}

/** As with cert-manager, a certificate is renewed when a third of its lifetime is left. */
export function isDue({ validFromDate, validToDate }: X509Certificate, nowMs: number): boolean {
  const [fromMs, untilMs] = [validFromDate.getTime(), validToDate.getTime()];
  return nowMs < fromMs || untilMs - nowMs < (untilMs - fromMs) / 3;
}

export function isIssuedBy(certificate: X509Certificate, ca: X509Certificate): boolean {
  return certificate.checkIssued(ca) && certificate.verify(ca.publicKey);
}

/** Whether a CA that the operator created has issued the leaf of this readable chain. */
export function isFromOperator(chain: string | undefined): boolean {
  return (
    certificatesOf(chain ?? '')[0]
      ?.issuer.split('\n')
      .includes(ORGANIZATION) === true
  );
}
