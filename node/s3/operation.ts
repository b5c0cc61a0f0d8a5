/**
 * The definition of an S3 operation: route, limits and handler. The files in `operations/` and `settings/` export these, and
 * `operations.ts` lists them.
 */
import type { ContextEntries } from '../engine/addon.ts';
import type { ControlReply, ControlRequest } from '../engine/requests.ts';
import type { S3Service } from './service.ts';

/** A request to a bucket, or to an object in it. */
export type BucketRequest = ControlRequest & { readonly bucket: string };
export type ObjectRequest = BucketRequest & { readonly key: string };

type Route = {
  /** As the S3 API reference calls it. */
  readonly name: string;
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE';
  /** The query parameter that distinguishes it from other operations of its method and target, and its value if that matters. */
  readonly selector?: { readonly name: string; readonly value?: string };
  /** Every other query parameter that it knows. With any other one a request is not this operation. */
  readonly parameters: readonly string[];
  /** Headers that the handler validates itself, and that are exempt from request/header-rules.ts. */
  readonly ownHeaders?: readonly string[];
  /** S3 requires a Content-MD5 or checksum of the body. If one is sent, every operation verifies it. */
  readonly needsDigest?: boolean;
  /** Default: the node's limit for all operations (8 MiB). */
  readonly bodyLimitBytes?: number;
  /** The condition keys whose values are in its body, as its handler parses them. Called only if a policy has a condition on one. */
  readonly bodyContext?: (request: ControlRequest) => ContextEntries;
};

/** Answers a request. Throws S3Error, or EngineError from the primitives. */
type Handler<Request> = (request: Request, service: S3Service) => Promise<ControlReply>;

export type Operation =
  | (Route & { readonly target: 'service'; readonly handler: Handler<ControlRequest> })
  | (Route & { readonly target: 'bucket'; readonly handler: Handler<BucketRequest> })
  | (Route & { readonly target: 'object' | 'form'; readonly handler: Handler<ObjectRequest> });
