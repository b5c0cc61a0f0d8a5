/** The options by which `openlake bucket`, `user` and `role` change a rate limit, and their requests. */
import type { AwsRequest } from '../client/aws-client.ts';
import * as client from '../client/rate-limits.ts';
import { byteRateOption, isNone, requestRateOption } from '../text/option-values.ts';
import { effectiveLimit, isLimited, type RateLimit, type RateLimits } from '../text/rate-limit.ts';
import { FLAG } from './endpoint-command.ts';
import type { IamClient } from './iam-client.ts';
import { errorResponseOf, type S3Access, sendS3 } from './s3-request.ts';

export const RATE_LIMIT_OPTIONS = {
  'requests-per-second': { type: 'string' },
  'bytes-per-second': { type: 'string' },
  'no-rate-limit': FLAG,
} as const;

export const RATE_LIMIT_HELP = `  --requests-per-second N
                     limit the rate of S3 requests across all nodes: 100, or none. The byte rate is unchanged
  --bytes-per-second SIZE
                     limit the rate of reads plus writes across all nodes: 100MiB, 1Gi, or none. The request rate is unchanged
  --no-rate-limit    remove the limits of both rates`;

type Values = {
  readonly 'requests-per-second'?: string | undefined;
  readonly 'bytes-per-second'?: string | undefined;
  readonly 'no-rate-limit': boolean;
};

/** The rates to change: one that is present and undefined is removed. Undefined if no option is given. */
export function parseRateLimit(values: Values): RateLimit | undefined {
  const { 'requests-per-second': requests, 'bytes-per-second': bytes, 'no-rate-limit': removes } = values;
  if ((requests ?? bytes) === undefined) return removes ? { requestsPerSecond: undefined, bytesPerSecond: undefined } : undefined;
  if (removes) throw new Error('--no-rate-limit cannot be combined with --requests-per-second or --bytes-per-second');
  return {
    ...(requests !== undefined && {
      requestsPerSecond: isNone(requests) ? undefined : requestRateOption('--requests-per-second', requests),
    }),
    ...(bytes !== undefined && { bytesPerSecond: isNone(bytes) ? undefined : byteRateOption('--bytes-per-second', bytes) }),
  };
}

/** A request replaces both rates, so the one that is not named is read first. */
async function completed(change: RateLimit, read: () => Promise<RateLimit | undefined>): Promise<RateLimit> {
  return Object.keys(change).length > 1 ? change : { ...(await read()), ...change };
}

export async function readBucketLimit(access: S3Access, name: string): Promise<RateLimit> {
  try {
    return client.bucketLimitIn((await sendS3(access, client.readBucketLimitRequest(name))).body);
  } catch (error) {
    if (errorResponseOf(error)?.code !== 'NoSuchConfiguration') throw error;
    return {};
  }
}

export async function changeBucketLimit(access: S3Access, name: string, change: RateLimit): Promise<void> {
  const request: AwsRequest = client.writeBucketLimitRequest(name, await completed(change, () => readBucketLimit(access, name)));
  await sendS3(access, request);
}

async function requestLimits(iam: IamClient, { kind, name }: client.Principal): Promise<RateLimits> {
  return client.principalLimitsIn(await iam.call(`Get${kind}RateLimit`, { [`${kind}Name`]: name }));
}

/** Empty if the caller lacks the permission: the rest of a user or role is shown without them. */
export async function readPrincipalLimits(iam: IamClient, principal: client.Principal): Promise<RateLimits> {
  return await requestLimits(iam, principal).catch((error: unknown) => {
    if (errorResponseOf(error)?.code !== 'AccessDenied') throw error;
    return {};
  });
}

/** Changes the administrator's limit. Those of resources stay. */
export async function changePrincipalLimit(iam: IamClient, principal: client.Principal, change: RateLimit): Promise<void> {
  const limit = await completed(change, async () => (await requestLimits(iam, principal)).Administrator);
  await iam.call(...client.writePrincipalLimitCall(principal, 'Administrator', limit));
}

/** The fields of a user or role in JSON output: the enforced limit, and that of each source. None without a limit. */
export function limitFields(limits: RateLimits): { readonly rateLimit?: RateLimit; readonly rateLimitSources?: RateLimits } {
  const rateLimit = effectiveLimit(limits);
  return isLimited(rateLimit) ? { rateLimit, rateLimitSources: limits } : {};
}
