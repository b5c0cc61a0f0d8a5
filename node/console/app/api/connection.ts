/** Signs requests and sends them to the S3 port of a node. If that node fails, later requests go to another. */
import type { PublicSettings } from '../../public-settings.ts';
import {
  type Query,
  queryString,
  type Service,
  type SigningCredentials,
  sha256Hex,
  signHeaders,
  signQuery,
  UNSIGNED_PAYLOAD,
} from './signature.ts';

/** Hashing a larger body would block the page. Uploads carry a checksum instead. */
const MAX_HASHED_BYTES = 1 << 20;
const S3_PORT_ITEM = 'openlake.s3Port';
const LOOPBACK_HOSTS: ReadonlySet<string> = new Set(['localhost', '127.0.0.1', '[::1]']);

export type ApiRequest = {
  readonly service: Service;
  readonly method: string;
  /** URI-encoded. */
  readonly path: string;
  readonly query?: Query;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array<ArrayBuffer> | Blob | undefined;
  readonly signal?: AbortSignal | undefined;
};

export class Connection {
  readonly settings: PublicSettings;
  /** The S3 origin that users should give to their own clients. */
  readonly publicUrl: string;
  readonly #origins: readonly string[];
  readonly #clockOffsetMs: number;
  #current = 0;

  constructor(settings: PublicSettings) {
    this.settings = settings;
    this.#clockOffsetMs = settings.timeMs - Date.now();
    const forwarded = forwardedPort();
    const onThisHost = `${location.protocol}//${location.hostname}:${forwarded ?? settings.s3Port}`;
    this.publicUrl = new URL(forwarded === null ? (settings.s3Url ?? onThisHost) : onThisHost).origin;
    this.#origins = [this.publicUrl, ...(forwarded === null ? settings.fallbackUrls : [])];
  }

  /** The cluster's time. */
  nowMs(): number {
    return Date.now() + this.#clockOffsetMs;
  }

  /** Resolves for every status. Without credentials, the request is anonymous. */
  async send(credentials: SigningCredentials | undefined, request: ApiRequest): Promise<Response> {
    const { service, method, path, query = [], body, signal } = request;
    const [index, origin] = [this.#current, this.#origin()];
    const url = urlOf(origin, path, query);
    const unsigned = { ...request.headers, 'x-openlake-console': '1' };
    const isHashed = typeof body === 'string' || (!(body instanceof Blob) && (body?.length ?? 0) <= MAX_HASHED_BYTES);
    const payloadHash = isHashed ? sha256Hex(body ?? '') : UNSIGNED_PAYLOAD;
    const signable = { service, method, host: new URL(origin).host, path, query, nowMs: this.nowMs(), headers: unsigned, payloadHash };
    const headers = credentials === undefined ? unsigned : signHeaders(credentials, signable);
    // Objects must not stay in the browser's cache. A POST is never cached, and `no-store` would repeat its preflight request.
    const cache = method === 'POST' ? 'default' : 'no-store';
    try {
      return await fetch(url, { method, headers, body: body ?? null, signal: signal ?? null, cache });
    } catch (error) {
      if (error instanceof DOMException && error.name === 'AbortError') throw error;
      if (index === this.#current) this.#current = (index + 1) % this.#origins.length;
      const hint = origin.startsWith('https:') ? ' If its certificate is from a private CA, the browser must trust that CA.' : '';
      throw Object.assign(new Error(`The S3 endpoint ${origin} is unreachable.${hint}`, { cause: error }), {
        name: 'TimeoutError',
      });
    }
  }

  /** A URL for a GET. `path` is URI-encoded. */
  presign(credentials: SigningCredentials, { path, query = [] }: Pick<ApiRequest, 'path' | 'query'>, seconds: number): string {
    const origin = this.#origin();
    const request = { method: 'GET', host: new URL(origin).host, path, query, nowMs: this.nowMs() };
    return urlOf(origin, path, signQuery(credentials, request, seconds));
  }

  #origin(): string {
    return this.#origins[this.#current] ?? this.publicUrl;
  }
}

function urlOf(origin: string, path: string, query: Query): string {
  return `${origin}${browserPath(path)}${query.length === 0 ? '' : `?${queryString(query)}`}`;
}

/**
 * Browsers resolve `.` and `..` in a path, which would address another object. They leave encoded slashes alone. The server decodes those
 * before it verifies a signature, so the original path is the one to sign.
 */
function browserPath(path: string): string {
  const [, bucket = '', ...segments] = path.split('/');
  if (!segments.some((segment) => segment === '.' || segment === '..')) return path;
  if (segments.length === 1) throw new Error(`A browser cannot address the key "${segments[0]}". Use an S3 client instead.`);
  return `/${bucket}/${segments.join('%2F')}`;
}

/** The local S3 port that `kubectl openlake console` forwards. */
function forwardedPort(): string | null {
  if (!LOOPBACK_HOSTS.has(location.hostname)) return null;
  const port = new URLSearchParams(location.search).get('s3Port');
  if (port !== null && /^\d{1,5}$/.test(port) && Number(port) < 65_536) sessionStorage.setItem(S3_PORT_ITEM, port);
  return sessionStorage.getItem(S3_PORT_ITEM);
}
