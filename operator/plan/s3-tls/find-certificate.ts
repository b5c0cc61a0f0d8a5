/**
 * Reads and validates the S3 certificate from its Secret.
 *
 * Every pass validates it, so a renewed certificate is distributed automatically and an unusable one never is. Messages never contain a
 * key.
 */
import { certificatesOf, rewriteChain } from '../../../node/tls/peer-certificates.ts';
import { rewriteServerCertificate, type ServerCertificate, validateServerCertificate } from '../../../node/tls/server-certificate.ts';
import type { DesiredS3Tls } from '../../desired/tls-mode.ts';
import { checkValidity } from '../certificate-validity.ts';
import { type Finding, no, yes } from '../conditions.ts';
import { missingSecret } from '../missing-secret.ts';
import type { Snapshot } from '../snapshot.ts';

export type S3CertificatePlan =
  | { readonly kind: 'off'; readonly finding: Finding }
  | {
      readonly kind: 'known';
      readonly finding: Finding;
      readonly parts: ServerCertificate;
      /** The CA bundle. Undefined if the Secret has none, as with a public issuer. */
      readonly caBundle: string | undefined;
    }
  | { readonly kind: 'wrong'; readonly finding: Finding };

/** Keys of the Secret, as Kubernetes has them in those of the type kubernetes.io/tls. */
const KEYS = { certificate: 'tls.crt', key: 'tls.key' } as const;
/** The key in which cert-manager stores the CA certificate. */
const CA_KEY = 'ca.crt';

export function findS3Certificate(
  desired: DesiredS3Tls,
  from: Pick<Snapshot, 'secrets' | 'nowMs'> & { readonly namespace: string },
): S3CertificatePlan {
  if (desired.kind === 'off') return { kind: 'off', finding: yes('CertificatesNotAsked') };
  const title = `Secret ${from.namespace}/${desired.secretName}`;
  const data = from.secrets.find((secret) => secret.name === desired.secretName)?.data;
  if (data === undefined)
    return {
      kind: 'wrong',
      finding: missingSecret('CertificateMissing', { name: desired.secretName, message: `${title} does not exist` }),
    };
  const parts = { certificate: data[KEYS.certificate] ?? '', key: data[KEYS.key] ?? '' };
  const missing = (['certificate', 'key'] as const).filter((part) => parts[part] === '').map((part) => `key ${KEYS[part]} is missing`);
  const mistakes = validateServerCertificate(parts, KEYS.certificate).map(
    ({ part, expected }) => `key ${KEYS[part]}: expected ${expected}`,
  );
  const problems = missing.length > 0 ? missing : mistakes;
  if (problems.length > 0) return { kind: 'wrong', finding: no('CertificateInvalid', `${title}: ${problems.join('; ')}`) };
  const known = rewriteServerCertificate(parts);
  const at = { nowMs: from.nowMs, title: `${title}: the certificate in key ${KEYS.certificate}` };
  const finding = checkValidity(known.certificate, at);
  return finding.status === true
    ? { kind: 'known', finding, parts: known, caBundle: readCaBundle(data[CA_KEY]) }
    : { kind: 'wrong', finding };
}

/** Extracts only the certificates, because the result is copied into users' Secrets in other namespaces. */
function readCaBundle(text = ''): string | undefined {
  try {
    return certificatesOf(text).length > 0 ? rewriteChain(text) : undefined;
  } catch {
    return undefined;
  }
}
