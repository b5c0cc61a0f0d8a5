/** The clients of one session: S3, IAM, STS, and OpenLake's own requests. */
import { S3Client } from '@aws-sdk/client-s3';
import { STSClient } from '@aws-sdk/client-sts';
import { CLUSTER_API_VERSION, type ClusterApi } from '../../../cluster-api/contract.ts';
import { uriEncode } from '../../../text/escape.ts';
import type { ApiRequest, Connection } from './connection.ts';
import { type Query, type Service, type SigningCredentials } from './signature.ts';

/** A node that takes longer for its status is frozen, and another one is asked. */
const STATUS_TIMEOUT_MS = 2500;
const CALL_TIMEOUT_MS = 20_000;

export type Api = {
  readonly s3: S3Client;
  readonly sts: STSClient;
  /** Calls the cluster API. Like the SDK, it throws an error whose `name` is the error code. */
  readonly call: <Name extends keyof ClusterApi>(name: Name, input: ClusterApi[Name]['input']) => Promise<ClusterApi[Name]['output']>;
  /** Calls IAM without the SDK, which drops OpenLake's extensions, such as a key's `Expiration`. Throws like `call`. */
  readonly iamQuery: (action: string, parameters: Readonly<Record<string, string>>) => Promise<Document>;
  /** An S3 request that the SDK does not have, such as `PUT /BUCKET?quota`. Throws like `call`. */
  readonly request: (request: Omit<ApiRequest, 'service'>) => Promise<Response>;
  /** A URL with which anyone can GET the object for so many seconds. */
  readonly presign: (bucket: string, key: string, seconds: number, query?: Query) => string;
};

type SdkRequest = {
  readonly method: string;
  readonly path: string;
  readonly query?: Readonly<Record<string, string | readonly string[] | null>>;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: ApiRequest['body'];
};

/** Browsers set these themselves, or they only describe the SDK. */
const DROPPED_HEADERS = /^(host|content-length|expect|(x-amz-)?user-agent|amz-sdk-.*)$/;

export function objectPath(bucket: string, key: string): string {
  return `/${uriEncode(bucket)}/${key.split('/').map(uriEncode).join('/')}`;
}

export function createApi(connection: Connection, credentials: SigningCredentials | undefined): Api {
  const options = (service: Service) => ({
    region: connection.settings.region,
    endpoint: connection.publicUrl,
    // The SDK only builds requests. The connection signs them, because it chooses the node.
    credentials: { accessKeyId: 'unused', secretAccessKey: 'unused' },
    signer: { sign: <T>(request: T): Promise<T> => Promise.resolve(request) },
    requestHandler: {
      handle: async ({ method, path, query = {}, headers, body }: SdkRequest, { abortSignal }: { readonly abortSignal?: unknown } = {}) => {
        const pairs = Object.entries(query).flatMap(([name, value]) => [value ?? ''].flat().map((one) => [name, one] as const));
        const lower = Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value] as const);
        const kept = Object.fromEntries(lower.filter(([name]) => !DROPPED_HEADERS.test(name)));
        const signal = abortSignal instanceof AbortSignal ? abortSignal : undefined;
        const response = await connection.send(credentials, { service, method, path, query: pairs, headers: kept, body, signal });
        const stream = response.body ?? new Blob().stream();
        return { response: { statusCode: response.status, headers: Object.fromEntries(response.headers), body: stream } };
      },
    },
  });
  return {
    s3: new S3Client({ ...options('s3'), forcePathStyle: true, responseChecksumValidation: 'WHEN_REQUIRED' }),
    sts: new STSClient(options('sts')),
    call: async (name, input) => {
      const values = Object.entries(input).map(([key, value]) => [key, typeof value === 'string' ? value : JSON.stringify(value)]);
      const body = new URLSearchParams([['Action', name], ['Version', CLUSTER_API_VERSION], ...values]).toString();
      const headers = { 'content-type': 'application/x-www-form-urlencoded' };
      const signal = AbortSignal.timeout(name === 'GetClusterStatus' ? STATUS_TIMEOUT_MS : CALL_TIMEOUT_MS);
      const response = await succeeded(
        await connection.send(credentials, { service: 'iam', method: 'POST', path: '/', headers, body, signal }),
      );
      return (await response.json()) as ClusterApi[typeof name]['output'];
    },
    iamQuery: async (Action, parameters) => {
      const body = new URLSearchParams({ Action, Version: '2010-05-08', ...parameters }).toString();
      const headers = { 'content-type': 'application/x-www-form-urlencoded' };
      const response = await succeeded(await connection.send(credentials, { service: 'iam', method: 'POST', path: '/', headers, body }));
      return new DOMParser().parseFromString(await response.text(), 'text/xml');
    },
    request: async (request) => await succeeded(await connection.send(credentials, { ...request, service: 's3' })),
    presign: (bucket, key, seconds, query = []) => {
      if (credentials === undefined) throw new Error('A link needs a session.');
      return connection.presign(credentials, { path: objectPath(bucket, key), query }, seconds);
    },
  };
}

/** The data plane's errors are XML, also for requests to the cluster API. */
async function succeeded(response: Response): Promise<Response> {
  if (response.ok) return response;
  const text = await response.text();
  const xml = text.startsWith('<') ? new DOMParser().parseFromString(text, 'text/xml') : undefined;
  const json = text.startsWith('{') ? (JSON.parse(text) as { readonly code?: string; readonly message?: string }) : {};
  const message = xml?.querySelector('Message')?.textContent ?? json.message ?? `The request failed with status ${response.status}.`;
  const detail = xml?.querySelector('Detail')?.textContent ?? '';
  throw Object.assign(new Error(`${message} ${detail}`.trim()), { name: xml?.querySelector('Code')?.textContent ?? json.code ?? 'Error' });
}
