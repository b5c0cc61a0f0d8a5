/** Tells the nodes which settings the next pass would revert, so that they refuse to change those. */
import { AwsError } from '../../../node/client/aws-client.ts';
import { type Manager, manageRequest, releaseRequest } from '../../../node/client/managed-settings.ts';
import type { LinkPass } from './link.ts';

/** `fields`: those that are applied, or will be once an administrator lifts a restriction. */
export async function recordManaged(
  { bucket, name, storage }: LinkPass,
  fields: readonly string[],
  isAdministrator: boolean,
): Promise<void> {
  const { spec } = bucket;
  // `openlake up` applies a resource only once.
  if (bucket.uid === '') return;
  const declared = fields.filter((field) => field in spec);
  // A link without `guard` accepts either value.
  if (declared.includes('remote') && spec.remote?.guard !== undefined) declared.push('remote.guard');
  const removable = [...fields.filter((field) => field !== 'versioning'), ...(spec.cache === undefined ? ['objectLock', 'remote'] : [])];
  const omitted = spec.omittedSettings === 'Remove' ? removable.filter((field) => !(field in spec)) : [];
  await storage.s3(manageRequest(name, { ...bucket, isAdministrator, declared, omitted })).catch(ignoreRefusal);
}

/** For a resource that no longer gets passes. */
export async function releaseManaged({
  bucket,
  name,
  storage,
}: Pick<LinkPass, 'name' | 'storage'> & { readonly bucket: Manager }): Promise<void> {
  await storage.s3(releaseRequest(name, bucket)).catch(ignoreRefusal);
}

/** Older nodes keep no record, and one that cannot be written expires. */
function ignoreRefusal(error: unknown): void {
  if (!(error instanceof AwsError)) throw error;
}
