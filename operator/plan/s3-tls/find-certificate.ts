/**
 * The certificate for S3 clients that the resource asks for, from the Secret that it names, or what is wrong with it.
 *
 * Every pass checks it, so a renewed certificate reaches the nodes by itself, and one that cannot be used never does. No message shows a key.
 */
import { certificatesOf, rewriteChain } from '../../../node/tls/peer-certificates.ts';
import { judgeServerCertificate, rewriteServerCertificate, type ServerCertificate } from '../../../node/tls/server-certificate.ts';
import type { S3TlsWish } from '../../desired/s3-wish.ts';
import { checkValidity } from '../certificate-validity.ts';
import { type Finding, no, yes } from '../conditions.ts';
import type { Snapshot } from '../snapshot.ts';

export type S3CertificatePlan =
  | { readonly kind: 'off'; readonly finding: Finding }
  | {
      readonly kind: 'known';
      readonly finding: Finding;
      readonly parts: ServerCertificate;
      /** Undefined where the Secret has none, as clients know that of a public issuer. */
      readonly authority: string | undefined;
    }
  | { readonly kind: 'wrong'; readonly finding: Finding };

/** Keys of the Secret, as Kubernetes has them in those of the type kubernetes.io/tls. */
const KEYS = { certificate: 'tls.crt', key: 'tls.key' } as const;
/** Where cert-manager writes the authority's certificate. */
const AUTHORITY = 'ca.crt';

export function findS3Certificate(
  wish: S3TlsWish,
  from: Pick<Snapshot, 'secrets' | 'nowMs'> & { readonly namespace: string },
): S3CertificatePlan {
  if (wish.kind === 'off') return { kind: 'off', finding: yes('CertificatesNotAsked') };
  const title = `Secret ${from.namespace}/${wish.secretName}`;
  const data = from.secrets.find((secret) => secret.name === wish.secretName)?.data;
  if (data === undefined) return { kind: 'wrong', finding: no('CertificateMissing', `${title} does not exist`) };
  const parts = { certificate: data[KEYS.certificate] ?? '', key: data[KEYS.key] ?? '' };
  const missing = (['certificate', 'key'] as const).filter((part) => parts[part] === '').map((part) => `key ${KEYS[part]} is missing`);
  const mistakes = judgeServerCertificate(parts, KEYS.certificate).map(({ part, expected }) => `key ${KEYS[part]}: expected ${expected}`);
  const problems = missing.length > 0 ? missing : mistakes;
  if (problems.length > 0) return { kind: 'wrong', finding: no('CertificateInvalid', `${title}: ${problems.join('; ')}`) };
  const known = rewriteServerCertificate(parts);
  const at = { nowMs: from.nowMs, title: `${title}: the certificate in key ${KEYS.certificate}` };
  const finding = checkValidity(known.certificate, at);
  return finding.status === true
    ? { kind: 'known', finding, parts: known, authority: readAuthority(data[AUTHORITY]) }
    : { kind: 'wrong', finding };
}

/** Certificates only, whatever else stands there: users of all namespaces may get to see them. */
function readAuthority(text = ''): string | undefined {
  try {
    return certificatesOf(text).length > 0 ? rewriteChain(text) : undefined;
  } catch {
    return undefined;
  }
}
