/**
 * Makes certificates and keys of any kind for tests, sound ones and odd ones, without another program: what an issuer's tools refuse to make
 * other tools may have made.
 */
import { constants, createPrivateKey, createPublicKey, generateKeyPairSync, type KeyObject, sign, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';

const primes = JSON.parse(readFileSync(new URL('fixtures/rsa-primes.json', import.meta.url), 'utf8')) as Record<string, [string, string]>;

/** An element of DER. */
export function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  if (length < 0x80) return Buffer.concat([Buffer.from([tag, length]), content]);
  const digits = length.toString(16);
  const bytes = Buffer.from(digits.padStart(digits.length + (digits.length % 2), '0'), 'hex');
  return Buffer.concat([Buffer.from([tag, 0x80 + bytes.length]), bytes, content]);
}

export function identifier(text: string): Buffer {
  const [top = 0, second = 0, ...rest] = text.split('.').map(Number);
  const bytes = [top * 40 + second, ...rest].flatMap((number) => {
    const groups = [number % 128];
    for (let left = Math.floor(number / 128); left > 0; left = Math.floor(left / 128)) groups.unshift(0x80 + (left % 128));
    return groups;
  });
  return der(0x06, Buffer.from(bytes));
}

const sequence = (...parts: readonly Buffer[]): Buffer => der(0x30, ...parts);
const YES = Buffer.from('0101ff', 'hex');

/** An extension with its value in DER. */
export function extension(name: string, value: Buffer, options: { readonly critical?: boolean } = {}): Buffer {
  return sequence(identifier(name), ...(options.critical === true ? [YES] : []), der(0x04, value));
}

export const basicConstraints = (isCa: boolean, pathLength?: number): Buffer =>
  extension('2.5.29.19', sequence(...(isCa ? [YES] : []), ...(pathLength === undefined ? [] : [Buffer.from([0x02, 0x01, pathLength])])), {
    critical: true,
  });
export const address = (text: string): Buffer => der(0x87, Buffer.from(text.split('.').map(Number)));
export const dnsName = (text: string): Buffer => der(0x82, Buffer.from(text));
export const names = (...list: readonly Buffer[]): Buffer => extension('2.5.29.17', sequence(...list));
export const purposes = (...list: readonly string[]): Buffer => extension('2.5.29.37', sequence(...list.map(identifier)));
export const nameConstraints = (permitted: readonly Buffer[], excluded: readonly Buffer[] = []): Buffer => {
  const subtrees = (tag: number, bases: readonly Buffer[]): Buffer[] =>
    bases.length === 0 ? [] : [der(tag, ...bases.map((base) => sequence(base)))];
  return extension('2.5.29.30', sequence(...subtrees(0xa0, permitted), ...subtrees(0xa1, excluded)), { critical: true });
};

export type Hash = 'sha1' | 'sha224' | 'sha256' | 'sha384' | 'sha512';

export type CertificateWish = {
  readonly subject: string;
  readonly issuer: string;
  readonly key: KeyObject;
  readonly signer: KeyObject;
  readonly extensions?: readonly Buffer[];
  readonly hash?: Hash;
  /** RSA-PSS instead of PKCS#1. */
  readonly pss?: boolean;
  /** 0 stands for version 1. */
  readonly version?: number;
  /** As YYMMDD. */
  readonly from?: string;
  readonly until?: string;
  /** Stands in the signed part instead of the algorithm that signs. */
  readonly toldAlgorithm?: Buffer;
};

/** A certificate in DER. */
export function makeCertificate(wish: CertificateWish): Buffer {
  const { hash = 'sha256', pss = false, version = 2, from = '200101', until = '490101' } = wish;
  const algorithm = signatureAlgorithm(wish.signer, { hash, pss });
  const name = (text: string): Buffer => sequence(der(0x31, sequence(identifier('2.5.4.3'), der(0x0c, Buffer.from(text)))));
  const time = (text: string): Buffer => der(0x17, Buffer.from(`${text}000000Z`));
  const signed = sequence(
    ...(version === 0 ? [] : [der(0xa0, der(0x02, Buffer.from([version])))]),
    Buffer.from('020101', 'hex'),
    wish.toldAlgorithm ?? algorithm,
    name(wish.issuer),
    sequence(time(from), time(until)),
    name(wish.subject),
    createPublicKey(wish.key).export({ type: 'spki', format: 'der' }),
    ...(wish.extensions === undefined ? [] : [der(0xa3, sequence(...wish.extensions))]),
  );
  const isEdwards = (wish.signer.asymmetricKeyType ?? '').startsWith('ed');
  const padding = pss ? { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: constants.RSA_PSS_SALTLEN_DIGEST } : {};
  const signature = sign(isEdwards ? null : hash, signed, { key: wish.signer, ...padding });
  return sequence(signed, algorithm, der(0x03, Buffer.from([0]), signature));
}

const HASHES = ['sha256', 'sha384', 'sha512', 'sha224'];
const EMPTY = Buffer.from('0500', 'hex');

function signatureAlgorithm(signer: KeyObject, { hash, pss }: { readonly hash: Hash; readonly pss: boolean }): Buffer {
  const place = HASHES.indexOf(hash) + 1;
  const type = signer.asymmetricKeyType;
  if (type === 'ed25519') return sequence(identifier('1.3.101.112'));
  if (type === 'ed448') return sequence(identifier('1.3.101.113'));
  if (type === 'ec') return sequence(identifier(hash === 'sha1' ? '1.2.840.10045.4.1' : `1.2.840.10045.4.3.${[2, 3, 4, 1][place - 1]}`));
  if (!pss) return sequence(identifier(hash === 'sha1' ? '1.2.840.113549.1.1.5' : `1.2.840.113549.1.1.${10 + place}`), EMPTY);
  const digest = sequence(identifier(hash === 'sha1' ? '1.3.14.3.2.26' : `2.16.840.1.101.3.4.2.${place}`), EMPTY);
  const salt = Buffer.from([0x02, 0x01, { sha1: 20, sha224: 28, sha256: 32, sha384: 48, sha512: 64 }[hash]]);
  const mask = sequence(identifier('1.2.840.113549.1.1.8'), digest);
  return sequence(identifier('1.2.840.113549.1.1.10'), sequence(der(0xa0, digest), der(0xa1, mask), der(0xa2, salt)));
}

/** A key by its kind: `ed25519`, a curve such as `P-256`, or `rsa-BITS`, with recorded primes, and `-EXPONENT` if it is not 65537. */
export function makeKey(kind: string): KeyObject {
  const [type, bits, exponent = '65537'] = kind.split('-');
  if (type === 'rsa') return rsaKey(primes[bits ?? ''] ?? ['0', '0'], BigInt(exponent));
  if (kind === 'ed25519') return generateKeyPairSync('ed25519').privateKey;
  if (kind === 'ed448') return generateKeyPairSync('ed448').privateKey;
  return generateKeyPairSync('ec', { namedCurve: kind }).privateKey;
}

function rsaKey([first, second]: readonly [string, string], e: bigint): KeyObject {
  const [p, q] = [BigInt(`0x${first}`), BigInt(`0x${second}`)];
  const d = inverse(e, (p - 1n) * (q - 1n));
  const parts = { n: p * q, e, d, p, q, dp: d % (p - 1n), dq: d % (q - 1n), qi: inverse(q, p) };
  const text = Object.entries(parts).map(([name, value]) => {
    const hex = value.toString(16);
    return [name, Buffer.from(hex.padStart(hex.length + (hex.length % 2), '0'), 'hex').toString('base64url')];
  });
  return createPrivateKey({ key: { kty: 'RSA', ...Object.fromEntries(text) }, format: 'jwk' });
}

function inverse(number: bigint, modulus: bigint): bigint {
  let [a, b, x, y] = [number % modulus, modulus, 1n, 0n];
  while (b !== 0n) [a, b, x, y] = [b, a % b, y, x - (a / b) * y];
  return ((x % modulus) + modulus) % modulus;
}

/** Certificates as one text in PEM. */
export function pemOf(...certificates: readonly Buffer[]): string {
  return certificates.map((raw) => new X509Certificate(raw).toString()).join('');
}
