/** Single requests to an S3 endpoint, for commands. */

import http from 'node:http';
import https from 'node:https';
import { text as textOf } from 'node:stream/consumers';
import { type Signer, signedHeaders } from '../client/sign-request.ts';
import { parseXml } from '../s3/request/xml-reader.ts';
import { messageOf } from '../text/message-of.ts';
import { readTextLossily } from '../text/text-file.ts';
import { awsEnvironment, type Environment } from './aws-environment.ts';

const TIMEOUT_MS = 120_000;

/** Where requests go, and who sends them. `authorities`: who vouches for https, in PEM; otherwise the public ones. */
export type S3Access = Signer & { readonly endpoint: URL; readonly authorities?: string | undefined };

export type S3Answer = { readonly status: number; readonly headers: Headers; readonly body: string };

/** Reads endpoint and keys as all S3 tools do. Throws an Error that says what is missing. */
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
    throw new Error("no keys: expected AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY (try '. .openlake/env')");
  }
  const region = options.region ?? environment['AWS_REGION'] ?? 'us-east-1';
  const authorities = endpoint.protocol === 'https:' ? readAuthorities(environment['AWS_CA_BUNDLE'] ?? '') : undefined;
  return { endpoint, accessKey, secretKey, sessionToken, region, authorities };
}

function readAuthorities(file: string): string | undefined {
  try {
    return file === '' ? undefined : readTextLossily(file);
  } catch (error) {
    throw new Error(`AWS_CA_BUNDLE is '${file}': expected a file with certificates (${messageOf(error)})`, { cause: error });
  }
}

/** Sends a request. Throws an Error with S3's message for a status of 400 or more, except 404, and if nobody answers. */
export async function sendS3(
  access: S3Access,
  request: {
    readonly method: string;
    readonly path: string;
    readonly query?: string;
    readonly body?: string;
    /** Of AWS's, if it is not S3. Its requests are forms. */
    readonly service?: 'iam';
    readonly nowMs: number;
  },
): Promise<S3Answer> {
  const { method, path, query = '', body = '', service } = request;
  const url = new URL(query === '' ? path : `${path}?${query}`, access.endpoint);
  const signed = signedHeaders(access, { host: url.host, method, path, query, body, service: service ?? 's3', nowMs: request.nowMs });
  const headers = service === undefined ? signed : { ...signed, 'content-type': 'application/x-www-form-urlencoded' };
  const answer = await exchange(url, { method, headers, ca: access.authorities }, body).catch((error: unknown) => {
    throw new Error(`${access.endpoint.origin} ${troubleOf(error)}`, { cause: error });
  });
  if (answer.status < 400 || (answer.status === 404 && service === undefined)) return answer;
  throw new Error(`${service === undefined ? `${method} ${path}` : new URLSearchParams(body).get('Action')}: ${refusalIn(answer)}`);
}

async function exchange(url: URL, options: https.RequestOptions, body: string): Promise<S3Answer> {
  const reply = await new Promise<http.IncomingMessage>((resolve, reject) => {
    const request = (url.protocol === 'https:' ? https : http).request(
      url,
      { ...options, signal: AbortSignal.timeout(TIMEOUT_MS) },
      resolve,
    );
    request.on('error', reject).end(body);
  });
  const headers = new Headers(Object.entries(reply.headers).map(([name, value]): [string, string] => [name, String(value)]));
  return { status: reply.statusCode ?? 0, headers, body: await textOf(reply) };
}

function troubleOf(error: unknown): string {
  const isUnknown = /SELF_SIGNED|UNABLE_TO_(VERIFY|GET_ISSUER)/.test((error as NodeJS.ErrnoException).code ?? '');
  if (!isUnknown) return `does not answer: ${messageOf(error)}`;
  return `has a certificate of an unknown authority: expected AWS_CA_BUNDLE to name a file with it (${messageOf(error)})`;
}

/** Status, code and all that an error document of S3 or IAM says in words. */
function refusalIn({ status, body }: S3Answer): string {
  try {
    const error = parseXml(Buffer.from(/<Error>.*<\/Error>/s.exec(body)?.[0] ?? ''), 'Error');
    const detail = error.text('Detail');
    return `${status} ${error.text('Code')}: ${error.text('Message')}${detail === undefined ? '' : ` (${detail})`}`;
  } catch {
    return String(status);
  }
}
