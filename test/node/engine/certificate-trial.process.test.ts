/**
 * The control plane's validation and the data plane agree on every certificate, key and chain.
 *
 * The data plane's result is that of a complete TLS handshake of the node with itself.
 */
import assert from 'node:assert/strict';
import { createPrivateKey, type KeyObject } from 'node:crypto';
import { test } from 'node:test';
import { whyNoLinks } from '../../../node/engine/certificate-trial.ts';
import {
  type CertificateProblem,
  type PeerCertificates,
  rewriteCertificates,
  validatePeerCertificates,
} from '../../../node/tls/peer-certificates.ts';
import {
  address,
  basicConstraints,
  type CertificateWish,
  der,
  dnsName,
  extension,
  type Hash,
  identifier,
  makeCertificate,
  makeKey,
  nameConstraints,
  names,
  pemOf,
  purposes,
} from '../../certificate-builder.ts';
import { random, seed } from '../../support/random.ts';

const CASES = 200;
const DAMAGES = 600;
const HERE = '10.0.0.1';
const SERVER = '1.3.6.1.5.5.7.3.1';
const CLIENT = '1.3.6.1.5.5.7.3.2';
const KEYS = ['ed25519', 'ed448', 'P-256', 'P-384', 'P-521', 'secp256k1', 'rsa-1024', 'rsa-2048', 'rsa-2048-3', 'rsa-2048-65539'];
const LONG_KEYS = ['rsa-2560', 'rsa-3072', 'rsa-4096', 'rsa-8192'];
const HASHES: readonly Hash[] = ['sha256', 'sha384', 'sha512', 'sha224', 'sha1'];
const unknown = '1.2.3.4';
const nothing = Buffer.from('0500', 'hex');

type Wish = Partial<CertificateWish>;
/** Changes to the certificates of the node, the intermediate CAs and the root CA. */
type Oddity = { readonly own?: Wish; readonly between?: Wish; readonly ca?: Wish };

const ownNames = names(address(HERE), dnsName('a.example.com'));
const principalName = der(0xa0, identifier('1.3.6.1.4.1.311.20.2.3'), der(0xa0, der(0x0c, Buffer.from('node@example.com'))));
const odd: Readonly<Record<string, Oddity>> = {
  nothing: {},
  'version 1': { own: { version: 0, extensions: undefined as never } },
  'version 2': { own: { version: 1 } },
  'CA of version 1': { ca: { version: 0, extensions: undefined as never } },
  'unknown extension': { own: { extensions: [ownNames, extension(unknown, nothing)] } },
  'unknown critical extension': { own: { extensions: [ownNames, extension(unknown, nothing, { critical: true })] } },
  'unknown critical extension of the CA': {
    ca: { extensions: [basicConstraints(true), extension(unknown, nothing, { critical: true })] },
  },
  'unknown critical extension between': {
    between: { extensions: [basicConstraints(true), extension(unknown, nothing, { critical: true })] },
  },
  'an extension twice': { own: { extensions: [ownNames, ownNames] } },
  'another address': { own: { extensions: [names(address('10.0.0.2'))] } },
  'no names': { own: { extensions: [] } },
  'a CA as a node': { own: { extensions: [ownNames, basicConstraints(true)] } },
  'for servers only': { own: { extensions: [ownNames, purposes(SERVER)] } },
  'for both': { own: { extensions: [ownNames, purposes(CLIENT, SERVER)] } },
  'for no purpose': { own: { extensions: [ownNames, purposes()] } },
  'between: for servers only': { between: { extensions: [basicConstraints(true), purposes(SERVER)] } },
  'between: no CA': { between: { extensions: [basicConstraints(false)] } },
  'between: none below': { between: { extensions: [basicConstraints(true, 0)] } },
  'between: years before': { between: { from: '200101', until: '210101' }, own: { from: '220101' } },
  'another algorithm inside': { own: { toldAlgorithm: der(0x30, identifier('1.2.840.113549.1.1.11')) } },
  'ends before it begins': { own: { from: '300101', until: '290101' } },
  'expired long ago': { own: { from: '200101', until: '210101' } },
  'allowed addresses': {
    ca: { extensions: [basicConstraints(true), nameConstraints([der(0x87, Buffer.from([10, 0, 0, 0, 255, 0, 0, 0]))])] },
  },
  'forbidden addresses': {
    ca: { extensions: [basicConstraints(true), nameConstraints([], [der(0x87, Buffer.from([10, 0, 0, 0, 255, 0, 0, 0]))])] },
  },
  'allowed domain': { between: { extensions: [basicConstraints(true), nameConstraints([dnsName('example.com')])] } },
  'another domain': { ca: { extensions: [basicConstraints(true), nameConstraints([dnsName('example.org')])] } },
  'only IPv6 addresses': { ca: { extensions: [basicConstraints(true), nameConstraints([der(0x87, Buffer.alloc(32))])] } },
  'no IPv6 addresses': { ca: { extensions: [basicConstraints(true), nameConstraints([], [der(0x87, Buffer.alloc(32))])] } },
  'forbidden domain': { between: { extensions: [basicConstraints(true), nameConstraints([], [dnsName('.example.com')])] } },
  'allowed mail addresses': { ca: { extensions: [basicConstraints(true), nameConstraints([der(0x81, Buffer.from('example.org'))])] } },
  'names of other kinds': { own: { extensions: [names(address(HERE), principalName, der(0x86, Buffer.from('spiffe://lake/node')))] } },
  'a name for each of many nodes': {
    own: { extensions: [names(address(HERE), ...Array.from({ length: 1024 }, (_, id) => dnsName(`n${id}.example.com`)))] },
  },
  'allowed subjects': { ca: { extensions: [basicConstraints(true), nameConstraints([der(0xa4, der(0x30))])] } },
};

const keys = new Map<string, KeyObject>();
function keyOf(kind: string, role: string): KeyObject {
  const name = `${kind} ${role}`;
  const found = keys.get(name) ?? makeKey(kind);
  keys.set(name, found);
  return found;
}

type Choice = {
  readonly ownKey: string;
  readonly betweenKey: string;
  readonly caKey: string;
  readonly hash: Hash;
  readonly pss: boolean;
  readonly between: number;
  readonly oddity: string;
};
const USUAL: Choice = {
  ownKey: 'P-256',
  betweenKey: 'P-256',
  caKey: 'P-256',
  hash: 'sha256',
  pss: false,
  between: 0,
  oddity: 'nothing',
};

function build(choice: Choice): PeerCertificates {
  const { hash, between } = choice;
  const { own, ca, between: middle } = odd[choice.oddity] ?? {};
  const signing = (signer: KeyObject): Pick<CertificateWish, 'signer' | 'hash' | 'pss'> => ({
    signer,
    hash,
    // A short key has no room for a long hash.
    pss: choice.pss && (signer.asymmetricKeyDetails?.modulusLength ?? 0) >= 2048,
  });
  const root = keyOf(choice.caKey, 'ca');
  const top = makeCertificate({
    subject: 'top',
    issuer: 'top',
    key: root,
    signer: root,
    extensions: [basicConstraints(true)],
    ...ca,
  });
  const chain: Buffer[] = [];
  let [issuer, signer] = ['top', root];
  for (let step = 0; step < between; step += 1) {
    const key = keyOf(choice.betweenKey, `between ${step}`);
    const wish = { subject: `middle ${step}`, issuer, key, ...signing(signer), extensions: [basicConstraints(true)], ...middle };
    chain.unshift(makeCertificate(wish));
    [issuer, signer] = [wish.subject, key];
  }
  const key = keyOf(choice.ownKey, 'own');
  const leaf = makeCertificate({ subject: 'node', issuer, key, ...signing(signer), extensions: [ownNames], ...own });
  return { certificate: pemOf(leaf, ...chain), key: key.export({ type: 'pkcs8', format: 'pem' }) as string, ca: pemOf(top) };
}

function problemsOf(parts: PeerCertificates): readonly CertificateProblem[] {
  const titles = { certificate: 'certificate', key: 'key', ca: 'ca' };
  return validatePeerCertificates(parts, { names: [{ kind: 'address', address: HERE }], titles });
}

function ask(parts: PeerCertificates): string | undefined {
  return whyNoLinks({ required: true, ...parts }, { node: 1, address: HERE });
}

function compare(choice: Choice): boolean {
  const parts = build(choice);
  const mistakes = problemsOf(parts);
  const reason = ask(mistakes.length === 0 ? rewriteCertificates(parts) : parts);
  const said = `seed ${seed}, ${JSON.stringify(choice)}: ${JSON.stringify(mistakes)}, and the data plane: ${reason ?? 'good'}`;
  // The data plane would trust any certificate as a CA certificate.
  const isStricter = choice.oddity === 'CA of version 1' && mistakes.some(({ expected }) => expected.endsWith('is not a CA'));
  assert.equal(mistakes.length === 0, reason === undefined && !isStricter, said);
  assert.ok(
    mistakes.every(({ part, expected }) => part in parts && expected.length > 20),
    said,
  );
  return mistakes.length === 0;
}

function good(choices: readonly Choice[]): number {
  return choices.filter(compare).length;
}

test('both say the same of one oddity at a time', () => {
  const oddities = Object.keys(odd).flatMap((oddity) => [0, 1, 2].map((between) => ({ ...USUAL, oddity, between })));
  const ownKeys = [...KEYS, ...LONG_KEYS].map((ownKey) => ({ ...USUAL, ownKey }));
  const caKeys = [...KEYS, ...LONG_KEYS].map((caKey) => ({ ...USUAL, caKey }));
  const hashes = HASHES.flatMap((hash) => ['P-384', 'rsa-2048'].map((caKey) => ({ ...USUAL, caKey, hash })));
  const salted = HASHES.map((hash) => ({ ...USUAL, caKey: 'rsa-2048', hash, pss: true }));
  const lengths = [5, 6, 7].map((between) => ({ ...USUAL, between }));
  assert.equal(good(ownKeys), 7);
  assert.equal(good(caKeys), 10);
  assert.equal(good(hashes), 5);
  assert.equal(good(salted), 3);
  assert.equal(good(lengths), 2);
  assert.ok(good(oddities) > 20);
});

test('both say the same of any mixture', () => {
  const next = random(seed);
  const pick = <T>(list: readonly T[]): T => list[Math.floor(next() * list.length)] as T;
  let count = 0;
  for (let index = 0; index < CASES; index += 1) {
    const usually = <T>(usual: T, list: readonly T[]): T => (next() < 0.6 ? usual : pick(list));
    const choice = {
      ownKey: usually('P-256', KEYS),
      betweenKey: usually('P-384', KEYS),
      caKey: usually('ed25519', KEYS),
      hash: usually('sha256', HASHES),
      pss: next() < 0.3,
      between: pick([0, 0, 1, 2]),
      oddity: usually('nothing', Object.keys(odd)),
    };
    if (compare(choice)) count += 1;
  }
  assert.ok(count > CASES / 20 && count < CASES, `${count} of ${CASES} were good`);
});

test('damaged ones are told by name, and what passes is good for the data plane too', () => {
  const next = random(seed);
  const usual = build({ ...USUAL, between: 1, caKey: 'rsa-2048', oddity: 'allowed domain' });
  let refused = 0;
  for (let index = 0; index < DAMAGES; index += 1) {
    const part = (['certificate', 'key', 'ca'] as const)[index % 3] ?? 'key';
    const damaged = usual[part].replaceAll(/-----\n([^-]+)\n-----/g, (_all, body: string) => {
      const bytes = Buffer.from(body, 'base64');
      bytes[Math.floor(next() * bytes.length)] = Math.floor(next() * 256);
      return `-----\n${bytes.toString('base64')}\n-----`;
    });
    const parts = { ...usual, [part]: damaged };
    const mistakes = problemsOf(parts);
    if (mistakes.length > 0) refused += 1;
    const reason = mistakes.length > 0 ? undefined : ask(rewriteCertificates(parts));
    // No signature covers a trusted CA, and only the data plane insists on strict DER.
    const isLeftToNode = part === 'ca' && reason?.endsWith('BadEncoding') === true;
    assert.ok(reason === undefined || isLeftToNode, `seed ${seed}, step ${index}: ${reason}: ${damaged}`);
  }
  assert.ok(refused > DAMAGES / 3, `${refused} of ${DAMAGES} were refused`);
});

test('a text may be saved, joined and copied in any usual way', () => {
  const usual = build({ ...USUAL, between: 1 });
  const written = rewriteCertificates(usual);
  const forms: Readonly<Record<string, (text: string) => string>> = {
    'a byte-order mark': (text) => `\uFEFF${text}`,
    'a blank before it': (text) => ` ${text}`,
    'indented lines': (text) => text.replaceAll(/^/gm, '    '),
    'CR LF': (text) => text.replaceAll('\n', '\r\n'),
    'no last line end': (text) => text.trimEnd(),
    'no line ends between': (text) => text.replaceAll('-----\n-----', '----------'),
    'one line': (text) => text.replaceAll('\n', ' '),
    'copied out of JSON': (text) => JSON.stringify(text),
    'words around it': (text) => `Bag Attributes\n    friendlyName: node - 1\n${text}\nthe end\n`,
    'other blocks before it': (text) => `-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n${text}`,
  };
  for (const [name, form] of Object.entries(forms)) {
    const parts = { certificate: form(usual.certificate), key: form(usual.key), ca: form(usual.ca) };
    assert.deepEqual(problemsOf(parts), [], name);
    assert.deepEqual(rewriteCertificates(parts), written, name);
  }
  assert.equal(ask(written), undefined);
  const cut = { ...usual, certificate: usual.certificate.slice(0, -40) };
  assert.deepEqual(
    problemsOf(cut).map(({ expected }) => expected),
    ['a certificate in PEM, followed by its intermediate CAs (CERTIFICATE, number 2 in the text, has no END line)'],
  );
});

test('a key on a curve may leave out its public part', () => {
  const usual = build(USUAL);
  const { d = '' } = createPrivateKey(usual.key).export({ format: 'jwk' });
  const secret = der(0x30, Buffer.from('020101', 'hex'), der(0x04, Buffer.from(d, 'base64url')));
  const algorithm = der(0x30, identifier('1.2.840.10045.2.1'), identifier('1.2.840.10045.3.1.7'));
  const bare = der(0x30, Buffer.from('020100', 'hex'), algorithm, der(0x04, secret));
  const parts = { ...usual, key: `-----BEGIN PRIVATE KEY-----\n${bare.toString('base64')}\n-----END PRIVATE KEY-----\n` };
  assert.deepEqual(problemsOf(parts), []);
  assert.equal(ask(rewriteCertificates(parts)), undefined);
});
