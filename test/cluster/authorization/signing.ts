/** Sends one request in each way that S3 has to authenticate it, written from the S3 API reference ("Authenticating Requests"). */
import { createHash, createHmac } from 'node:crypto';
import { Agent } from 'node:http';
import { type ChunkSeed, exchange, type Reply, signedChunks } from '../signed-request.ts';
import type { Context } from './evaluator.ts';

export type Credentials = { readonly accessKey: string; readonly secretKey: string; readonly token?: string };
type Fields = Readonly<Record<string, string>>;

export type Request = {
  readonly method: string;
  readonly bucket?: string;
  readonly key?: string;
  readonly query?: Fields;
  /** Of a form: its fields. */
  readonly headers?: Fields;
  readonly body?: string;
  readonly service?: string;
};

/** Choices that do not change what a request means. */
export type Spelling = {
  readonly isVirtualHosted?: boolean;
  /** Percent-encodes every byte of the key and the query's values. */
  readonly encodesAll?: boolean;
  /** Reverses the query, and writes `?acl=` for `?acl`. */
  readonly reordersQuery?: boolean;
  readonly hasUpperCaseHeaders?: boolean;
  /** A presigned URL has the `x-amz-` headers in its query. */
  readonly hoistsHeaders?: boolean;
};

const V4 = 'AWS4-HMAC-SHA256';
/** The ways to sign, and their condition keys. */
export const SIGNINGS = {
  header: { 's3:authType': 'REST-HEADER', 's3:signatureversion': V4 },
  streaming: { 's3:authType': 'REST-HEADER', 's3:signatureversion': V4 },
  'presigned V4': { 's3:authType': 'REST-QUERY-STRING', 's3:signatureversion': V4 },
  'presigned V2': { 's3:authType': 'REST-QUERY-STRING', 's3:signatureversion': 'AWS' },
  'form V4': { 's3:authType': 'POST', 's3:signatureversion': V4 },
  'form V2': { 's3:authType': 'POST', 's3:signatureversion': 'AWS' },
  unsigned: {},
  'unsigned form': {},
} as const satisfies Record<string, Context>;
export type Signing = keyof typeof SIGNINGS;

export const DOMAIN = 's3.test';
export const USER_AGENT = 'matrix/1';
/** The subresources that Signature Version 2 signs. It cannot authenticate a request for any other. */
export const V2_SUBRESOURCES = (
  'acl cors delete lifecycle location logging notification partNumber policy requestPayment tagging uploadId uploads versionId versioning ' +
  'versions website'
).split(' ');

const hmac = (key: Buffer | string, text: string, hash = 'sha256'): Buffer => createHmac(hash, key).update(text).digest();
const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');
const encodeAll = (text: string): string => Buffer.from(text).toString('hex').toUpperCase().replace(/../g, '%$&');
const encode = (text: string): string => text.replace(/[^\w.~-]/gu, encodeAll);
export const encodePath = (text: string): string => text.split('/').map(encode).join('/');
const sorted = (fields: Fields): readonly (readonly [string, string])[] => Object.entries(fields).toSorted(([a], [b]) => (a < b ? -1 : 1));

/** A request on its way to the wire. */
type Message = {
  readonly method: string;
  readonly path: string;
  /** The path with the bucket in front, also if the host names it. */
  readonly resource: string;
  readonly query: Fields;
  readonly headers: Fields;
  readonly body: string | Buffer;
};
type Signer = { readonly credentials: Credentials; readonly service: string } & Omit<ChunkSeed, 'signature'>;
type Options = { readonly signing?: Signing; readonly spelling?: Spelling };

export class Client implements Disposable {
  readonly #endpoint: URL;
  readonly #region: string;
  readonly #agent = new Agent({ keepAlive: true, timeout: 2000 });

  constructor(address: string, region: string) {
    this.#endpoint = new URL(`http://${address}`);
    this.#region = region;
  }

  async send(request: Request, credentials: Credentials | undefined, { signing = 'header', spelling = {} }: Options = {}): Promise<Reply> {
    const { method, bucket, query = {}, body = '', service = 's3' } = request;
    const isForm = signing.includes('form');
    const inHost = spelling.isVirtualHosted === true && bucket !== undefined;
    const base = inHost || bucket === undefined ? '' : `/${bucket}`;
    const pathBy = (write: typeof encode, front: string): string =>
      request.key === undefined || isForm ? front || '/' : `${front}/${write(request.key)}`;
    const path = pathBy(spelling.encodesAll === true ? encodeAll : encodePath, base);
    const common = { host: inHost ? `${bucket}.${DOMAIN}:${this.#endpoint.port}` : this.#endpoint.host, 'user-agent': USER_AGENT };
    const plain = { method, path, resource: inHost ? `/${bucket}${path}` : path, query, headers: { ...common, ...request.headers }, body };
    const signer = credentials === undefined ? undefined : this.#signer(credentials, service);
    const message = isForm ? form({ ...plain, headers: common }, request, signing, signer) : sign(plain, signing, signer, spelling);
    const pairs = Object.entries(message.query).map(([name, value]) => {
      if (value === '' && spelling.reordersQuery !== true) return name;
      return `${name}=${spelling.encodesAll === true ? encodeAll(value) : encode(value)}`;
    });
    const target = pairs.length === 0 ? path : `${path}?${(spelling.reordersQuery === true ? pairs.toReversed() : pairs).join('&')}`;
    const bytes = Buffer.from(message.body);
    const sent = { ...message.headers, ...(['PUT', 'POST'].includes(method) ? { 'content-length': String(bytes.length) } : {}) };
    const named = Object.entries(sent).map(([name, value]) => [spelling.hasUpperCaseHeaders === true ? name.toUpperCase() : name, value]);
    return await exchange({
      method,
      target,
      headers: Object.fromEntries(named),
      body: bytes,
      endpoint: this.#endpoint,
      agent: this.#agent,
    });
  }

  #signer(credentials: Credentials, service: string): Signer {
    const stamp = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
    const parts = [stamp.slice(0, 8), this.#region, service, 'aws4_request'];
    const key = parts.reduce<Buffer>((last, part) => hmac(last, part), Buffer.from(`AWS4${credentials.secretKey}`));
    return { credentials, service, key, stamp, scope: parts.join('/') };
  }

  [Symbol.dispose](): void {
    this.#agent.destroy();
  }
}

function sign(message: Message, signing: Signing, signer: Signer | undefined, { hoistsHeaders }: Spelling): Message {
  if (signer === undefined) return message;
  if (signing === 'header' || signing === 'streaming') return signHeader(message, signer, signing === 'streaming');
  const isHoisted = ([name]: readonly [string, string]): boolean => hoistsHeaders === true && name.startsWith('x-amz-');
  const entries = Object.entries(message.headers);
  const query = { ...message.query, ...Object.fromEntries(entries.filter(isHoisted)) };
  const hoisted = { ...message, query, headers: Object.fromEntries(entries.filter((entry) => !isHoisted(entry))) };
  return signing === 'presigned V4' ? presignV4(hoisted, signer) : presignV2(hoisted, signer);
}

const namesOf = (headers: Fields): string => Object.keys(headers).toSorted().join(';');
const tokenAs = (name: string, { credentials: { token } }: Signer): Fields => (token === undefined ? {} : { [name]: token });

function signatureV4({ method, path, query, headers }: Message, payload: string, { key, stamp, scope }: Signer): string {
  const parameters = sorted(query).map(([name, value]) => `${name}=${encode(value)}`);
  const lines = sorted(headers).map(([name, value]) => `${name}:${value}`);
  const canonical = [method, encodePath(decodeURIComponent(path)), parameters.join('&'), ...lines, '', namesOf(headers), payload].join(
    '\n',
  );
  return hmac(key, [V4, stamp, scope, sha256(canonical)].join('\n')).toString('hex');
}

function signHeader(message: Message, signer: Signer, isStreaming: boolean): Message {
  const body = Buffer.from(message.body);
  const payload = isStreaming ? `STREAMING-${V4}-PAYLOAD` : sha256(message.body.toString());
  const headers = {
    ...message.headers,
    ...tokenAs('x-amz-security-token', signer),
    ...(isStreaming ? { 'content-encoding': 'aws-chunked', 'x-amz-decoded-content-length': String(body.length) } : {}),
    'x-amz-date': signer.stamp,
    'x-amz-content-sha256': payload,
  };
  const signature = signatureV4({ ...message, headers }, payload, signer);
  const authorization = `${V4} Credential=${signer.credentials.accessKey}/${signer.scope}, SignedHeaders=${namesOf(headers)}, Signature=${signature}`;
  return {
    ...message,
    headers: { ...headers, authorization },
    body: isStreaming ? signedChunks(body, 8192)({ ...signer, signature }) : body,
  };
}

function presignV4(message: Message, signer: Signer): Message {
  const query = {
    ...message.query,
    ...tokenAs('X-Amz-Security-Token', signer),
    'X-Amz-Algorithm': V4,
    'X-Amz-Credential': `${signer.credentials.accessKey}/${signer.scope}`,
    'X-Amz-Date': signer.stamp,
    'X-Amz-Expires': '600',
    'X-Amz-SignedHeaders': namesOf(message.headers),
  };
  const signature = signatureV4({ ...message, query }, signer.service === 's3' ? 'UNSIGNED-PAYLOAD' : sha256(''), signer);
  return { ...message, query: { ...query, 'X-Amz-Signature': signature } };
}

function presignV2(message: Message, signer: Signer): Message {
  const { method, headers, resource } = message;
  const query = { ...message.query, ...tokenAs('x-amz-security-token', signer) };
  const Expires = String(Math.floor(Date.now() / 1000) + 600);
  const lines = sorted({ ...query, ...headers }).flatMap(([name, value]) => (name.startsWith('x-amz-') ? [`${name}:${value}`] : []));
  const subresources = sorted(query).flatMap(([name, value]) =>
    V2_SUBRESOURCES.includes(name) ? [value ? `${name}=${value}` : name] : [],
  );
  const target = subresources.length === 0 ? resource : `${resource}?${subresources.join('&')}`;
  const text = [method, headers['content-md5'] ?? '', headers['content-type'] ?? '', Expires, ...lines, target].join('\n');
  const { accessKey, secretKey } = signer.credentials;
  return {
    ...message,
    query: { ...query, AWSAccessKeyId: accessKey, Expires, Signature: hmac(secretKey, text, 'sha1').toString('base64') },
  };
}

function form(message: Message, { bucket = '', key = '', headers }: Request, signing: Signing, signer: Signer | undefined): Message {
  const plain = { key, ...headers };
  const fields = signer === undefined ? plain : signForm(plain, bucket, signing === 'form V4', signer);
  const parts = Object.entries({ ...fields, file: message.body }).map(([name, value]) => {
    return `--edge\r\nContent-Disposition: form-data; name="${name}"${name === 'file' ? '; filename="f"' : ''}\r\n\r\n${value}\r\n`;
  });
  const type = { 'content-type': 'multipart/form-data; boundary=edge' };
  return { ...message, headers: { ...message.headers, ...type }, body: `${parts.join('')}--edge--\r\n` };
}

function signForm(plain: Fields, bucket: string, isV4: boolean, signer: Signer): Fields {
  const { accessKey, secretKey } = signer.credentials;
  const scope = { 'x-amz-algorithm': V4, 'x-amz-credential': `${accessKey}/${signer.scope}`, 'x-amz-date': signer.stamp };
  const fields = { ...plain, ...tokenAs('x-amz-security-token', signer), ...(isV4 ? scope : {}) };
  const conditions = Object.entries({ bucket, ...fields }).map(([name, value]) => ({ [name]: value }));
  const policy = Buffer.from(JSON.stringify({ expiration: new Date(Date.now() + 600_000), conditions })).toString('base64');
  if (isV4) return { ...fields, policy, 'x-amz-signature': hmac(signer.key, policy).toString('hex') };
  return { ...fields, policy, AWSAccessKeyId: accessKey, signature: hmac(secretKey, policy, 'sha1').toString('base64') };
}
