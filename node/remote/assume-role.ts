/** Exchanges a token for the temporary credentials of a role: AssumeRoleWithWebIdentity of AWS STS, which needs no signature. */
import { rootCertificates } from 'node:tls';
import { parseResponse } from '../client/aws-client.ts';
import type { HttpResponse } from '../client/http-request.ts';
import { REMOTE_KEY, type RemoteConfig, SESSION_TOKEN } from '../config/remotes.ts';
import { deadlineAfter } from '../runtime/deadline.ts';
import { messageOf } from '../text/message-of.ts';
import { isTransient, readProxy, requestThrough } from './proxy.ts';
import { AccessError, type Credentials, readCa, readSecret } from './secrets.ts';

/** The lifetime is relative, so that the clocks of the node and of STS need not agree. */
export type Session = { readonly credentials: Credentials; readonly lifetimeMs: number };

/** Shorter than the time for which the data plane waits for an answer. */
const TIMEOUT_MS = 10_000;
const MAX_BYTES = 64 * 1024;
/** STS sends these with status 400, and documents that a retry can succeed. */
const TRANSIENT_CODES = /^(IDPCommunicationError|Throttling|RequestLimitExceeded)/;
const CERTIFICATE_ERRORS = /CERT|UNABLE_TO_VERIFY|INVALID_CA|INVALID_PURPOSE/;

/** Reads the token for each call, because the kubelet rotates it. Throws AccessError. */
export async function assumeRole(remote: RemoteConfig, nowMs: number): Promise<Session> {
  const { role_arn: role = '', sts_endpoint: endpoint = '' } = remote;
  const token = readSecret(remote, 'web_identity_token_file') ?? '';
  const parameters = { Action: 'AssumeRoleWithWebIdentity', Version: '2011-06-15', RoleSessionName: 'openlake' };
  try {
    const response = await requestThrough(readProxy(remote), new URL(endpoint), {
      method: 'POST',
      headers: { 'content-type': 'application/x-www-form-urlencoded' },
      body: new URLSearchParams({ ...parameters, RoleArn: role, WebIdentityToken: token }).toString(),
      ca: readCa(remote) ?? rootCertificates.join('\n'),
      maximumBytes: MAX_BYTES,
      signal: deadlineAfter(TIMEOUT_MS),
    });
    return readSession(response, nowMs);
  } catch (error) {
    const isUntrusted = CERTIFICATE_ERRORS.test((error as NodeJS.ErrnoException).code ?? '');
    const kind = error instanceof AccessError ? error.kind : isUntrusted ? 'denied' : 'unavailable';
    const cause = messageOf(error).replaceAll(token, '(the token)').slice(0, 400);
    throw new AccessError(kind, `cannot assume the role ${role} at ${endpoint}: ${cause}`);
  }
}

function readSession({ status, headers, body }: HttpResponse, nowMs: number): Session {
  const text = elementsOf(body);
  if (status !== 200) {
    const code = text('Code');
    const kind = isTransient(status) || TRANSIENT_CODES.test(code) ? 'unavailable' : 'denied';
    throw new AccessError(kind, `status ${status}${code === '' ? '' : ` ${code}: ${text('Message')}`}`);
  }
  const credentials = { accessKey: text('AccessKeyId'), secretKey: text('SecretAccessKey'), sessionToken: text('SessionToken') };
  const lifetimeMs = Date.parse(text('Expiration')) - (Date.parse(headers.date ?? '') || nowMs);
  const isValid =
    [credentials.accessKey, credentials.secretKey].every((key) => new RegExp(REMOTE_KEY.pattern).test(key)) &&
    new RegExp(SESSION_TOKEN.pattern).test(credentials.sessionToken);
  if (isValid && lifetimeMs > 0) return { credentials, lifetimeMs };
  throw new AccessError('unavailable', 'the response has no valid credentials');
}

/** Absent elements are empty, as are all those of a proxy's error page. */
function elementsOf(body: string): (name: string) => string {
  try {
    const root = parseResponse(body);
    return (name) => root.texts(name)[0]?.trim() ?? '';
  } catch {
    return () => '';
  }
}
