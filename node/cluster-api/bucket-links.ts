/** The links that ListBucketUsage shows: those of the buckets on which the caller has s3:GetBucketRemote. */
import { isAllowed } from '../engine/access.ts';
import type { AccessTerms, LinkReport, ResourcePolicies } from '../engine/addon.ts';
import type { BucketRow } from '../engine/primitives.ts';
import { s3Arn } from '../s3/access/authorization.ts';
import type { BucketCache } from './bucket-settings.ts';
import type { BucketLink } from './contract.ts';

type Source = {
  readonly terms: AccessTerms;
  readonly rows: readonly BucketRow[];
  readonly policies: BucketCache<ResourcePolicies | undefined>;
};

/** By bucket name. */
export async function visibleLinks(reports: readonly LinkReport[], { terms, rows, policies }: Source): Promise<Map<string, BucketLink>> {
  const byName = new Map(reports.map((report) => [report.name, report]));
  const linked = rows.filter(({ name }) => byName.has(name));
  const resources = await policies.of(linked);
  return new Map(
    linked.flatMap(({ name }, index) => {
      const report = byName.get(name);
      const mayRead = isAllowed({ ...terms, resource: resources[index] }, { action: 's3:GetBucketRemote', resource: s3Arn(name) });
      return report !== undefined && mayRead ? [[name, viewOf(report)] as const] : [];
    }),
  );
}

function viewOf({ link: { remote, bucket, prefix, mode, mirrorsDeletes }, status, counters }: LinkReport): BucketLink {
  const reads = counters && { hits: counters.hits, misses: counters.misses };
  return { remote, bucket, prefix, mode, mirrorsDeletes: mirrorsDeletes || mode === 'WriteBack', ...status, ...(reads && { reads }) };
}
