/** Evaluates the validity period of a certificate, for peer and S3 certificates alike. */

import { formatTimestamp } from '../../node/text/time.ts';
import { firstCertificate } from '../../node/tls/peer-certificates.ts';
import { type Finding, no, yes } from './conditions.ts';

/** Fraction of a certificate's lifetime. cert-manager renews when a third is left, so less than this means that renewal is failing. */
const EXPIRES_SOON = 1 / 6;

/** Checks the leaf of a validated chain. The status is true if it is usable. `title` names it in messages. */
export function checkValidity(certificate: string, at: { readonly nowMs: number; readonly title: string }): Finding {
  const { validFromDate, validToDate } = firstCertificate(certificate);
  const [fromMs, untilMs] = [validFromDate.getTime(), validToDate.getTime()];
  if (untilMs <= at.nowMs) return no('CertificateExpired', `${at.title} expired at ${formatTimestamp(untilMs)}: renew it`);
  if (fromMs > at.nowMs)
    return no(
      'CertificateInvalid',
      `${at.title} is not valid before ${formatTimestamp(fromMs)}: check for clock skew between the issuer and this cluster`,
    );
  const isSoon = untilMs - at.nowMs < (untilMs - fromMs) * EXPIRES_SOON;
  const until = `it is valid until ${formatTimestamp(untilMs)}`;
  return isSoon ? yes('CertificateExpiresSoon', `${at.title} was not renewed: ${until}`) : yes('CertificatesFound', until);
}

/** When a certificate expires. */
export function certificateEnd(certificate: string): string {
  return formatTimestamp(firstCertificate(certificate).validToDate.getTime());
}
