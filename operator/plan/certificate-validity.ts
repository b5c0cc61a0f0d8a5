/** Whether a certificate is valid now, and when it expires, in the words of the condition that tells of it. */
import { firstCertificate } from '../../node/tls/peer-certificates.ts';
import { type Finding, no, yes } from './conditions.ts';

/** Share of a certificate's lifetime. cert-manager renews when a third is left, so with less than this left renewal does not work. */
const EXPIRES_SOON = 1 / 6;

/** For the first certificate of a text that was judged; its status is true where it can be used. `title` names it. */
export function checkValidity(certificate: string, at: { readonly nowMs: number; readonly title: string }): Finding {
  const { validFromDate, validToDate } = firstCertificate(certificate);
  const [fromMs, untilMs] = [validFromDate.getTime(), validToDate.getTime()];
  if (untilMs <= at.nowMs) return no('CertificateExpired', `${at.title} expired at ${instant(untilMs)}: renew it`);
  if (fromMs > at.nowMs)
    return no(
      'CertificateInvalid',
      `${at.title} is not valid before ${instant(fromMs)}: compare the clocks of who issued it and of this cluster`,
    );
  const isSoon = untilMs - at.nowMs < (untilMs - fromMs) * EXPIRES_SOON;
  const until = `it is valid until ${instant(untilMs)}`;
  return isSoon ? yes('CertificateExpiresSoon', `${at.title} was not renewed: ${until}`) : yes('CertificatesFound', until);
}

/** When a certificate expires. */
export function certificateEnd(certificate: string): string {
  return instant(firstCertificate(certificate).validToDate.getTime());
}

function instant(ms: number): string {
  return new Date(ms).toISOString().replace(/\.\d+Z$/, 'Z');
}
