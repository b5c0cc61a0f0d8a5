/** Object keys in URLs. */
import type { ObjectRequest } from '../operation.ts';

/**
 * In path style, under the host that the client used. Where something in front of this server ends the client's TLS, the header
 * `X-Forwarded-Proto` tells of it.
 */
export function locationOf({ bucket, key, headers }: ObjectRequest): string {
  const scheme = headers.get('x-forwarded-proto')?.toLowerCase() === 'https' ? 'https' : 'http';
  return `${scheme}://${headers.get('host') ?? ''}/${bucket}/${urlEncode(key)}`;
}

/** Percent-encoding of all but unreserved characters and `/`: what every client's decoder gives back as it was. */
export function urlEncode(name: string): string {
  return encodeURIComponent(name)
    .replaceAll('%2F', '/')
    .replace(/[!'()*]/g, (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`);
}
