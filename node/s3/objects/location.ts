/** Where an object is found, as a URL for the client that just made it. */
import type { ObjectRequest } from '../operation.ts';
import { urlEncode } from './url-encoding.ts';

/**
 * In path style, under the host that the client used. Where something in front of this server ends the client's TLS, the header
 * `X-Forwarded-Proto` tells of it.
 */
export function locationOf({ bucket, key, headers }: ObjectRequest): string {
  const scheme = headers.get('x-forwarded-proto')?.toLowerCase() === 'https' ? 'https' : 'http';
  return `${scheme}://${headers.get('host') ?? ''}/${bucket}/${urlEncode(key)}`;
}
