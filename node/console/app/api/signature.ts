/** Signature Version 4 with signing keys, so that a session does not need the secret key. Web Crypto is unavailable over plain HTTP. */
import { hmac } from '@noble/hashes/hmac.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, hexToBytes, utf8ToBytes } from '@noble/hashes/utils.js';
import { uriEncode } from '../../../text/escape.ts';

const SERVICES = ['s3', 'iam', 'sts'] as const;
const DAY_MS = 86_400_000;
const ALGORITHM = 'AWS4-HMAC-SHA256';
export const UNSIGNED_PAYLOAD = 'UNSIGNED-PAYLOAD';

export type Service = (typeof SERVICES)[number];
export type Query = readonly (readonly [string, string])[];

export type SigningCredentials = {
  readonly accessKeyId: string;
  readonly sessionToken: string | undefined;
  readonly region: string;
  /** By scope, in hex. Each is valid for one service on one day. */
  readonly signingKeys: Readonly<Record<string, string>>;
};

type Signable = { readonly method: string; readonly host: string; readonly path: string; readonly query: Query; readonly nowMs: number };

const mac = (key: Uint8Array, text: string): Uint8Array => hmac(sha256, key, utf8ToBytes(text));
const timestampOf = (timeMs: number): string => new Date(timeMs).toISOString().replace(/[-:]|\.\d+/g, '');
const scopeOf = (timeMs: number, region: string, service: Service): string =>
  `${timestampOf(timeMs).slice(0, 8)}/${region}/${service}/aws4_request`;

export function sha256Hex(data: string | Uint8Array): string {
  return bytesToHex(sha256(typeof data === 'string' ? utf8ToBytes(data) : data));
}

export function queryString(query: Query): string {
  const pairs = query.map(([name, value]) => [uriEncode(name), uriEncode(value)] as const);
  return pairs
    .toSorted(([one], [other]) => Number(one > other) - Number(one < other))
    .map(([name, value]) => `${name}=${value}`)
    .join('&');
}

/** The signing keys of all days from `fromMs` to `untilMs`. */
export function deriveSigningKeys(secretKey: string, region: string, fromMs: number, untilMs: number): Record<string, string> {
  const keys: Record<string, string> = {};
  for (let day = Math.floor(fromMs / DAY_MS); day * DAY_MS <= untilMs; day += 1) {
    for (const scope of SERVICES.map((service) => scopeOf(day * DAY_MS, region, service))) {
      keys[scope] = bytesToHex(scope.split('/').reduce(mac, utf8ToBytes(`AWS4${secretKey}`)));
    }
  }
  return keys;
}

function sign({ signingKeys }: SigningCredentials, scope: string, request: Signable, headers: Query, payloadHash: string): string {
  const key = signingKeys[scope];
  if (key === undefined) throw Object.assign(new Error('The session has expired.'), { name: 'ExpiredToken' });
  const lines = headers.map(([name, value]) => `${name}:${value.trim().replace(/\s+/g, ' ')}`);
  const names = headers.map(([name]) => name).join(';');
  const canonical = [request.method, request.path, queryString(request.query), ...lines, '', names, payloadHash].join('\n');
  return bytesToHex(mac(hexToBytes(key), [ALGORITHM, timestampOf(request.nowMs), scope, sha256Hex(canonical)].join('\n')));
}

/** `headers`, whose names are in lower case, with those of the signature. */
export function signHeaders(
  credentials: SigningCredentials,
  request: Signable & { readonly service: Service; readonly headers: Readonly<Record<string, string>>; readonly payloadHash: string },
): Record<string, string> {
  const { accessKeyId, sessionToken, region } = credentials;
  const headers = {
    ...request.headers,
    'x-amz-content-sha256': request.payloadHash,
    'x-amz-date': timestampOf(request.nowMs),
    ...(sessionToken === undefined ? {} : { 'x-amz-security-token': sessionToken }),
  };
  const signed = Object.entries({ ...headers, host: request.host }).toSorted(([one], [other]) => (one < other ? -1 : 1));
  const scope = scopeOf(request.nowMs, region, request.service);
  const signature = sign(credentials, scope, request, signed, request.payloadHash);
  const names = signed.map(([name]) => name).join(';');
  return { ...headers, authorization: `${ALGORITHM} Credential=${accessKeyId}/${scope}, SignedHeaders=${names}, Signature=${signature}` };
}

/** The query of a presigned S3 URL. */
export function signQuery(credentials: SigningCredentials, request: Signable, lifetimeSeconds: number): Query {
  const scope = scopeOf(request.nowMs, credentials.region, 's3');
  const query: Query = [
    ...request.query,
    ['X-Amz-Algorithm', ALGORITHM],
    ['X-Amz-Credential', `${credentials.accessKeyId}/${scope}`],
    ['X-Amz-Date', timestampOf(request.nowMs)],
    ['X-Amz-Expires', String(lifetimeSeconds)],
    ['X-Amz-SignedHeaders', 'host'],
    ...(credentials.sessionToken === undefined ? [] : [['X-Amz-Security-Token', credentials.sessionToken] as const]),
  ];
  return [...query, ['X-Amz-Signature', sign(credentials, scope, { ...request, query }, [['host', request.host]], UNSIGNED_PAYLOAD)]];
}
