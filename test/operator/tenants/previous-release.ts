/** A bucket's resource as release 0.6.0 has left it. */
import assert from 'node:assert/strict';
import type { BucketStatus } from '../../../operator/api/bucket.ts';
import { HOME, type Resource, type RunningTenants } from './running-tenants.ts';

/** Replaces the spec, as if that release had observed it. Its marks have two hashes, and it added no finalizer for settings. */
export function asOfPreviousRelease({ kube: { store } }: RunningTenants, place: Resource, fields: object): void {
  const object = store.get(place) ?? assert.fail('no resource');
  const spec = { clusterRef: { name: 'lake', namespace: HOME }, ...fields };
  const changed = store.put(place, { ...object, metadata: { ...object.metadata, finalizers: [] }, spec });
  const { settings = {}, ...status } = object.status as BucketStatus;
  const marks = Object.entries(settings).map(([field, mark]) => [field, mark.replace(/\.\w+\./, '.')]);
  const observedGeneration = changed.metadata?.generation;
  store.put(place, { ...changed, status: { ...status, settings: Object.fromEntries(marks), observedGeneration } });
}
