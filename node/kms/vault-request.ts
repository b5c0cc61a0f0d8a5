/** One POST to a Vault server, or to the active server that a standby redirects it to. */
import { httpRequest } from '../client/http-request.ts';
import type { KmsConfig } from '../config/schema.ts';
import { deadlineAfter } from '../runtime/deadline.ts';
import { messageOf } from '../text/message-of.ts';
import { readTextLossily } from '../text/text-file.ts';
import { KmsError } from './kms-error.ts';

/** For the request with all its redirects. */
const TIMEOUT_MS = 5_000;
/** An answer with one key has some hundred bytes. */
const MAX_BYTES = 64 * 1024;
/** One is the rule. A second one follows if the active server changes meanwhile. */
const MAX_REDIRECTS = 2;

export type VaultReply = {
  readonly status: number;
  readonly data: Readonly<Record<string, unknown>>;
  readonly errors: string;
  /** URL, status and errors, for the node's log. */
  readonly summary: string;
};

/** An empty token sends none. Throws KmsError if there is no answer. */
export async function postToVault(
  { address, ca, ca_file: caFile }: KmsConfig,
  { path, body, token }: { readonly path: string; readonly body: object; readonly token: string },
): Promise<VaultReply> {
  const headers = { 'content-type': 'application/json', 'x-vault-request': 'true', ...(token === '' ? {} : { 'x-vault-token': token }) };
  const request = { method: 'POST', headers, body: JSON.stringify(body), signal: deadlineAfter(TIMEOUT_MS) };
  let url = `${address.replace(/\/+$/, '')}/v1/${path}`;
  try {
    // A URL resolves these segments, which would send the token to another endpoint.
    if (path.split('/').some((segment) => segment === '.' || segment === '..')) throw new Error('the path has a segment "." or ".."');
    const certificates = caFile === undefined ? ca : readTextLossily(caFile);
    for (let redirects = 0; redirects <= MAX_REDIRECTS; redirects += 1) {
      const response = await httpRequest(url, { ...request, ca: certificates, maximumBytes: MAX_BYTES });
      const { status } = response;
      const { location } = response.headers;
      if ((status !== 307 && status !== 308) || location === undefined) {
        const { data, errors } = readReply(response.body);
        return { status, data, errors, summary: `${url} returned status ${status}${errors === '' ? '' : `: ${errors}`}` };
      }
      url = redirectTarget(url, location);
    }
    throw new Error(`more than ${MAX_REDIRECTS} redirects`);
  } catch (error) {
    throw new KmsError('ServiceUnavailable', 'The key management service is unreachable', `${url}: ${messageOf(error)}`);
  }
}

/** The token and the key never travel unencrypted if the configured address has TLS. */
function redirectTarget(url: string, location: string): string {
  const target = new URL(location, url);
  if (target.protocol === 'https:' || target.protocol === new URL(url).protocol) return target.href;
  throw new Error(`redirected to ${target.href}, expected https: check api_addr of the active Vault server`);
}

/** A login or renewal answers under `auth`, everything else under `data`. */
function readReply(text: string): Pick<VaultReply, 'data' | 'errors'> {
  try {
    const {
      data,
      auth,
      errors = [],
    } = JSON.parse(text) as {
      readonly data?: VaultReply['data'] | null;
      readonly auth?: VaultReply['data'] | null;
      readonly errors?: readonly string[];
    };
    return { data: auth ?? data ?? {}, errors: errors.join('; ').trim() };
  } catch {
    return { data: {}, errors: 'the response is not JSON' };
  }
}
