/** Denies S3 operations access to the internal buckets that hold the cluster's own records, wherever a request names a bucket. */
import { EngineError } from '../../engine/errors.ts';
import type { Primitives } from '../../engine/primitives.ts';

export const RESERVED_PREFIX = '.openlake';

/**
 * The only primitives that S3 operations get: for them, a reserved bucket does not exist. Every primitive takes its bucket first, as a name or
 * as the field `bucket`, so a new one is covered automatically.
 */
export function withoutReservedBuckets(primitives: Primitives): Primitives {
  return new Proxy(primitives, {
    get(target, name) {
      const primitive: unknown = Reflect.get(target, name);
      if (typeof primitive !== 'function') return primitive;
      return async (...values: readonly unknown[]): Promise<unknown> => {
        if (isReserved(values[0])) throw new EngineError('NoSuchBucket', '');
        return await Reflect.apply(primitive, target, values);
      };
    },
  });
}

function isReserved(first: unknown): boolean {
  const name = typeof first === 'object' && first !== null && 'bucket' in first ? first.bucket : first;
  return typeof name === 'string' && name.startsWith(RESERVED_PREFIX);
}
