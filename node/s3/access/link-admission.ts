/** Links a bucket if the request satisfies the rules besides its own permission. The data plane checks the bucket's state and the remote. */

import { splitEndpoint } from '../../config/check.ts';
import { endpointOf, type RemoteConfig } from '../../config/remotes.ts';
import { checkLink } from '../../remote/check-link.ts';
import { imports, type Link, targetOf, uploads } from '../../text/link-options.ts';
import { S3Error } from '../errors.ts';
import { NAMESPACE_SETTING } from '../namespace/setting-authors.ts';
import type { BucketRequest } from '../operation.ts';
import type { ClusterNetwork, S3Service } from '../service.ts';
import { firstDenial, s3Arn } from './authorization.ts';
import type { Target } from './link-claims.ts';

/** A link acts on every object on the caller's behalf, so the caller needs these actions on all of them. Throws AccessDenied. */
export function requireObjectActions({ bucket, principal, terms }: BucketRequest, actions: readonly string[]): void {
  if (principal === 'root' || terms === undefined || actions.length === 0) return;
  const permissions = actions.map((action) => ({ action, resource: s3Arn(bucket, '*') }));
  const denial = firstDenial(terms, permissions);
  if (denial !== undefined) throw denial;
}

/** Throws S3Error. */
export async function linkIfAdmitted(
  request: BucketRequest,
  { link, isForced }: { readonly link: Link; readonly isForced: boolean },
  { primitives, linkClaims, ...service }: S3Service,
): Promise<void> {
  const { bucket, principal, requestId } = request;
  const [remotes, network] = [service.remotes?.(), service.network?.()];
  if (remotes === undefined || linkClaims === undefined) throw new S3Error('NotImplemented', 'Linked buckets require a cluster.');
  const namespace = (await primitives.readBucketSettings(bucket, NAMESPACE_SETTING))?.text;
  const checked = checkLink(remotes, link, { namespace, isRoot: principal === 'root' });
  if (checked.kind === 'refused') throw new S3Error(checked.code, checked.message);
  requireObjectActions(request, [...(uploads(link) ? ['s3:GetObject'] : []), ...(imports(link) || isForced ? ['s3:PutObject'] : [])]);
  if (network !== undefined && isOwnEndpoint(new URL(endpointOf(checked.remote)), network))
    throw new S3Error('InvalidArgument', `The remote ${link.remote} is this cluster, expected another S3 service.`);

  const overlaps = (other: Target): boolean => shareKeys(link, other, remotes);
  const checkLinks = async (): Promise<void> => {
    const links = await primitives.readLinks();
    // The data plane refuses this too, but by then an administrator would be recorded as the author of a namespace's link.
    const current = links.find(({ name }) => name === bucket)?.link;
    if (current !== undefined && targetOf(current) !== targetOf(link))
      throw new S3Error('InvalidBucketState', `The bucket is linked to ${targetOf(current)}. Unlink it before you link another target.`);
    const rival = links.find((other) => other.name !== bucket && uploads(link) && uploads(other.link) && overlaps(other.link));
    if (rival === undefined) return;
    // A tenant does not learn the names of other buckets.
    const writer =
      namespace === undefined ? `The bucket ${rival.name} writes to ${targetOf(rival.link)}` : 'Another bucket writes to a prefix';
    throw new S3Error('InvalidBucketState', `${writer}, which overlaps ${targetOf(link)}. Only one link may write to a key.`);
  };
  const write = (): Promise<void> => primitives.linkBucket(bucket, link, { isForced });
  if (!uploads(link)) return await checkLinks().then(write);
  const target = { remote: link.remote, bucket: link.bucket, prefix: link.prefix };
  await linkClaims.hold({ requestId, name: bucket, target }, { overlaps, checkLinks }, write);
}

/** Two remotes can name the same service, with different credentials. */
function shareKeys(one: Target, other: Target, remotes: readonly RemoteConfig[]): boolean {
  const serviceOf = ({ remote }: Target): string | undefined =>
    remotes.filter(({ name }) => name === remote).map((found) => new URL(endpointOf(found)).origin)[0];
  const overlaps = one.bucket === other.bucket && (one.prefix.startsWith(other.prefix) || other.prefix.startsWith(one.prefix));
  return overlaps && serviceOf(one) === serviceOf(other);
}

/** By address only: behind a name or a proxy, the cluster is not recognized. */
function isOwnEndpoint({ hostname, port, protocol }: URL, { nodes, listen }: ClusterNetwork): boolean {
  const host = hostname === 'localhost' ? '127.0.0.1' : hostname.replace(/^\[|\]$/g, '');
  const wanted = Number(port || (protocol === 'https:' ? 443 : 80));
  const own = splitEndpoint(listen.s3);
  const isOnLoopback = ['0.0.0.0', '::'].includes(own?.address ?? '') && /^127\.|^::1$/.test(host);
  if (own?.port === wanted && (isOnLoopback || own.address === host)) return true;
  return nodes.some(({ address, s3_port: s3Port }) => address === host && s3Port === wanted);
}
