/**
 * Validates the length and integrity of a request body before its operation runs.
 *
 * The data plane has already verified `x-amz-checksum-*`, whether in headers or trailers.
 */
import { createHash } from 'node:crypto';
import type { ControlRequest } from '../../engine/requests.ts';
import { S3Error } from '../errors.ts';
import type { Operation } from '../operation.ts';
import { isChecksumHeader } from './checksum.ts';

/** Unsigned chunks with a trailer. S3 accepts them only for objects and parts; here, for everything except settings. */
const UNSIGNED_CHUNKS = 'STREAMING-UNSIGNED-PAYLOAD-TRAILER';

/**
 * Throws MaxMessageLengthExceeded, BadDigest, InvalidDigest, or InvalidRequest where the operation needs a digest and there is none, or does
 * not take the form of the body.
 */
export function checkBody({ headers, body }: ControlRequest, operation: Operation): void {
  const { bodyLimitBytes, needsDigest } = operation;
  if (isSetting(operation) && headers.get('x-amz-content-sha256') === UNSIGNED_CHUNKS) {
    throw new S3Error('InvalidRequest', 'The value of x-amz-content-sha256 header is invalid.', {
      Detail: `${UNSIGNED_CHUNKS} is only for PutObject and UploadPart.`,
    });
  }
  if (bodyLimitBytes !== undefined && body.length > bodyLimitBytes) {
    throw new S3Error('MaxMessageLengthExceeded', `The body has ${body.length} bytes; this request may have at most ${bodyLimitBytes}.`);
  }
  const md5 = headers.get('content-md5');
  if (md5 !== undefined && (body.length > 0 || needsDigest === true)) checkMd5(body, md5);
  if (needsDigest === true && md5 === undefined && !hasChecksum(headers)) {
    throw new S3Error('InvalidRequest', 'Missing required header for this request: Content-MD5 OR x-amz-checksum-*');
  }
}

/** PUT of something that a bucket or an object has. */
function isSetting({ method, selector }: Operation): boolean {
  return method === 'PUT' && selector !== undefined;
}

function checkMd5(body: Buffer, md5: string): void {
  if (md5 === createHash('md5').update(body).digest('base64')) return;
  throw new S3Error(/^[A-Za-z0-9+/]{22}==$/.test(md5) ? 'BadDigest' : 'InvalidDigest');
}

function hasChecksum(headers: ReadonlyMap<string, string>): boolean {
  const trailers = (headers.get('x-amz-trailer') ?? '').toLowerCase().split(',');
  return [...headers.keys(), ...trailers].some((name) => isChecksumHeader(name.trim()));
}
