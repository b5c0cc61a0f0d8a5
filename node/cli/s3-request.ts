/** The CLI's access to an S3 endpoint: reads endpoint and credentials from the environment, and explains failed requests. */
import { AwsError, type AwsRequest, parseResponse, sendSigned } from '../client/aws-client.ts';
import type { HttpResponse } from '../client/http-request.ts';
import type { Signer } from '../client/sign-request.ts';
import { messageOf } from '../text/message-of.ts';
import { OLDEST_RELEASE } from '../text/release.ts';
import { readTextLossily } from '../text/text-file.ts';
import { awsEnvironment, type Environment } from './aws-environment.ts';

const TIMEOUT_MS = 120_000;

/** Endpoint and credentials. `ca`: the CA bundle in PEM; by default the public CAs. */
export type S3Access = Signer & { readonly endpoint: URL; readonly ca?: string | undefined };

/** Reads endpoint and credentials from the standard AWS variables. Throws an Error that names what is missing. */
export function s3Access(
  variables: Environment,
  options: { readonly endpoint?: string | undefined; readonly region?: string | undefined },
): S3Access {
  const environment = awsEnvironment(variables);
  const text = options.endpoint ?? environment['AWS_ENDPOINT_URL'];
  if (text === undefined) throw new Error("no endpoint: expected --endpoint URL or AWS_ENDPOINT_URL (try '. .openlake/env')");
  const endpoint = URL.parse(text);
  if (endpoint === null || !/^https?:$/.test(endpoint.protocol)) {
    throw new Error(`the endpoint is '${text}': expected http://host:port or https://host:port`);
  }
  const { AWS_ACCESS_KEY_ID: accessKey, AWS_SECRET_ACCESS_KEY: secretKey, AWS_SESSION_TOKEN: sessionToken } = environment;
  if (accessKey === undefined || secretKey === undefined) {
    throw new Error("no credentials: expected AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY (try '. .openlake/env')");
  }
  const region = options.region ?? environment['AWS_REGION'] ?? 'us-east-1';
  const ca = endpoint.protocol === 'https:' ? readCaBundle(environment['AWS_CA_BUNDLE'] ?? '') : undefined;
  return { endpoint, accessKey, secretKey, sessionToken, region, ca };
}

function readCaBundle(file: string): string | undefined {
  try {
    return file === '' ? undefined : readTextLossily(file);
  } catch (error) {
    throw new Error(`AWS_CA_BUNDLE is '${file}': expected a file with certificates (${messageOf(error)})`, { cause: error });
  }
}

/** How a node refuses a request that it does not know. */
const NOT_UNDERSTOOD: readonly string[] = ['NotImplemented', 'InvalidAction', 'MalformedXML'];
const UPGRADE_HINT = ` (this command requires a cluster whose nodes all run OpenLake ${OLDEST_RELEASE} or newer)`;

/** Throws an Error for the user if the request fails; its `cause` is the AwsError, if there was a response. */
export async function sendS3(access: S3Access, request: AwsRequest, cancel?: AbortSignal): Promise<HttpResponse> {
  const { origin } = access.endpoint;
  const limit = cancel === undefined ? { signal: AbortSignal.timeout(TIMEOUT_MS) } : { signal: cancel, idleTimeoutMs: TIMEOUT_MS };
  const transport = { ca: access.ca, ...limit, connection: 'pooled' } as const;
  try {
    return await sendSigned(request, { origin, signer: access, nowMs: Date.now(), ...transport });
  } catch (error) {
    if (!(error instanceof AwsError)) throw new Error(`${origin} ${describeFailure(error)}`, { cause: error });
    const operation = request.service === undefined ? `${request.method} ${request.path}` : new URLSearchParams(request.body).get('Action');
    const status = error.code === String(error.status) ? '' : `${error.status} `;
    throw new Error(`${operation}: ${status}${error.message}${NOT_UNDERSTOOD.includes(error.code) ? UPGRADE_HINT : ''}`, { cause: error });
  }
}

export async function listBucketNames(access: S3Access): Promise<readonly string[]> {
  const names: string[] = [];
  let token: string | undefined;
  do {
    const query = token === undefined ? '' : `continuation-token=${encodeURIComponent(token)}`;
    const page = parseResponse((await sendS3(access, { method: 'GET', path: '/', query })).body);
    names.push(...page.texts('Name'));
    token = page.text('ContinuationToken');
  } while (token !== undefined && token !== '');
  return names;
}

/** The error response behind a failure of `sendS3`. */
export function errorResponseOf(error: unknown): AwsError | undefined {
  return error instanceof Error && error.cause instanceof AwsError ? error.cause : undefined;
}

function describeFailure(error: unknown): string {
  const isUnknownCa = /SELF_SIGNED|UNABLE_TO_(VERIFY|GET_ISSUER)/.test((error as NodeJS.ErrnoException).code ?? '');
  if (!isUnknownCa) return `is unreachable: ${messageOf(error)}`;
  return `has a certificate from an unknown CA: set AWS_CA_BUNDLE to a file with that CA's certificate (${messageOf(error)})`;
}
