/** The entries of a cluster's `spec.rateLimits`, and the Events that tell an administrator what has become of them. */
import { AwsError } from '../../../node/client/aws-client.ts';
import { describeProblem } from '../../../node/config/check.ts';
import { bucketNameProblem } from '../../../node/names/bucket-name.ts';
import { describeLimit, isLimited, type RateLimit } from '../../../node/text/rate-limit.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { type ClusterRateLimit, checkRateLimit, rateLimitOf } from '../../api/rate-limit.ts';
import { within } from '../../api/unknown-fields.ts';
import type { PlannedEvent } from '../../plan/actions.ts';
import { specOf, unknownFieldsOf } from '../find-cluster.ts';
import type { StorageClient } from '../storage-client.ts';

type Target = Pick<ClusterRateLimit, 'kind' | 'name'>;
/** With a `problem`, the entry is invalid, and its target keeps the limit that it has. */
type ListedLimit = Target & { readonly limit: RateLimit; readonly problem: string | undefined };

export type ListedPass = {
  readonly listed: readonly ListedLimit[];
  readonly storage: StorageClient;
  readonly isDue: (target: Target) => boolean;
  /** On the cluster. */
  readonly record: (event: PlannedEvent) => void;
};

export function listedLimits(cluster: OpenLakeCluster | undefined): readonly ListedLimit[] {
  const unknown = unknownFieldsOf(cluster, 'rateLimits');
  return (specOf(cluster).rateLimits ?? []).map(({ kind, name, ...rates }, index) => {
    const path = `spec.rateLimits[${index}]`;
    const limit = rateLimitOf(rates);
    const [invalid] = [...within(unknown, path), ...checkRateLimit(path, rates)].map(describeProblem);
    const empty = isLimited(limit) ? undefined : `${path} has no rate, expected requestsPerSecond, bytesPerSecond or both`;
    const misnamed = kind === 'Bucket' ? bucketNameProblem(name) : undefined;
    return { kind, name, limit, problem: misnamed ?? invalid ?? empty };
  });
}

/** The names of users and roles are case-insensitive, and those of buckets have no capitals. */
export function keyOfTarget({ kind, name }: Target): string {
  return `${kind}/${name.toLowerCase()}`;
}

/** Why the field `rateLimit` of the bucket's own resource does not apply, if the list has a limit for it. */
export function whyListed(cluster: OpenLakeCluster | undefined, bucket: string): string | undefined {
  const entry = listedLimits(cluster).find(({ kind, name, problem }) => kind === 'Bucket' && name === bucket && problem === undefined);
  return entry && `an administrator limits this bucket to ${describeLimit(entry.limit)} in spec.rateLimits of the OpenLakeCluster`;
}

export function changedEvent({ kind, name }: Target, limit: RateLimit): PlannedEvent {
  const target = `${kind.toLowerCase()} ${name}`;
  const change = isLimited(limit) ? `limited ${target} to ${describeLimit(limit)}` : `lifted the limit of ${target}`;
  return { type: 'Normal', reason: 'RateLimitChanged', message: `spec.rateLimits: ${change}` };
}

export function notAppliedEvent({ kind, name }: Target, cause: string): PlannedEvent {
  const message = `spec.rateLimits is not applied to ${kind.toLowerCase()} ${name}: ${cause}`;
  return { type: 'Warning', reason: 'RateLimitNotApplied', message };
}

/** Why a node refused a request for a limit. Rethrows all other errors. */
export function explainRefusal(error: unknown): string {
  if (!(error instanceof AwsError)) throw error;
  return error.message;
}
