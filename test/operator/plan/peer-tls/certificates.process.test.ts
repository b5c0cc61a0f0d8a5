/** Certificates in the user's Secrets. The message for a mistake names the Secret, the key and what was expected. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planCertificates } from '../../../../operator/plan/peer-tls/certificates.ts';
import type { ObservedSecret } from '../../../../operator/plan/snapshot.ts';
import { CertificateAuthority, type CertificateWish, EXPIRED } from '../../../certificates.ts';
import { scratchFolder } from '../../../node/scratch-folder.ts';
import { sampleCluster } from '../../sample-cluster.ts';

const folder = scratchFolder('openlake-certificates-');
const ours = new CertificateAuthority(folder, 'ours');
const other = new CertificateAuthority(folder, 'other');
const NAME = 'sample-nodes.default.svc';
const nowMs = Date.UTC(2026, 0, 1);

type Case = {
  readonly wish?: CertificateWish;
  /** Changed keys of the Secret; undefined removes one. */
  readonly data?: Readonly<Record<string, string | undefined>>;
  readonly peer?: object;
  readonly further?: readonly ObservedSecret[];
  readonly appliedName?: string;
  readonly nowMs?: number;
};

function planOf({
  wish = { names: `DNS:${NAME}` },
  data = {},
  peer = {},
  further = [],
  ...rest
}: Case): ReturnType<typeof planCertificates> {
  const { certificate, key } = ours.issue(wish);
  const all = { 'tls.crt': certificate, 'tls.key': key, 'ca.crt': ours.pem, ...data };
  const present = Object.fromEntries(Object.entries(all).filter(([, text]) => text !== undefined)) as Record<string, string>;
  const settings = { mode: 'Require', secretRef: { name: 'lake-tls' }, ...peer };
  const cluster = sampleCluster(({ spec }) => Object.assign(spec, { tls: { peer: settings } }));
  const secrets = [{ name: 'lake-tls', labels: {}, data: present }, ...further];
  return planCertificates(cluster, { secrets, nowMs: rest.nowMs ?? nowMs, memberIds: [0, 1, 2], appliedName: rest.appliedName });
}

const words = (of: Case): string => {
  const { kind, finding } = planOf(of);
  return `${kind} ${finding.reason}: ${finding.message}`;
};

test('without the mode nothing is looked at', () => {
  assert.equal(words({ peer: { mode: 'Disabled' }, data: { 'tls.crt': 'nothing' } }), 'off CertificatesNotAsked: ');
});

test('a certificate in the format of cert-manager is accepted, and its expiry is reported', () => {
  assert.equal(words({}), 'known CertificatesFound: it is valid until 2099-01-01T00:00:00Z');
  const named = { wish: { names: 'DNS:*.store.example' }, peer: { name: 'node-{id}.store.example' } };
  assert.match(words(named), /^known/);
  const bundle = { name: 'cas', labels: {}, data: { 'bundle.pem': other.pem + ours.pem } };
  const apart: Case = {
    data: { 'ca.crt': undefined },
    peer: { caSecretRef: { name: 'cas', key: 'bundle.pem' } },
    further: [bundle],
  };
  assert.match(words(apart), /^known/);
});

test('every mistake names the Secret, its key and what was expected', () => {
  const cases: readonly (readonly [Case, string])[] = [
    [{ peer: { secretRef: { name: 'none' } } }, 'wrong CertificateMissing: Secret default/none does not exist'],
    [{ peer: { caSecretRef: { name: 'none' } } }, 'wrong CertificateMissing: Secret default/none does not exist'],
    [{ data: { 'tls.key': undefined } }, 'wrong CertificateInvalid: Secret default/lake-tls: key tls.key is missing'],
    [
      { data: { 'ca.crt': '' } },
      'wrong CertificateInvalid: Secret default/lake-tls: key ca.crt is missing: expected the CA certificate there, or in the Secret of spec.tls.peer.caSecretRef',
    ],
    [{ data: { 'tls.crt': 'nothing' } }, 'key tls.crt: expected a certificate in PEM, followed by its intermediate CAs'],
    [
      { data: { 'tls.key': ours.issue({ names: 'DNS:a' }).key } },
      'key tls.key: expected the key of the first certificate in tls.crt; replace both together',
    ],
    [{ data: { 'ca.crt': other.pem } }, 'key tls.crt: expected a certificate issued by a CA in ca.crt; this one was issued by CN=ours'],
    [
      { peer: { caSecretRef: { name: 'cas' } }, further: [{ name: 'cas', labels: {}, data: { 'ca.crt': other.pem } }] },
      'expected a certificate issued by a CA in cas/ca.crt; this one was issued by CN=ours',
    ],
    [{ wish: { names: 'DNS:a.example' } }, `expected a certificate for the name ${NAME}; its subject alternative names: DNS:a.example`],
    [{ wish: { names: 'DNS:node-0.a,DNS:node-2.a' }, peer: { name: 'node-{id}.a' } }, 'expected a certificate for the name node-1.a;'],
    [
      { wish: { names: `DNS:${NAME}`, extension: 'extendedKeyUsage=serverAuth' } },
      'whose extended key usage includes clientAuth and serverAuth',
    ],
    [
      { wish: { names: `DNS:${NAME}`, validity: EXPIRED } },
      'wrong CertificateExpired: Secret default/lake-tls: the certificate in key tls.crt expired at 2021-01-01T00:00:00Z: renew it',
    ],
    [
      { nowMs: Date.UTC(2019, 0, 1) },
      'wrong CertificateInvalid: Secret default/lake-tls: the certificate in key tls.crt is not valid before 2020-01-01T00:00:00Z: check for clock skew',
    ],
    [
      { appliedName: 'old.example' },
      'the name old.example; its subject alternative names: DNS:sample-nodes.default.svc; until all nodes use the name sample-nodes.default.svc, it must also be valid for old.example',
    ],
  ];
  for (const [given, text] of cases) {
    const seen = words(given);
    assert.ok(seen.startsWith('wrong') && seen.includes(text), `${seen}\nwas to hold ${text}`);
    assert.ok(!seen.includes('PRIVATE KEY'));
  }
});

test('a certificate that was not renewed is reported before it expires, and still used', () => {
  const seen = words({ nowMs: Date.UTC(2095, 0, 1) });
  assert.equal(
    seen,
    'known CertificateExpiresSoon: Secret default/lake-tls: the certificate in key tls.crt was not renewed: it is valid until 2099-01-01T00:00:00Z',
  );
});
