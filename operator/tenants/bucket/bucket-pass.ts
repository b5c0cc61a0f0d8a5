/** What the steps of a pass over one bucket share. All of them may throw AwsError and NoAnswer. */
import { RATE_LIMIT_SETTING } from '../../../node/client/rate-limits.ts';
import { APPLIED_SETTINGS, ON_BEHALF_OF } from '../../../node/names/namespace-protocol.ts';
import { isAllow, statementsOf } from '../../../node/policy/json-statements.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import type { PlannedEvent } from '../../plan/actions.ts';
import type { Bucket } from '../members.ts';
import type { StorageClient } from '../storage-client.ts';

export type BucketPass = {
  readonly bucket: Pick<Bucket, 'namespace' | 'name' | 'uid' | 'spec' | 'unknown' | 'status'> & Partial<Pick<Bucket, 'generation'>>;
  readonly name: string;
  readonly storage: StorageClient;
  /** `openlake up` has none, and applies a resource only once. */
  readonly cluster?: OpenLakeCluster;
  /** Whether the resource is in the cluster's namespace, whose users have the root credentials. */
  readonly isHome: boolean;
  /** The name of another resource in the namespace that manages the same bucket. */
  readonly rival?: string | undefined;
  /** The spec of that resource, unless it is deleted. */
  readonly rivalSpec?: Bucket['spec'] | undefined;
  readonly nowMs: number;
  /** The continuation tokens of operations on links. After a restart of the operator they begin again. */
  readonly tokens: Map<string, string>;
  /** Keeps the mark of a setting for the next pass, in case this one writes no status. */
  readonly remember?: (field: string, mark: string) => void;
  /** Events are recorded at once, because the rest of the pass may fail. */
  readonly record: (event: PlannedEvent) => void;
};

/** The protected settings whose names differ from those of their fields. */
const SETTINGS: ReadonlyMap<string, string> = new Map([
  ['objectLock', 'object-lock'],
  ['rateLimit', RATE_LIMIT_SETTING],
]);

/**
 * Requests for other namespaces name the namespace that they act for, and nodes reject those that would lift an administrator's restriction
 * (node/s3/namespace/protected-settings.ts). All changes of settings are marked as the operator's, or nodes would refuse them as drift.
 */
export function clientOf({ storage, isHome, bucket: { namespace, status } }: BucketPass): StorageClient {
  const fields = Object.keys(status.settings ?? {});
  const applied = fields.map((field) => SETTINGS.get(field) ?? field).filter((setting) => /^[-a-z]+$/.test(setting));
  const parameters = [...(isHome ? [] : [`${ON_BEHALF_OF}=${namespace}`]), `${APPLIED_SETTINGS}=${applied.join('.')}`];
  const s3: StorageClient['s3'] = ({ query, ...request }) =>
    storage.s3(isHome && query === undefined ? request : { ...request, query: [query ?? [], parameters].flat().join('&') });
  return { ...storage, s3 };
}

export function removalWarning(field: string, what = `${field === 'objectLock' ? 'default retention' : field} setting`): PlannedEvent {
  const message = `removing the bucket's ${what}, which this resource never applied: declare it in spec.${field} to restore it`;
  return { type: 'Warning', reason: 'SettingRemoved', message };
}

/** A Warning if the removed document, `found`, has protected the bucket's objects. */
export function reversionEvent(field: string, found: string): PlannedEvent {
  const losses: Readonly<Record<string, string | false>> = {
    encryption: 'new objects are no longer encrypted by default',
    objectLock: 'new objects no longer get a default retention',
    policy: !statementsOf(found).every(isAllow) && 'its Deny statements no longer apply',
  };
  const loss = losses[field];
  const message = `removed the setting of spec.${field}, which the spec no longer has${loss ? `: ${loss}` : ''}`;
  return { type: loss ? 'Warning' : 'Normal', reason: 'SettingReverted', message };
}
