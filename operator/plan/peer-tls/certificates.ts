/**
 * Reads and validates the mTLS certificates from their Secrets.
 *
 * Every pass validates them before any node receives them, so a renewed certificate is distributed automatically and an unusable one never
 * is. Messages never contain a key.
 */

import { peerName } from '../../../node/config/peer-tls.ts';
import {
  type PeerCertificates,
  type PeerName,
  rewriteCertificates,
  validatePeerCertificates,
} from '../../../node/tls/peer-certificates.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { Reason } from '../../api/reasons.ts';
import { defaultPeerName, type PeerTlsSettings } from '../../desired/peer-tls.ts';
import { desiredPeerSecret } from '../../desired/tls-mode.ts';
import { checkValidity } from '../certificate-validity.ts';
import { type Finding, no, yes } from '../conditions.ts';
import { missingSecret, together } from '../missing-secret.ts';
import type { Snapshot } from '../snapshot.ts';

export type CertificatesPlan =
  | { readonly kind: 'off'; readonly finding: Finding }
  | { readonly kind: 'known'; readonly finding: Finding; readonly parts: PeerCertificates; readonly name: string }
  | { readonly kind: 'wrong'; readonly finding: Finding };

const CERTIFICATE = 'tls.crt';
const KEY = 'tls.key';
const CA_KEY = 'ca.crt';

/** What the resource asks for. Certificates must also be for `appliedName`, the name that nodes ask for until the new one is applied. */
export function planCertificates(
  cluster: OpenLakeCluster,
  from: Pick<Snapshot, 'secrets' | 'nowMs'> & { readonly memberIds: readonly number[]; readonly appliedName: string | undefined },
): CertificatesPlan {
  const { namespace } = cluster.metadata;
  const { caSecretRef, name = defaultPeerName(cluster) } = cluster.spec.tls.peer;
  const secretName = desiredPeerSecret(cluster);
  if (secretName === undefined) return { kind: 'off', finding: yes('CertificatesNotAsked') };
  const caRef = caSecretRef ?? { name: secretName, key: CA_KEY };
  const places = {
    certificate: { name: secretName, key: CERTIFICATE },
    key: { name: secretName, key: KEY },
    ca: caRef,
  };
  const missing = [...new Set([secretName, caRef.name])].filter((wanted) => from.secrets.every((secret) => secret.name !== wanted));
  const absence = together(
    missing.map((one) => missingSecret('CertificateMissing', { name: one, message: `Secret ${namespace}/${one} does not exist` })),
  );
  const texts: Record<string, string> = {};
  for (const [part, place] of Object.entries(places)) {
    if (missing.includes(place.name)) continue;
    const text = from.secrets.find((secret) => secret.name === place.name)?.data[place.key] ?? '';
    if (text === '')
      return wrong('CertificateInvalid', `Secret ${namespace}/${place.name}: key ${place.key} is missing${hint(place, caSecretRef)}`);
    texts[part] = text;
  }
  if (absence !== undefined) return { kind: 'wrong', finding: absence };
  const parts = texts as PeerCertificates;
  const names = [...new Set([name, from.appliedName ?? name])].flatMap((pattern) => namesOf(pattern, from.memberIds));
  const titles = {
    certificate: CERTIFICATE,
    key: KEY,
    ca: caSecretRef === undefined ? CA_KEY : `${caSecretRef.name}/${caSecretRef.key}`,
  };
  const mistakes = validatePeerCertificates(parts, { names, titles });
  if (mistakes.length > 0) {
    const messages = mistakes.map(
      ({ part, expected }) => `Secret ${namespace}/${places[part].name}: key ${places[part].key}: expected ${expected}`,
    );
    const changing =
      from.appliedName === undefined || from.appliedName === name
        ? ''
        : `; until all nodes use the name ${name}, it must also be valid for ${from.appliedName}`;
    return wrong('CertificateInvalid', `${messages.join('; ')}${changing}`);
  }
  const known = rewriteCertificates(parts);
  const title = `Secret ${namespace}/${secretName}: the certificate in key ${CERTIFICATE}`;
  const finding = checkValidity(known.certificate, { nowMs: from.nowMs, title });
  return finding.status === true ? { kind: 'known', finding, parts: known, name } : { kind: 'wrong', finding };
}

/** Why nodes with these IDs could not link with the applied certificate; undefined if they could. */
export function whyNotCertified(settings: PeerTlsSettings, memberIds: readonly number[]): string | undefined {
  const titles = { certificate: CERTIFICATE, key: KEY, ca: CA_KEY };
  const [mistake] = validatePeerCertificates(settings, { names: namesOf(settings.name, memberIds), titles });
  return mistake && `spec.tls.peer.secretRef: expected ${mistake.expected}`;
}

/** Some issuers, such as ACME issuers, do not put the CA certificate into the Secret. */
function hint(place: { readonly key: string }, caSecretRef: object | undefined): string {
  return place.key === CA_KEY && caSecretRef === undefined
    ? ': expected the CA certificate there, or in the Secret of spec.tls.peer.caSecretRef'
    : '';
}

function namesOf(pattern: string, memberIds: readonly number[]): PeerName[] {
  const names = pattern.includes('{id}') ? memberIds.map((id) => peerName(pattern, id)) : [pattern];
  return names.map((name) => ({ kind: 'name', name }));
}

function wrong(reason: Reason, message: string): CertificatesPlan {
  return { kind: 'wrong', finding: no(reason, message) };
}
