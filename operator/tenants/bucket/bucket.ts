/**
 * An OpenLakeBucket: makes the bucket, and keeps the settings that the resource names.
 *
 * A bucket belongs to a namespace. One that is there already and belongs to none can only be taken by a resource in the namespace of the
 * cluster, whose people have the owner's keys anyway.
 */

import { AwsError } from '../../../node/client/aws-client.ts';
import { APPLIED_SETTINGS, ON_BEHALF_OF, SET_BY_ADMINISTRATOR } from '../../../node/names/namespace-protocol.ts';
import type { BucketSpec, BucketStatus } from '../../api/bucket.ts';
import { GROUP } from '../../api/cluster.ts';
import { no, yes } from '../../plan/conditions.ts';
import type { FoundCluster } from '../find-cluster.ts';
import type { StorageClient } from '../storage-client.ts';
import type { Outcome, Tenant, TenantKind } from '../tenant.ts';
import { revokeBucket } from '../user/revoke-bucket.ts';
import { applySettings } from './apply-settings.ts';
import { adoptBucket, createBucket, findOwner } from './bucket-owner.ts';
import { restrictSettings } from './restrict-settings.ts';

type Bucket = Tenant<BucketSpec, BucketStatus>;

export function bucketNameOf(bucket: { readonly name: string; readonly spec: Pick<BucketSpec, 'bucketName'> }): string {
  return bucket.spec.bucketName ?? bucket.name;
}

export type BucketContext = {
  /** The name of an older resource in the namespace that is about the same bucket. */
  readonly findRival: (bucket: Bucket) => string | undefined;
};

export const bucketKind = ({ findRival }: BucketContext): TenantKind<BucketSpec, BucketStatus> => ({
  finalizer: `${GROUP}/bucket`,
  leavesTraces: ({ deletionPolicy }) => deletionPolicy === 'Delete',
  apply: async (bucket, cluster) => {
    const rival = findRival(bucket);
    if (rival === undefined) return await applyBucket(bucket, cluster);
    const message = `OpenLakeBucket ${rival} is about the bucket ${bucketNameOf(bucket)} already`;
    return { ready: no('NameTaken', message), isStalled: true, status: {} };
  },
  remove: async (bucket, cluster) => {
    const storage = storageFor(bucket, cluster);
    const name = bucketNameOf(bucket);
    const owner = await findOwner(storage, name);
    const isOurs = owner.kind === 'present' && owner.namespace === bucket.namespace && findRival(bucket) === undefined;
    if (!isOurs) return { waitsFor: undefined, events: [] };
    try {
      await storage.s3({ method: 'DELETE', path: `/${name}` });
    } catch (error) {
      // To wait would keep the namespace from being deleted.
      if (error instanceof AwsError && error.code === 'AccessDenied' && !cluster.isHome)
        return {
          waitsFor: undefined,
          events: [{ type: 'Warning', reason: 'BucketRetained', message: `bucket ${name} stays: ${error.message}` }],
        };
      if (!(error instanceof AwsError) || error.code !== 'BucketNotEmpty') throw error;
      const message =
        `bucket ${name} is not empty: remove its objects, older versions and open uploads too, ` +
        'or set spec.deletionPolicy to Retain to keep the bucket';
      return { waitsFor: no('BucketNotEmpty', message), events: [] };
    }
    return { waitsFor: undefined, events: [{ type: 'Normal', reason: 'BucketDeleted', message: `removed the empty bucket ${name}` }] };
  },
  abandon: () => [],
});

async function applyBucket(bucket: Bucket, cluster: FoundCluster): Promise<Outcome<BucketStatus>> {
  const { storage, endpoint } = cluster;
  const name = bucketNameOf(bucket);
  const { settings = {} } = bucket.status;
  const events: Outcome<BucketStatus>['events'] & object = [];
  const status = { bucketName: name, endpoint, settings };
  const place = { name, namespace: bucket.namespace };
  const owner = await findOwner(storage, name);
  if (owner.kind === 'absent' && name === cluster.accessLogBucket && !cluster.isHome) {
    const message = `the name ${name} is reserved by the cluster: set spec.bucketName to another name in a new resource`;
    return { ready: no('NameTaken', message), isStalled: true, status: { endpoint } };
  }
  const isTaken =
    owner.kind === 'absent'
      ? !(await makeBucket(cluster, place))
      : owner.namespace !== bucket.namespace && !(cluster.isHome && owner.namespace === undefined);
  if (isTaken) {
    const message =
      `the cluster has a bucket ${name} already, which does not belong to the namespace ${bucket.namespace}: set spec.bucketName to another ` +
      `name in a new resource, or have the cluster's owner run 'openlake bucket ${name} --namespace ${bucket.namespace}'`;
    return { ready: no('NameTaken', message), isStalled: true, status: { endpoint } };
  }
  if (owner.kind === 'present' && owner.namespace === undefined) await adoptBucket(storage, place);

  const { wanted, denied, repair } = await restrictSettings(storage, { name, spec: bucket.spec }, cluster.deniesComplianceLock === true);
  const asNamespace = storageFor(bucket, cluster);
  // First, as a new policy that is refused leaves the old one in place.
  const repaired = await applySettings(asNamespace, { name, wanted: repair, marks: {} });
  const { marks, restored, refused: rejected } = await applySettings(asNamespace, { name, wanted, marks: settings });
  // What an administrator's own policy grants is their decision.
  const unrepaired = 'policy' in marks ? [] : repaired.refused.filter(({ message }) => !message.includes(SET_BY_ADMINISTRATOR));
  const refused = [...denied, ...rejected, ...unrepaired];
  // The status goes on saying that the resource applied a setting, also while a change of it is refused.
  const kept = Object.entries(settings).filter(([field]) => refused.some((refusal) => refusal.field === field));
  const ready =
    refused.length === 0
      ? yes('InForce', `bucket ${name} is as the resource says`)
      : no('SettingRefused', refused.map(({ field, message }) => `spec.${field}: ${message}`).join('; '));
  return {
    ready,
    isStalled: refused.length > 0,
    status: { ...status, settings: { ...Object.fromEntries(kept), ...marks } },
    events: [
      ...events,
      ...(owner.kind === 'absent' ? [{ type: 'Normal', reason: 'BucketCreated', message: `made the bucket ${name}` } as const] : []),
      ...restored.map(
        (field) => ({ type: 'Normal', reason: 'SettingRestored', message: `spec.${field} had been changed, and is restored` }) as const,
      ),
    ],
  };
}

/** Whoever had rights to an earlier bucket of this name must not get at the new one. */
async function makeBucket({ storage }: FoundCluster, place: { readonly name: string; readonly namespace: string }): Promise<boolean> {
  await revokeBucket(storage, place);
  return await createBucket(storage, place);
}

/**
 * Outside of the cluster's namespace, requests say whom they are for, and nodes refuse those that would lift a restriction of an administrator
 * (node/s3/namespace/protected-settings.ts).
 */
function storageFor({ namespace, status }: Bucket, { storage, isHome }: FoundCluster): StorageClient {
  if (isHome) return storage;
  const applied = Object.keys(status.settings ?? {})
    .map((field) => (field === 'objectLock' ? 'object-lock' : field))
    .filter((setting) => /^[-a-z]+$/.test(setting));
  const parameters = [`${ON_BEHALF_OF}=${namespace}`, `${APPLIED_SETTINGS}=${applied.join('.')}`];
  const s3: StorageClient['s3'] = ({ query, ...request }) =>
    storage.s3({ ...request, query: [...(query === undefined ? [] : [query]), ...parameters].join('&') });
  return { ...storage, s3 };
}
