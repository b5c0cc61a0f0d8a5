/**
 * ListObjectVersions: all versions of all objects and their delete markers, by key, each from the newest to the oldest. In a bucket that never
 * had versions, each object has the one version `null`; many tools empty any bucket by this list.
 */
import type { VersionQuery } from '../../engine/primitives.ts';
import type { VersionPage } from '../../engine/version-page.ts';
import { invalidArgument } from '../errors.ts';
import {
  KEY_BYTES,
  LIST_PARAMETERS,
  type ListParameters,
  lastName,
  listContents,
  listPrefixes,
  placeBehind,
  readListParameters,
} from '../objects/listing.ts';
import type { BucketRequest, Operation } from '../operation.ts';
import { checkVersion } from '../request/version-id.ts';
import { type S3Service, xmlReply } from '../service.ts';

export const listObjectVersions = {
  name: 'ListObjectVersions',
  method: 'GET',
  target: 'bucket',
  selector: { name: 'versions', value: '' },
  parameters: [...LIST_PARAMETERS, 'key-marker', 'version-id-marker'],
  handler: async (request, service) => {
    const parameters = readListParameters(request, { name: 'max-keys', negative: 'max-keys cannot be negative' });
    const { prefix, delimiter, maxKeys, encode, isEncoded } = parameters;
    const keyMarker = request.query.get('key-marker') ?? '';
    const versionMarker = request.query.get('version-id-marker') ?? '';
    if (versionMarker !== '' && keyMarker === '') {
      throw invalidArgument('version-id-marker', versionMarker, 'A version-id marker cannot be specified without a key marker.');
    }
    if (versionMarker !== '') checkVersion(versionMarker, 'version-id-marker');
    const start = startBehind(keyMarker, versionMarker, parameters);
    const page = await readPage(request, { service, parameters, ...start });
    const next = page.next === undefined ? undefined : lastName(page);
    return xmlReply('ListVersionsResult', {
      Name: request.bucket,
      Prefix: encode(prefix),
      KeyMarker: encode(keyMarker),
      VersionIdMarker: versionMarker,
      Delimiter: delimiter === '' ? undefined : encode(delimiter),
      MaxKeys: maxKeys,
      EncodingType: isEncoded ? 'url' : undefined,
      IsTruncated: next !== undefined,
      NextKeyMarker: next === undefined ? undefined : encode(next),
      // A common prefix has none.
      NextVersionIdMarker: page.nullMarker ?? page.rows.findLast((row) => row.key === next)?.version.id,
      '#elements': listContents(page, { encode, owner: service.owner }),
      CommonPrefixes: listPrefixes(page, encode),
    });
  },
} as const satisfies Operation;

type Start = Pick<VersionQuery, 'after' | 'afterVersion'>;

/** Where a page starts. It continues within the versions of a key only if that key is not rolled up into a common prefix. */
function startBehind(keyMarker: string, version: string, parameters: ListParameters): Start {
  const { prefix, delimiter } = parameters;
  const isShown = keyMarker.startsWith(prefix) && (delimiter === '' || !keyMarker.includes(delimiter, prefix.length));
  return { after: Buffer.from(placeBehind(keyMarker, parameters)), afterVersion: isShown && version !== '' ? version : undefined };
}

/** Among removed keys a page may end before its first entry. There the next one is read at once. */
async function readPage(
  { bucket }: BucketRequest,
  { service, parameters, after, afterVersion }: Start & { readonly service: S3Service; readonly parameters: ListParameters },
): Promise<VersionPage> {
  const { prefix, delimiter, maxKeys: limit } = parameters;
  if (limit === 0 || Buffer.byteLength(prefix) > KEY_BYTES) {
    await service.primitives.headBucket(bucket);
    return { rows: [], prefixes: [], next: undefined };
  }
  const query = { bucket, prefix, delimiter, limit };
  let page = await service.primitives.listVersions({ ...query, after, afterVersion });
  while (page.next !== undefined && page.rows.length + page.prefixes.length === 0) {
    page = await service.primitives.listVersions({ ...query, after: page.next, afterVersion: undefined });
  }
  return page;
}
