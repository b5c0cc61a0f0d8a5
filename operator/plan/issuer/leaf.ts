/**
 * Decides what the Secret of a certificate from the operator's CA should hold. Pure.
 *
 * Clients read their CA bundle when they start. So if the CA was lost or replaced, nodes keep the S3 certificate of the previous one, and
 * the bundle has both, until an administrator confirms that clients trust the new CA or that certificate is about to expire.
 */
import type { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { isHostName } from '../../../node/tls/certificate-names.ts';
import { certificatesOf, firstCertificate } from '../../../node/tls/peer-certificates.ts';
import { type ServerCertificate, validateServerCertificate } from '../../../node/tls/server-certificate.ts';
import { isReadable } from '../../desired/peer-tls.ts';
import type { CertificateOrder, Subjects } from '../actions.ts';
import { expiresSoonAtMs } from '../certificate-validity.ts';
import { isDue, isIssuedBy, LIFETIME_MS, validityFrom } from './authority.ts';

export type Leaf = ServerCertificate & { readonly caBundle?: string | undefined };

export type LeafInput = {
  readonly nowMs: number;
  readonly ca: ServerCertificate;
  readonly subjects: Subjects;
  /** What the Secret holds, which may be anything. */
  readonly stored: Leaf | undefined;
  /** What to restore if the Secret is lost together with its CA. */
  readonly applied: Leaf | undefined;
  /** Whether clients may trust only an earlier CA. */
  readonly mayHold: boolean;
  /** The chains that nodes may still present. Their CAs stay in the bundle. */
  readonly presented: readonly string[];
};

export type LeafPlan = {
  /** Undefined if the Secret is as it should be. */
  readonly order: CertificateOrder | undefined;
  /** When the certificate of an earlier CA is replaced; undefined if there is none. */
  readonly heldUntilMs?: number;
};

export function planLeaf(input: LeafInput): LeafPlan {
  const { nowMs, ca, stored, applied, mayHold, presented } = input;
  const subjects = validSubjects(input.subjects);
  const current = stored !== undefined && validateServerCertificate(stored, '').length === 0 ? stored : undefined;
  const last = current ?? applied;
  const root = firstCertificate(ca.certificate);
  const issue = (): LeafPlan => {
    const caBundle = bundleOf(root, { known: last?.caBundle, chains: presented });
    return { order: { kind: 'leaf', ca, subjects, caBundle, validity: validityFrom(nowMs, LIFETIME_MS) } };
  };
  if (last === undefined) return issue();
  const certificate = firstCertificate(last.certificate);
  const caBundle = bundleOf(root, { known: last.caBundle, chains: [last.certificate, ...presented] });
  const order: LeafPlan['order'] =
    current?.caBundle === caBundle ? undefined : { kind: 'copy', certificate: last.certificate, key: last.key, caBundle };
  if (isIssuedBy(certificate, root))
    return current === undefined || isDue(certificate, nowMs) || !covers(certificate, subjects) ? issue() : { order };
  const heldUntilMs = expiresSoonAtMs(certificate);
  return mayHold && nowMs < heldUntilMs ? { order, heldUntilMs } : issue();
}

/** The CA, after those among the `known` that have issued one of the `chains` and have another key. */
function bundleOf(root: X509Certificate, from: { readonly known: string | undefined; readonly chains: readonly string[] }): string {
  const { known = '', chains } = from;
  const issued = chains.filter(isReadable).flatMap((chain) => certificatesOf(chain));
  const earlier = (isReadable(known) ? certificatesOf(known) : []).filter(
    (ca) => !ca.publicKey.equals(root.publicKey) && issued.some((certificate) => isIssuedBy(certificate, ca)),
  );
  return [...earlier, root].map((ca) => ca.toString()).join('');
}

/** A Node may have no address, or a name that certificates cannot have. */
function validSubjects(subjects: Subjects): Subjects {
  return {
    ...subjects,
    dnsNames: subjects.dnsNames.filter((name) => isHostName(name.replace(/^\*\./, ''))),
    ipAddresses: subjects.ipAddresses.filter((address) => isIP(address) !== 0),
  };
}

function covers(certificate: X509Certificate, { dnsNames, ipAddresses }: Subjects): boolean {
  const names = new Set(certificate.subjectAltName?.split(', '));
  return dnsNames.every((name) => names.has(`DNS:${name}`)) && ipAddresses.every((address) => certificate.checkIP(address) !== undefined);
}
