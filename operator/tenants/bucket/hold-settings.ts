/**
 * Holds back settings that would do harm under a link that the spec does not ask for. An unlink or a change of the link can be refused, or
 * take many passes, so the order of the requests is not enough.
 */
import { AwsError, parseResponse } from '../../../node/client/aws-client.ts';
import { numberIn } from '../../../node/client/link-documents.ts';
import { readLink } from '../../../node/client/link-requests.ts';
import { imports, type Link, targetOf } from '../../../node/text/link-options.ts';
import { linkOf } from '../../api/bucket-rules.ts';
import { NoAnswer } from '../storage-client.ts';
import { acceptedRules, expiresObjects } from './accepted-rules.ts';
import type { BucketPass } from './bucket-pass.ts';
import { deletesMore, linkProblems, sender } from './link.ts';
import type { WantedSetting } from './wanted-settings.ts';

/** Why a changed setting must not be written yet, if so. `found` is the stored document. */
export async function whyHeld(pass: BucketPass, { field, document }: WantedSetting, found: string): Promise<string | undefined> {
  const { spec, status } = pass.bucket;
  const expires = field === 'lifecycle' && acceptedRules(pass.bucket).some(expiresObjects);
  // An eviction loses no data, so it may go on under a link that only an administrator manages. A higher quota makes room for a warm-up.
  const evicts = field === 'quota' && (spec.remote ?? status.remote) !== undefined && lowersQuota(document, found);
  if (!expires && !evicts) return undefined;
  const effect = expires ? 'an expiration would delete objects' : 'a lower quota would evict objects, leaving their only copies';
  try {
    const link = (await readLink(sender(pass), pass.name))?.link;
    if (link === undefined) return undefined;
    const declared = spec.remote === undefined || linkProblems(pass.bucket, link) !== '' ? undefined : linkOf(spec.remote);
    const wanted = declared && targetOf(declared) === targetOf(link) ? declared : undefined;
    // Nodes check a change to WriteBack against the installed rules.
    const doesHarm = expires ? deletesMore(link, wanted) : evictsMore(link, wanted);
    if (!doesHarm) return undefined;
    return `held back until the bucket's ${link.mode} link matches spec.remote, because ${effect} at ${targetOf(link)}`;
  } catch (error) {
    if (!(error instanceof AwsError || error instanceof NoAnswer)) throw error;
    return `held back until the bucket's link can be read (${error.message}), because under a link ${effect} at the remote`;
  }
}

const evictsMore = (link: Link, other: Link | undefined): boolean => imports(link) && !(other !== undefined && imports(other));

const limitIn = (quota: string, name: string): number => numberIn(parseResponse(quota), name) || Number.POSITIVE_INFINITY;

function lowersQuota(wanted: string, found: string): boolean {
  return ['MaxBytes', 'MaxObjects'].some((name) => limitIn(wanted, name) < limitIn(found, name));
}
