/** Whether an endpoint can create cache buckets. An older release would store their tags and create a durable bucket. */

import { isObject, parseJson } from '../text/json.ts';
import type { AwsRequest } from './aws-client.ts';

export const DESCRIBE_ENDPOINTS: AwsRequest = { method: 'GET', path: '/', query: 'openlake' };
export const NO_CACHE_SUPPORT = 'cache buckets require a cluster whose nodes all run OpenLake 0.2.0 or newer';

/** `description`: the response to DESCRIBE_ENDPOINTS. Other servers answer that request with their list of buckets. */
export function supportsCacheBuckets(description: string): boolean {
  const document = parseJson(description);
  return isObject(document) && Array.isArray(document['features']) && document['features'].includes('cache');
}
