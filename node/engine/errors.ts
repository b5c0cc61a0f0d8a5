/**
 * The errors of calls to the data plane. They use S3's codes, from the same table as the requests that the data plane answers itself
 * (`native/http/src/errors.rs`), so a fault reads the same in both planes.
 */

export type EngineErrorCode =
  /** The version is locked. For a served directory: file permissions, or read-only mode. */
  | 'AccessDenied'
  | 'BadDigest'
  | 'BadRequest'
  /** A conditional write lost its races; it had no effect. */
  | 'ConditionalRequestConflict'
  | 'EntityTooSmall'
  | 'IncompleteBody'
  /** The drives are full. */
  | 'InsufficientStorage'
  | 'InvalidArgument'
  /** Object Lock and suspended versioning exclude each other, or the setting does not apply to this kind of bucket. */
  | 'InvalidBucketState'
  /** The remote of a linked bucket cannot serve this object. */
  | 'InvalidObjectState'
  | 'InvalidPart'
  | 'InvalidPartOrder'
  | 'InvalidRange'
  | 'InvalidRequest'
  | 'InvalidTag'
  /** For a served directory: file names are shorter than keys. */
  | 'KeyTooLongError'
  | 'MalformedXML'
  | 'MetadataTooLarge'
  /** The version that was named is a delete marker. */
  | 'MethodNotAllowed'
  | 'NoSuchBucket'
  | 'NoSuchKey'
  | 'NoSuchUpload'
  | 'NoSuchVersion'
  /** For a served directory: features that need a cluster. */
  | 'NotImplemented'
  | 'PreconditionFailed'
  /** The bucket may not hold more. */
  | 'QuotaExceeded'
  /** Too few drives answered, or the core that ran the call has ended. The message states whether the call may have taken effect. */
  | 'ServiceUnavailable'
  /** No memory for another body. */
  | 'SlowDown';

/** A delete marker and its version ID. */
export type DeleteMarker = { readonly version: string; readonly lastModifiedMs: number };

/** A failed call. */
export class EngineError extends Error {
  readonly code: EngineErrorCode;
  /** For clients; empty if the code's standard message is enough. */
  readonly text: string;
  /** The delete marker that was found instead of an object. */
  readonly marker: DeleteMarker | undefined;
  /** The erasure set that lacked a quorum. */
  readonly unavailableSet: number | undefined;

  constructor(code: EngineErrorCode, text: string, marker?: DeleteMarker, unavailableSet?: number) {
    super(text === '' ? code : text);
    this.name = 'EngineError';
    this.code = code;
    this.text = text;
    this.marker = marker;
    this.unavailableSet = unavailableSet;
  }
}

/** The codes of a conditional write that another one overtook. */
export const LOST_RACE: readonly EngineErrorCode[] = ['PreconditionFailed', 'ConditionalRequestConflict'];

/** Undefined if the data plane rejects with one of these codes, or with `any` of its codes. */
export async function unless<Result>(codes: readonly EngineErrorCode[] | 'any', work: Promise<Result>): Promise<Result | undefined> {
  try {
    return await work;
  } catch (error) {
    if (error instanceof EngineError && (codes === 'any' || codes.includes(error.code))) return undefined;
    throw error;
  }
}
