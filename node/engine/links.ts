/** The primitives of linked buckets (docs/reference/linked-buckets.md). */
import type { LinkReport, NativeEngine, RawLink, RawStep, RawStepRequest } from './addon.ts';
import { type Calls, present } from './calls.ts';

export type LinkPrimitives = {
  /**
   * Links a bucket, or replaces the options of its link. Rejects with InvalidBucketState if it has another target. `isForced`: existing objects
   * may replace newer ones at the remote, and a changed endpoint is accepted.
   */
  linkBucket(bucket: string, link: RawLink, options: { readonly isForced: boolean }): Promise<void>;
  /** The link of one bucket with its counters, or all links without them. A bucket without a link has no entry. */
  readLinks(bucket?: string): Promise<readonly LinkReport[]>;
  /** Works on an operation for a few seconds. Can be retried. Rejects with InvalidBucketState if the bucket has no link. */
  linkStep(bucket: string, request: RawStepRequest): Promise<RawStep>;
};

export function linkPrimitives(native: NativeEngine, calls: Calls): LinkPrimitives {
  return {
    async linkBucket(bucket, link, { isForced }) {
      await calls.run((id) => native.linkBucket(id, bucket, link, isForced));
    },
    async readLinks(bucket) {
      return present((await calls.run((id) => native.readLinks(id, bucket))).links, 'links');
    },
    async linkStep(bucket, request) {
      return present((await calls.run((id) => native.linkStep(id, bucket, request))).step, 'step');
    },
  };
}
