/** What a request must satisfy to link a bucket, besides its own permission. The data plane checks the bucket's state and the remote. */

import { splitEndpoint } from '../../config/check.ts';
import { endpointOf, type RemoteConfig } from '../../config/remotes.ts';
import type { LinkReport } from '../../engine/addon.ts';
import { checkLink } from '../../remote/check-link.ts';
import { imports, type Link, targetOf, uploads } from '../../text/link-options.ts';
import { S3Error } from '../errors.ts';
import { NAMESPACE_SETTING } from '../namespace/setting-authors.ts';
import type { BucketRequest } from '../operation.ts';
import type { ClusterNetwork, S3Service } from '../service.ts';
import { firstDenial, s3Arn } from './authorization.ts';

/** Throws S3Error. */
export async function admitLink(request: BucketRequest, link: Link, { primitives, ...service }: S3Service): Promise<void> {
  const { bucket, principal, terms } = request;
  const [remotes, network] = [service.remotes?.(), service.network?.()];
  if (remotes === undefined) throw new S3Error('NotImplemented', 'Linked buckets require a cluster.');
  const isRoot = principal === 'root';
  const namespace = (await primitives.readBucketSettings(bucket, NAMESPACE_SETTING))?.text;
  const checked = checkLink(remotes, link, { namespace, isRoot });
  if (checked.kind === 'refused') throw new S3Error(checked.code, checked.message);

  // A link reads or writes every object on its author's behalf.
  const actions = [...(uploads(link) ? ['s3:GetObject'] : []), ...(imports(link) ? ['s3:PutObject'] : [])];
  const permissions = actions.map((action) => ({ action, resource: s3Arn(bucket, '*') }));
  const denial = isRoot || terms === undefined ? undefined : firstDenial(terms, permissions);
  if (denial !== undefined) throw denial;

  if (network !== undefined && isOwnEndpoint(new URL(endpointOf(checked.remote)), network))
    throw new S3Error('InvalidArgument', `The remote ${link.remote} is this cluster, expected another S3 service.`);
  const links = await primitives.readLinks();
  // The data plane refuses this too, but by then an administrator would be recorded as the author of a namespace's link.
  const current = links.find(({ name }) => name === bucket)?.link;
  if (current !== undefined && targetOf(current) !== targetOf(link))
    throw new S3Error('InvalidBucketState', `The bucket is linked to ${targetOf(current)}. Unlink it before you link another target.`);
  const rival = links.find((other) => other.name !== bucket && wouldOverwrite(link, other, remotes));
  if (rival === undefined) return;
  // A tenant does not learn the names of other buckets.
  const writer =
    namespace === undefined ? `The bucket ${rival.name} writes to ${targetOf(rival.link)}` : 'Another bucket writes to a prefix';
  throw new S3Error('InvalidBucketState', `${writer}, which overlaps ${targetOf(link)}. Only one link may write to a key.`);
}

/** Two remotes can name the same service, with different credentials. */
function wouldOverwrite(link: Link, { link: other }: LinkReport, remotes: readonly RemoteConfig[]): boolean {
  const serviceOf = ({ remote }: Link): string | undefined =>
    remotes.filter(({ name }) => name === remote).map((found) => new URL(endpointOf(found)).origin)[0];
  const overlaps = link.bucket === other.bucket && (link.prefix.startsWith(other.prefix) || other.prefix.startsWith(link.prefix));
  return overlaps && uploads(link) && uploads(other) && serviceOf(link) === serviceOf(other);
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
