/** DeleteObjects: deletes up to 1,000 keys or versions independently, and reports all results in one response. */
import type { Condition, Deletion } from '../../engine/primitives.ts';
import type { XmlElement } from '../../xml/reader.ts';
import { replaceUnprintable, type XmlValue } from '../../xml/writer.ts';
import { deniedDeletes, deniedListings, type NamedObject } from '../access/batch-authorization.ts';
import { S3Error, s3ErrorTable, toS3Error } from '../errors.ts';
import { deletionBatches } from '../objects/deletion-order.ts';
import { type ObjectOutcome, objectOutcomes } from '../objects/outcomes.ts';
import type { BucketRequest, Operation } from '../operation.ts';
import { checkVersion } from '../request/version-id.ts';
import { TEXT, texts, xmlDocument } from '../request/xml-schema.ts';
import { type S3Service, xmlReply } from '../service.ts';
import { bypassesGovernance } from '../settings/object-lock.ts';

const DOCUMENT = xmlDocument('Delete', { Object: [texts('Key', 'VersionId', 'ETag', 'LastModifiedTime', 'Size')], Quiet: TEXT });
const KEY_LIMIT = 1000;
const KEY_BYTES = 1024;
/** Concurrent deletes per request: enough to fill a group commit, few enough to leave room for other requests. */
const AT_ONCE = 32;

export const deleteObjects = {
  name: 'DeleteObjects',
  method: 'POST',
  target: 'bucket',
  selector: { name: 'delete', value: '' },
  parameters: [],
  needsDigest: true,
  handler: async (request, service) => {
    const document = DOCUMENT.parse(request.body);
    const objects = document.all('Object');
    if (objects.length === 0 || objects.length > KEY_LIMIT) throw new S3Error('MalformedXML');
    const names = objects.map(readKey);
    const isQuiet = document.boolean('Quiet') === true;
    await service.primitives.headBucket(request.bucket);
    const denied = await deniedDeletes(request, names, service.primitives);
    const scope = { bucket: request.bucket, service, bypassesGovernance: bypassesGovernance(request.headers), denied };
    const results = hideMissingKeys(request, await deleteAll(names, scope));
    const result = {
      Deleted: isQuiet ? [] : results.filter(({ kind }) => kind === 'deleted').map(({ element }) => element),
      Error: results.filter(({ kind }) => kind === 'error').map(({ element }) => element),
    };
    return xmlReply('DeleteResult', result, objectOutcomes(results));
  },
} as const satisfies Operation;

type ObjectName = NamedObject & { readonly problem?: S3Error; readonly condition?: Condition };
type Scope = {
  readonly bucket: string;
  readonly service: S3Service;
  readonly bypassesGovernance: boolean;
  readonly denied: ReadonlyMap<ObjectName, S3Error>;
};
type Result = ObjectOutcome & { readonly kind: 'deleted' | 'error'; readonly element: XmlValue };

function readKey(object: XmlElement): ObjectName {
  const key = object.text('Key');
  if (key === undefined || key === '') throw new S3Error('MalformedXML');
  const version = object.text('VersionId') || undefined;
  if (Buffer.byteLength(key) > KEY_BYTES) return { key, version, problem: new S3Error('KeyTooLongError') };
  const versionProblem = version === undefined ? undefined : problemOf(version);
  if (versionProblem !== undefined) return { key, version, problem: versionProblem };
  for (const name of ['LastModifiedTime', 'Size']) {
    if (!object.text(name)) continue;
    return { key, version, problem: new S3Error('NotImplemented', `Deleting by ${name} is not implemented.`) };
  }
  const etag = object.text('ETag')?.trim();
  if (etag === undefined || etag === '') return { key, version };
  if (version !== undefined) {
    return { key, version, problem: new S3Error('NotImplemented', 'An ETag combined with a VersionId is not implemented.') };
  }
  const condition: Condition = etag === '*' ? { kind: 'exists' } : { kind: 'matches', etag: etag.replace(/^"(.*)"$/, '$1') };
  return { key, version, etag, condition };
}

/** NoSuchKey becomes AccessDenied for a caller who may not list the key. */
function hideMissingKeys(request: BucketRequest, results: readonly Result[]): readonly Result[] {
  const isMissing = ({ code }: Result): boolean => code === 'NoSuchKey';
  const missing = results.filter(isMissing).map(({ key }) => key);
  const hidden = deniedListings(request, missing);
  return results.map((result) => {
    const denial = isMissing(result) ? hidden.get(result.key) : undefined;
    return denial === undefined ? result : failed({ key: result.key, version: undefined }, denial);
  });
}

function failed({ key, version }: NamedObject, { code, message }: S3Error): Result {
  const element = { Key: replaceUnprintable(key), VersionId: version, Code: code, Message: message };
  return { key, version, status: s3ErrorTable[code].status, code, kind: 'error', element };
}

/** The problem with an invalid version ID. */
function problemOf(version: string): S3Error | undefined {
  try {
    checkVersion(version);
    return undefined;
  } catch (error) {
    return toS3Error(error);
  }
}

async function deleteAll(names: readonly ObjectName[], options: Scope): Promise<Result[]> {
  const results: Result[] = [];
  const byKey = Map.groupBy(names.entries(), ([, name]) => name.key);
  const [groups, concurrency] = [byKey.values(), Math.floor(AT_ONCE / byKey.size)];
  const worker = async (): Promise<void> => {
    for (const group of groups) {
      for (const batch of deletionBatches(group, ([, name]) => name.version, concurrency)) {
        await Promise.all(
          batch.map(async ([index, name]) => {
            results[index] = await deleteOne(name, options);
          }),
        );
      }
    }
  };
  await Promise.all(Array.from({ length: Math.min(AT_ONCE, names.length) }, worker));
  return results;
}

async function deleteOne(name: ObjectName, scope: Scope): Promise<Result> {
  const named = { Key: replaceUnprintable(name.key), VersionId: name.version };
  try {
    const problem = scope.denied.get(name) ?? name.problem;
    if (problem !== undefined) throw problem;
    const { isMarker, version } = await deleteNamed(name, scope);
    const marker = isMarker ? { DeleteMarker: true, DeleteMarkerVersionId: version ?? name.version } : {};
    // For a named version, the response reports whether it was a delete marker.
    const kind = name.version === undefined ? marker : { DeleteMarker: false, ...marker };
    return { key: name.key, version: name.version ?? version, status: 204, kind: 'deleted', element: { ...named, ...kind } };
  } catch (error) {
    const known = toS3Error(error);
    if (known === undefined) throw error;
    return failed(name, known);
  }
}

async function deleteNamed(
  { key, version, condition }: ObjectName,
  { bucket, service, bypassesGovernance: bypasses }: Scope,
): Promise<Deletion> {
  if (version !== undefined) return await service.primitives.deleteVersion({ bucket, key, version }, { bypassesGovernance: bypasses });
  if (condition === undefined) return await service.primitives.deleteObject(bucket, key);
  try {
    return await service.primitives.deleteObject(bucket, key, { condition });
  } catch (error) {
    // A missing key and a different ETag are different errors.
    if (toS3Error(error)?.code === 'PreconditionFailed') await service.primitives.headObject(bucket, key);
    throw error;
  }
}
