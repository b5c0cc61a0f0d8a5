/**
 * Handles control requests: finds the operation, runs it, and converts its errors into S3 error responses.
 *
 * A request that matches no operation gets NotImplemented and changes nothing.
 */

import { monotonicMs } from '../engine/clock.ts';
import type { ControlReply, ControlRequest } from '../engine/requests.ts';
import { XmlError } from '../xml/reader.ts';
import { buildErrorXml } from '../xml/writer.ts';
import { completeAuthorization } from './access/authorization.ts';
import { RESERVED_PREFIX, withoutReservedBuckets } from './access/reserved-buckets.ts';
import { errorText, S3Error, s3ErrorTable, toS3Error } from './errors.ts';
import { describeMissing } from './missing-operations.ts';
import { protectSettings } from './namespace/protected-settings.ts';
import type { ObjectRequest, Operation } from './operation.ts';
import { type OperationName, operations } from './operations.ts';
import { checkBody } from './request/body.ts';
import { checkHeaders, type HeaderRule, headerRules } from './request/header-rules.ts';
import { VERSION_PARAMETER } from './request/version-id.ts';
import { findOperation } from './routes.ts';
import type { S3Service } from './service.ts';

const byName: ReadonlyMap<OperationName, Operation> = new Map(operations.map((operation) => [operation.name, operation]));

/** The result of a request, for metrics and the log. `fault` is an internal error. */
export type Outcome = {
  readonly operation: OperationName | 'NotImplemented';
  readonly status: number;
  readonly milliseconds: number;
  readonly fault?: unknown;
};

/** A handler for the engine's control requests. `observe` is called for each. */
export function s3Router(
  unrestricted: S3Service,
  observe: (outcome: Outcome, request: ControlRequest) => void,
): (request: ControlRequest) => Promise<ControlReply> {
  const service = { ...unrestricted, primitives: withoutReservedBuckets(unrestricted.primitives) };
  const rules = headerRules(service.owner.id);
  return async (request) => {
    const startMs = monotonicMs();
    const operation = findOperation(request);
    let fault: unknown;
    let reply: ControlReply;
    try {
      reply = await run(operation, request, { service, rules });
    } catch (error) {
      const known = toS3Error(error);
      if (known === undefined) fault = error;
      reply = errorReply(known ?? new S3Error('InternalError'), request);
    }
    const outcome = { operation: operation ?? 'NotImplemented', status: reply.status, milliseconds: monotonicMs() - startMs } as const;
    observe(fault === undefined ? outcome : { ...outcome, fault }, request);
    return { ...reply, operation: outcome.operation };
  };
}

async function run(
  name: OperationName | undefined,
  request: ControlRequest,
  { service, rules }: { readonly service: S3Service; readonly rules: readonly HeaderRule[] },
): Promise<ControlReply> {
  if (request.bucket?.startsWith(RESERVED_PREFIX)) throw new S3Error('AccessDenied', `The bucket ${request.bucket} is reserved.`);
  const operation = name === undefined ? undefined : byName.get(name);
  try {
    if (operation === undefined) throw new S3Error('NotImplemented', `${describeMissing(request)} is not implemented here.`);
    checkHeaders(request.headers, rules, operation.ownHeaders);
    checkBody(request, operation);
    // Routing guarantees that bucket and key are present if the operation needs them.
    const routed = request as ObjectRequest;
    const authorized = await completeAuthorization(operation, routed, service);
    return await operation.handler(routed, { ...authorized, primitives: protectSettings(request, authorized.primitives) });
  } catch (error) {
    const isCreation = name === 'CreateBucket' || (name === 'PutBucketNamespace' && isOfCreation(error));
    if ((error instanceof S3Error || error instanceof XmlError) && !isCreation) await requireBucket(request, service);
    throw error;
  }
}

/** PutBucketNamespace can create its bucket, which then does not exist because of these errors. */
function isOfCreation(error: unknown): boolean {
  return error instanceof S3Error && (error.code === 'InvalidBucketName' || error.code === 'ServiceUnavailable');
}

/** S3 reports NoSuchBucket before any other error. */
async function requireBucket({ bucket }: ControlRequest, { primitives }: S3Service): Promise<void> {
  if (bucket === undefined) return;
  try {
    await primitives.headBucket(bucket);
  } catch (error) {
    if (toS3Error(error)?.code === 'NoSuchBucket') throw error;
  }
}

/** An error in S3's form; a reply to HEAD has no body. */
function errorReply(error: S3Error, request: ControlRequest): ControlReply {
  const { method, bucket, key, query, requestId } = request;
  const { code } = error;
  const { status } = s3ErrorTable[code];
  const text = errorText(error);
  const headers: Record<string, string> = { 'content-type': 'application/xml', ...error.headers };
  if (status === 503) headers['retry-after'] = '1';
  if (method === 'HEAD') return { status, headers, body: '' };
  const resource = `/${[bucket, key].filter((part) => part !== undefined).join('/')}`;
  const elements = {
    ...(bucket === undefined ? {} : { BucketName: bucket }),
    ...(key === undefined ? {} : { Key: key }),
    ...(code === 'NoSuchVersion' ? { VersionId: query.get(VERSION_PARAMETER) ?? '' } : {}),
    ...(code === 'MethodNotAllowed' ? { Method: method } : {}),
    ...(code === 'PreconditionFailed' ? { Condition: request.headers.has('if-none-match') ? 'If-None-Match' : 'If-Match' } : {}),
    ...text.elements,
  };
  return { status, headers, body: buildErrorXml({ code, message: text.message, resource, requestId, elements }) };
}
