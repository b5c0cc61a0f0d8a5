/**
 * Internal request headers, `openlake-*`, with what the data plane determined before it forwarded a request
 * (`native/http/src/operations/forward_object.rs`). The data plane strips such headers if a client sent them.
 */
import type { ObjectHead } from '../../engine/primitives.ts';
import type { ControlRequest } from '../../engine/requests.ts';
import { S3Error } from '../errors.ts';

/** The recorded initiator of the request's upload; undefined: the root user. */
export function initiatorOf({ headers }: ControlRequest): string | undefined {
  return headers.get('openlake-initiator');
}

/** Whether the request's upload is encrypted with a customer-provided key that the request lacks. Its checksums stay secret then. */
export function lacksCustomerKey({ headers }: ControlRequest): boolean {
  return headers.has('openlake-locked');
}

/** Throws if an object is encrypted with a customer-provided key, unless the data plane verified the request's key for that object. */
export function requireCustomerKey({ headers }: ControlRequest, { metadata, etag }: ObjectHead): void {
  if (!metadata.has('x-amz-server-side-encryption-customer-algorithm')) return;
  const unlocked = headers.get('openlake-unlocked');
  if (unlocked === etag) return;
  if (unlocked !== undefined) throw new S3Error('SlowDown', 'The object was overwritten while it was read. Try again.');
  throw new S3Error(
    'InvalidRequest',
    'The object was stored using a form of Server Side Encryption. The correct parameters must be provided to retrieve the object.',
  );
}
