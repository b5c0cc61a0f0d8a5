/**
 * Holds back settings that would do harm under a link that the spec does not ask for. An unlink or a change of the link can be refused, or
 * take many passes, so the order of the requests is not enough.
 */
import { AwsError, parseResponse } from '../../../node/client/aws-client.ts';
import { numberIn } from '../../../node/client/link-documents.ts';
import { readLink } from '../../../node/client/link-requests.ts';
import { imports, type Link, targetOf } from '../../../node/text/link-options.ts';
import type { BucketSpec } from '../../api/bucket.ts';
import { checkLinkSpec, linkOf } from '../../api/bucket-rules.ts';
import { NoAnswer } from '../storage-client.ts';
import type { Hold } from './apply-settings.ts';
import { type LinkPass, sender } from './link.ts';

type Hazard = {
  readonly effect: string;
  /** `wanted` is undefined unless the spec has a valid link to the same target. */
  readonly arises: (link: Link, wanted: Link | undefined) => boolean;
};

const EXPIRATION: Hazard = {
  effect: 'an expiration would delete objects',
  // Only WriteBack also expires objects that others wrote to the remote. Nodes check a change to it against the installed rules.
  arises: (link, wanted) => link.mirrorsDeletes && !(wanted?.mirrorsDeletes === true && (imports(wanted) || !imports(link))),
};
const EVICTION: Hazard = {
  effect: 'a lower quota would evict objects, leaving their only copies',
  arises: (link, wanted) => imports(link) && !(wanted !== undefined && imports(wanted)),
};

export function holdUnderLink(pass: LinkPass): Hold {
  const { spec, status } = pass.bucket;
  return async ({ field, document }, found) => {
    if (field === 'lifecycle' && expiresObjects(spec)) return await whyHeld(EXPIRATION, pass);
    // An eviction loses no data, so it may go on under a link that only an administrator manages. A higher quota makes room for a warm-up.
    if (field === 'quota' && (spec.remote ?? status.remote) !== undefined && lowersQuota(document, found))
      return await whyHeld(EVICTION, pass);
    return undefined;
  };
}

async function whyHeld({ effect, arises }: Hazard, pass: LinkPass): Promise<string | undefined> {
  const { spec } = pass.bucket;
  try {
    const link = (await readLink(sender(pass), pass.name))?.link;
    if (link === undefined) return undefined;
    const wanted = spec.remote === undefined || checkLinkSpec(spec).length > 0 ? undefined : linkOf(spec.remote);
    if (!arises(link, wanted && targetOf(wanted) === targetOf(link) ? wanted : undefined)) return undefined;
    return `held back until the bucket's ${link.mode} link matches spec.remote, because ${effect} at ${targetOf(link)}`;
  } catch (error) {
    if (!(error instanceof AwsError || error instanceof NoAnswer)) throw error;
    return `held back until the bucket's link can be read (${error.message}), because under a link ${effect} at the remote`;
  }
}

/** The other actions of a rule remove nothing that a remote has. */
function expiresObjects({ lifecycle = [] }: BucketSpec): boolean {
  return lifecycle.some(({ status, expiration }) => status !== 'Disabled' && (expiration?.days ?? expiration?.date) !== undefined);
}

function lowersQuota(wanted: string, found: string): boolean {
  return ['MaxBytes', 'MaxObjects'].some((name) => limitIn(wanted, name) < limitIn(found, name));
}

function limitIn(quota: string, name: string): number {
  return (quota !== '' && numberIn(parseResponse(quota), name)) || Number.POSITIVE_INFINITY;
}
