/** Object keys in URLs. */
import type { ControlRequest } from '../../engine/requests.ts';
import { uriEncode } from '../../text/escape.ts';
import type { ObjectRequest } from '../operation.ts';

/** The scheme and host that the client used. A proxy that terminates TLS sets `X-Forwarded-Proto`. */
export function originOf({ headers }: ControlRequest): string {
  const scheme = headers.get('x-forwarded-proto')?.toLowerCase() === 'https' ? 'https' : 'http';
  return `${scheme}://${headers.get('host') ?? ''}`;
}

/** The path-style URL of an object. */
export function locationOf(request: ObjectRequest): string {
  return `${originOf(request)}/${request.bucket}/${urlEncode(request.key)}`;
}

/** Percent-encoding of all but unreserved characters and `/`: what every client's decoder gives back as it was. */
export function urlEncode(name: string): string {
  return uriEncode(name).replaceAll('%2F', '/');
}
