/** Deletes the bucket of a resource with `deletionPolicy: Delete`, once it is unlinked and empty. */
import { AwsError } from '../../../node/client/aws-client.ts';
import { type LinkedBucket, readLink } from '../../../node/client/link-requests.ts';
import { imports, targetOf, uploads } from '../../../node/text/link-options.ts';
import { unless } from '../../kube/errors.ts';
import { no } from '../../plan/conditions.ts';
import type { Outcome } from '../members.ts';
import { hasCode } from '../storage-client.ts';
import { type BucketPass, clientOf } from './bucket-pass.ts';
import { findOwner } from './claim-bucket.ts';
import { NEEDS_PERSON, sender, step } from './link.ts';

/** These states take precedence over Diverged, and Denied includes a remote bucket that no longer exists. */
const UNCONFIRMED: readonly string[] = ['Unavailable', 'Denied', 'Suspended'];
const TO_KEEP = 'set spec.deletionPolicy to Retain';

/** Returns what the deletion waits for, if anything. */
export async function removeBucket(pass: BucketPass): Promise<Outcome | undefined> {
  const { bucket, name, storage, record } = pass;
  if (pass.rival !== undefined || (await findOwner(storage, name))?.namespace !== bucket.namespace) return undefined;
  try {
    await clientOf(pass).s3({ method: 'DELETE', path: `/${name}` });
    record({ type: 'Normal', reason: 'BucketDeleted', message: `deleted the empty bucket ${name}` });
  } catch (error) {
    const remedy = `delete its objects, noncurrent versions and incomplete multipart uploads, or ${TO_KEEP} to keep the bucket`;
    if (hasCode('BucketNotEmpty', 'InvalidBucketState')(error))
      return (await releaseLink(pass)) ?? { ready: no('BucketNotEmpty', `bucket ${name} is not empty: ${remedy}`), isStalled: true };
    if (!(error instanceof AwsError) || error.code !== 'AccessDenied' || pass.isHome) throw error;
    // To wait would keep the namespace from being deleted.
    record({ type: 'Warning', reason: 'BucketRetained', message: `bucket ${name} is retained: ${error.message}` });
  }
  return undefined;
}

/**
 * What the deletion waits for, unless the bucket is not linked. Its objects must not be deleted before then, because the link may repeat
 * that at the remote. Stubs are dropped only once nothing is pending. A link that uploads stays while the remote may lack objects, because
 * the user is told next to delete them here.
 */
async function releaseLink(pass: BucketPass): Promise<Outcome | undefined> {
  const { bucket, name } = pass;
  // A bucket policy can deny even the root user this read.
  const found = await unless(bucket.status.remote === undefined ? [hasCode('AccessDenied')] : [], readLink(sender(pass), name));
  if (found === undefined) return undefined;
  const { link, status } = found;
  const hazard = `bucket ${name} is linked to ${targetOf(link)}, where deleting its objects may delete them too`;
  const waits = (why: string, isStalled = NEEDS_PERSON.includes(status.state)): Outcome => ({
    ready: no('BucketStillLinked', `${hazard}. ${why}. To keep the bucket, ${TO_KEEP}`),
    isStalled,
  });
  if (targetOf(link) !== bucket.status.remote?.target) return waits(`Ask an administrator to run 'openlake remote unlink ${name}'`, true);
  const loss = explainPossibleLoss(name, found);
  if (loss !== undefined) return waits(loss.why, loss.isStalled);
  const isBegun = status.state === 'Unlinking' && imports(link);
  if (!isBegun && link.mode !== 'ReadOnly') {
    const trouble = status.reason === '' ? '' : `; it is ${status.state}: ${status.reason}`;
    // The counts may be seconds old, so only the flush proves it.
    const isFlushed = !hasPending(found) && (await step(pass, { operation: 'flush' }));
    if (!isFlushed) return waits(`It is unlinked once all writes have reached the remote${trouble}`);
  }
  try {
    const isUnlinked = await step(pass, { operation: 'unlink', isForced: imports(link) });
    return isUnlinked ? undefined : waits('It is being unlinked', false);
  } catch (error) {
    if (!(error instanceof AwsError) || error.status !== 409) throw error;
    return waits(error.message.replace(/\.$/, ''));
  }
}

const hasPending = ({ status }: LinkedBucket): boolean => status.pendingObjects + status.pendingDeletes > 0;

/** Why the remote may lack objects that a flush would not upload, if so. Without `isStalled`, the state of the link decides that. */
function explainPossibleLoss(name: string, found: LinkedBucket): { readonly why: string; readonly isStalled?: true } | undefined {
  const { link, status } = found;
  if (!uploads(link)) return undefined;
  const risk = 'bucket may have the only copies of some objects';
  const orForce = `or, to give up such objects, have the root user run 'openlake remote unlink ${name} --force'`;
  if (status.state === 'Diverged' || status.differenceCount > 0) {
    const repair = `Upload them with 'openlake remote verify ${name} --repair', which names the remedy for any that remain`;
    return { why: `The remote differs, so the ${risk}. ${repair}, ${orForce}`, isStalled: true };
  }
  if (hasPending(found) || !UNCONFIRMED.includes(status.state)) return undefined;
  return { why: `It is ${status.state}: ${status.reason.replace(/\.$/, '')}. The ${risk}. Restore access to the remote ${orForce}` };
}
