/** Whether an endpoint can create cache buckets. A served folder or another S3 server might store their tags, and create a durable bucket. */

import { isObject, parseJson } from '../text/json.ts';
import type { AwsRequest } from './aws-client.ts';

export const DESCRIBE_ENDPOINTS: AwsRequest = { method: 'GET', path: '/', query: 'openlake' };
export const NO_CACHE_SUPPORT = 'the endpoint does not support cache buckets: expected an OpenLake cluster';

/** `description`: the response to DESCRIBE_ENDPOINTS. Other servers answer that request with their list of buckets. */
export function supportsCacheBuckets(description: string): boolean {
  const document = parseJson(description);
  return isObject(document) && Array.isArray(document['features']) && document['features'].includes('cache');
}
