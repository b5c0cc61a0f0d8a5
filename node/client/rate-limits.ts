/** The documents and requests by which the CLI and the operator read and set rate limits. */
import { readInteger } from '../text/number.ts';
import { isLimited, RATE_LIMIT_SOURCES, type RateLimit, type RateLimitSource, type RateLimits } from '../text/rate-limit.ts';
import type { XmlElement } from '../xml/reader.ts';
import { renderElement } from '../xml/writer.ts';
import { type AwsRequest, type IamParameters, parseResponse } from './aws-client.ts';

export const RATE_LIMIT_SETTING = 'rate-limit';
export const RATE_LIMIT_ROOT = 'RateLimitConfiguration';

/** The elements of a document, and the parameters of an IAM call. */
export function rateLimitFields({ requestsPerSecond, bytesPerSecond }: RateLimit): IamParameters {
  const rates = Object.entries({ RequestsPerSecond: requestsPerSecond, BytesPerSecond: bytesPerSecond });
  return Object.fromEntries(rates.flatMap(([name, rate]) => (rate === undefined ? [] : [[name, String(rate)]])));
}

function limitIn(element: XmlElement): RateLimit {
  const rate = (name: string): number | undefined => readInteger(element.text(name) ?? '');
  return { requestsPerSecond: rate('RequestsPerSecond'), bytesPerSecond: rate('BytesPerSecond') };
}

export function readBucketLimitRequest(bucket: string): AwsRequest {
  return { method: 'GET', path: `/${bucket}`, query: RATE_LIMIT_SETTING };
}

export function bucketLimitIn(response: string): RateLimit {
  return limitIn(parseResponse(response));
}

/** An empty limit deletes the setting. */
export function writeBucketLimitRequest(bucket: string, limit: RateLimit): AwsRequest {
  const request = { path: `/${bucket}`, query: RATE_LIMIT_SETTING };
  if (!isLimited(limit)) return { ...request, method: 'DELETE' };
  return { ...request, method: 'PUT', body: renderElement(RATE_LIMIT_ROOT, rateLimitFields(limit)) };
}

export type Principal = { readonly kind: 'User' | 'Role'; readonly name: string };

/** Of the result of GetUserRateLimit or GetRoleRateLimit, or of an entry of GetAccountAuthorizationDetails. */
export function principalLimitsIn(element: XmlElement): RateLimits {
  const members = element.all('RateLimits').flatMap((list) => list.all('member'));
  const limitsOf = (source: RateLimitSource) => members.filter((one) => one.text('Source') === source).map((one) => [source, limitIn(one)]);
  return Object.fromEntries(RATE_LIMIT_SOURCES.flatMap(limitsOf));
}

/** An empty limit deletes that of the source. */
export function writePrincipalLimitCall(
  { kind, name }: Principal,
  source: RateLimitSource,
  limit: RateLimit,
): readonly [action: string, parameters: IamParameters] {
  const parameters = { [`${kind}Name`]: name, Source: source, ...rateLimitFields(limit) };
  return [`${isLimited(limit) ? 'Put' : 'Delete'}${kind}RateLimit`, parameters];
}
