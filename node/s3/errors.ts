/**
 * The registry of S3 error codes, each with its status and message.
 *
 * Both planes use this table; the data plane receives it with its other tables (node/main/node-tables.ts). Codes and statuses follow the S3
 * API reference, "Error responses". Messages match S3's exactly, because programs compare them.
 */

import { EngineError } from '../engine/errors.ts';
import { XmlError } from '../xml/reader.ts';
import { buildErrorXml } from '../xml/writer.ts';

type ErrorEntry = {
  readonly status: number;
  readonly message: string;
  /** S3's message for this code varies, so a specific message replaces the default instead of appearing in `Detail`. */
  readonly varies?: boolean;
};

const entries = {
  AccessDenied: { status: 403, message: 'Access Denied.', varies: true },
  AccessForbidden: {
    status: 403,
    message:
      "CORSResponse: This CORS request is not allowed. This is usually because the evalution of Origin, request method / Access-Control-Request-Method or Access-Control-Request-Headers are not whitelisted by the resource's CORS spec.",
    varies: true,
  },
  AccessControlListNotSupported: { status: 400, message: 'The bucket does not allow ACLs.', varies: true },
  AuthorizationHeaderMalformed: { status: 400, message: 'The authorization header that you provided is not valid.', varies: true },
  AuthorizationQueryParametersError: { status: 400, message: 'The query parameters of the signature are not valid.', varies: true },
  BadDigest: { status: 400, message: 'The Content-MD5 you specified did not match what we received.', varies: true },
  BadRequest: { status: 400, message: 'An error occurred when parsing the HTTP request.', varies: true },
  BucketAlreadyOwnedByYou: { status: 409, message: 'Your previous request to create the named bucket succeeded and you already own it.' },
  BucketNotEmpty: { status: 409, message: 'The bucket you tried to delete is not empty.', varies: true },
  ConditionalRequestConflict: {
    status: 409,
    message: 'A conflicting operation occurred during this request. It had no effect; try again.',
    varies: true,
  },
  EntityTooLarge: { status: 400, message: 'Your proposed upload exceeds the maximum allowed object size.' },
  EntityTooSmall: { status: 400, message: 'Your proposed upload is smaller than the minimum allowed size' },
  ExpiredToken: { status: 400, message: 'The provided token has expired.' },
  IncompleteBody: {
    status: 400,
    message: 'You did not provide the number of bytes specified by the Content-Length HTTP header',
    varies: true,
  },
  InsufficientStorage: { status: 507, message: "The drives of this object's erasure set are full.", varies: true },
  InternalError: { status: 500, message: 'An internal error occurred. Try again.', varies: true },
  InvalidAccessKeyId: { status: 403, message: 'The AWS Access Key Id you provided does not exist in our records.' },
  InvalidArgument: { status: 400, message: 'An argument of the request is not valid.', varies: true },
  InvalidBucketAclWithObjectOwnership: {
    status: 400,
    message: "Bucket cannot have ACLs set with ObjectOwnership's BucketOwnerEnforced setting",
  },
  InvalidBucketName: { status: 400, message: 'The specified bucket is not valid.' },
  InvalidBucketState: { status: 409, message: 'The request is not valid for the current state of the bucket.', varies: true },
  InvalidDigest: { status: 400, message: 'The Content-Md5 you specified is not valid.' },
  InvalidLocationConstraint: { status: 400, message: 'The specified location-constraint is not valid' },
  InvalidObjectState: { status: 403, message: "The operation is not valid for the object's storage class.", varies: true },
  InvalidPart: {
    status: 400,
    message:
      "One or more of the specified parts could not be found.  The part may not have been uploaded, or the specified entity tag may not match the part's entity tag.",
  },
  InvalidPartNumber: { status: 416, message: 'The requested partnumber is not satisfiable.' },
  InvalidPartOrder: { status: 400, message: 'The list of parts was not in ascending order. Parts must be ordered by part number.' },
  InvalidPolicyDocument: {
    status: 400,
    message: 'The content of the form does not meet the conditions specified in the policy document.',
    varies: true,
  },
  InvalidRange: { status: 416, message: 'The requested range is not satisfiable' },
  InvalidRedirectLocation: {
    status: 400,
    message: "The website redirect location must have a prefix of 'http://' or 'https://' or '/'.",
  },
  InvalidRequest: { status: 400, message: 'The request is not valid.', varies: true },
  InvalidStorageClass: { status: 400, message: 'The storage class that you specified is not valid.' },
  InvalidTag: { status: 400, message: 'The tag that you provided is not valid.', varies: true },
  InvalidRDMAToken: { status: 400, message: 'The x-amz-rdma-token that you provided is not valid.' },
  InvalidTargetBucketForLogging: { status: 400, message: 'The target bucket for logging does not exist.' },
  InvalidToken: { status: 400, message: 'The provided token is malformed or otherwise invalid.' },
  InvalidURI: { status: 400, message: "The specified URI couldn't be parsed." },
  'KMS.NotFoundException': { status: 400, message: 'The key management service has no such key.', varies: true },
  KeyTooLongError: { status: 400, message: 'Your key is too long.' },
  MalformedACLError: {
    status: 400,
    message: 'The XML you provided was not well-formed or did not validate against our published schema.',
  },
  MalformedPOSTRequest: { status: 400, message: 'The body of your POST request is not well-formed multipart/form-data.' },
  MalformedPolicy: { status: 400, message: 'Invalid policy syntax.', varies: true },
  MalformedTrailerError: {
    status: 400,
    message: 'The request contained trailing data that was not well-formed or did not conform to our published schema.',
  },
  MalformedXML: { status: 400, message: 'The XML you provided was not well-formed or did not validate against our published schema.' },
  MaxMessageLengthExceeded: { status: 400, message: 'Your request was too big.' },
  MaxPostPreDataLengthExceeded: { status: 400, message: 'Your POST request fields preceding the upload file were too large.' },
  MetadataTooLarge: { status: 400, message: 'Your metadata headers exceed the maximum allowed metadata size' },
  MethodNotAllowed: { status: 405, message: 'The specified method is not allowed against this resource.' },
  MissingContentLength: { status: 411, message: 'You must provide the Content-Length HTTP header.' },
  MissingRequestBodyError: { status: 400, message: 'Request Body is empty' },
  MissingSecurityHeader: { status: 400, message: 'Your request was missing a required header.' },
  NoSuchBucket: { status: 404, message: 'The specified bucket does not exist.' },
  NoSuchBucketPolicy: { status: 404, message: 'The bucket policy does not exist.' },
  NoSuchCORSConfiguration: { status: 404, message: 'The CORS configuration does not exist' },
  NoSuchConfiguration: { status: 404, message: 'The specified configuration does not exist.' },
  NoSuchKey: { status: 404, message: 'The specified key does not exist.' },
  NoSuchLifecycleConfiguration: { status: 404, message: 'The lifecycle configuration does not exist.' },
  NoSuchObjectLockConfiguration: { status: 404, message: 'The specified object does not have a ObjectLock configuration.' },
  NoSuchPublicAccessBlockConfiguration: { status: 404, message: 'The public access block configuration was not found' },
  NoSuchTagSet: { status: 404, message: 'The TagSet does not exist.' },
  NoSuchUpload: {
    status: 404,
    message:
      'The specified multipart upload does not exist. The upload ID may be invalid, or the upload may have been aborted or completed.',
  },
  NoSuchVersion: { status: 404, message: 'The specified version does not exist.' },
  NoSuchWebsiteConfiguration: { status: 404, message: 'The specified bucket does not have a website configuration' },
  NotImplemented: { status: 501, message: 'A header you provided implies functionality that is not implemented.', varies: true },
  ObjectLockConfigurationNotFoundError: { status: 404, message: 'Object Lock configuration does not exist for this bucket.' },
  OperationAborted: { status: 409, message: 'A conflicting operation is in progress against this resource. Try again.', varies: true },
  OwnershipControlsNotFoundError: { status: 404, message: 'The bucket ownership controls were not found.' },
  PreconditionFailed: { status: 412, message: 'At least one of the pre-conditions you specified did not hold.' },
  // An extension, as in Ceph RGW and others. No SDK retries it.
  QuotaExceeded: { status: 403, message: 'The request would exceed the bucket quota.', varies: true },
  ReplicationConfigurationNotFoundError: { status: 404, message: 'The replication configuration was not found.' },
  RDMANotSupported: { status: 501, message: 'This request cannot use RDMA. Nothing was stored; send it again without x-amz-rdma-token.' },
  RDMATransferFailed: { status: 500, message: 'The RDMA transfer failed. Nothing was stored.' },
  RequestHeaderSectionTooLarge: { status: 400, message: 'Your request header section exceeds the maximum allowed size.' },
  RequestTimeTooSkewed: { status: 403, message: 'The difference between the request time and the current time is too large.' },
  RequestTimeout: {
    status: 400,
    message: 'Your socket connection to the server was not read from or written to within the timeout period.',
  },
  ServerSideEncryptionConfigurationNotFoundError: { status: 404, message: 'The server side encryption configuration was not found.' },
  ServiceUnavailable: { status: 503, message: 'The service is temporarily unavailable. Try again.', varies: true },
  SignatureDoesNotMatch: {
    status: 403,
    message: 'The request signature we calculated does not match the signature you provided. Check your key and signing method.',
  },
  SlowDown: { status: 503, message: 'Please reduce your request rate.', varies: true },
  UnexpectedContent: { status: 400, message: 'This request does not support content.' },
  UnresolvableGrantByEmailAddress: { status: 400, message: 'The e-mail address you provided does not match any account on record.' },
  XAmzContentSHA256Mismatch: { status: 400, message: "The provided 'x-amz-content-sha256' header does not match what was computed." },
} as const satisfies Record<string, ErrorEntry>;

export type S3ErrorCode = keyof typeof entries;

/** Every code with status and message. */
export const s3ErrorTable: Readonly<Record<S3ErrorCode, ErrorEntry>> = entries;

/** Additional elements of an error document, with S3's names: `{ ArgumentName: 'max-keys', ArgumentValue: '-1' }`. */
export type ErrorElements = Readonly<Record<string, string>>;

/** An error response. `message` describes this specific failure; `errorText` decides in which element it appears. */
export class S3Error extends Error {
  readonly code: S3ErrorCode;
  readonly elements: ErrorElements;
  /** Further headers of the reply. */
  readonly headers: Readonly<Record<string, string>>;

  constructor(
    code: S3ErrorCode,
    message: string = entries[code].message,
    elements: ErrorElements = {},
    headers: Readonly<Record<string, string>> = {},
  ) {
    super(message);
    this.name = 'S3Error';
    this.code = code;
    this.elements = elements;
    this.headers = headers;
  }
}

/** The message and the additional elements that the client receives. */
export function errorText({ code, message, elements }: S3Error): { readonly message: string; readonly elements: ErrorElements } {
  const entry: ErrorEntry = entries[code];
  if (entry.varies === true || message === entry.message) return { message, elements };
  return { message: entry.message, elements: { ...elements, Detail: message } };
}

/** Converts anything that an operation threw; undefined for an internal fault. */
export function toS3Error(error: unknown): S3Error | undefined {
  if (error instanceof S3Error) return error;
  if (error instanceof XmlError) return new S3Error(error.code, error.message);
  if (!(error instanceof EngineError)) return undefined;
  const { code, text, marker, unavailableSet } = error;
  const message = text === '' ? undefined : text;
  if (unavailableSet !== undefined) return new S3Error(code, message, { UnavailableSet: String(unavailableSet) });
  if (marker === undefined) return new S3Error(code, message);
  const headers = { 'x-amz-delete-marker': 'true', 'x-amz-version-id': marker.version };
  if (code !== 'MethodNotAllowed') return new S3Error(code, message, {}, headers);
  const more = { allow: 'DELETE', 'last-modified': new Date(marker.lastModifiedMs).toUTCString() };
  return new S3Error(code, message, { ResourceType: 'DeleteMarker' }, { ...headers, ...more });
}

/** Names the argument in the elements that S3 has for this, which clients display. `message` states what is expected. */
export function invalidArgument(name: string, value: string, message: string): S3Error {
  return new S3Error('InvalidArgument', message, { ArgumentName: name, ArgumentValue: value });
}

export function malformedXml(message: string): S3Error {
  return new S3Error('MalformedXML', message);
}

export function invalidRequest(message: string): S3Error {
  return new S3Error('InvalidRequest', message);
}

/** The error document for the data plane, which escapes and fills in the placeholders. `{elements}` is what S3 adds to some codes. */
export const ERROR_TEMPLATE: string = buildErrorXml({
  code: '{code}',
  message: '{message}',
  resource: '{resource}',
  requestId: '{request_id}',
}).replace('<Resource>', '{elements}<Resource>');
