/** What every bucket setting is built from. docs/internals/common-changes.md, "Add a bucket setting", has the steps. */
import { EngineError, LOST_RACE } from '../../engine/errors.ts';
import type { BucketSettings, Condition, Primitives } from '../../engine/primitives.ts';
import { S3Error, type S3ErrorCode } from '../errors.ts';
import type { BucketRequest, Operation } from '../operation.ts';
import { documentReply, emptyReply, type S3Service } from '../service.ts';

type BucketOperation = Extract<Operation, { target: 'bucket' }>;
export type SettingHandler = BucketOperation['handler'];

type Method = Partial<Pick<BucketOperation, 'parameters' | 'ownHeaders' | 'needsDigest' | 'bodyLimitBytes'>> & {
  readonly name: string;
  /** The IAM action that the data plane requires; a test compares it with the table there. Undefined: only the root user may call. */
  readonly action: `s3:${string}` | undefined;
  readonly handler: SettingHandler;
};
type Methods = Readonly<Partial<Record<'GET' | 'PUT' | 'POST' | 'DELETE', Method>>>;
type NameOf<One> = One extends { readonly name: infer Name } ? Name : never;

/** The operations on `/BUCKET?subresource`. */
export function bucketSetting<const Own extends Methods>(subresource: string, methods: Own) {
  const route = { target: 'bucket', selector: { name: subresource, value: '' }, parameters: [] } as const;
  const operations: readonly Method[] = Object.entries(methods).map(([method, own]) => ({ ...route, method, ...own }));
  return operations as readonly (BucketOperation & Method & { readonly name: NameOf<Own[keyof Own]> })[];
}

/** The stored text of a setting. Throws the error `missing` if the bucket has none. */
export async function readSetting(bucket: string, { primitives }: S3Service, name: string, missing: S3ErrorCode): Promise<string> {
  const settings = await primitives.readBucketSettings(bucket, name);
  if (settings === undefined) throw new S3Error(missing);
  return settings.text;
}

/** Returns the XML document that `toDocument` builds from the stored text. */
export function getSetting(name: string, missing: S3ErrorCode, toDocument: (text: string) => string): SettingHandler {
  return async ({ bucket }, service) => documentReply(toDocument(await readSetting(bucket, service, name, missing)));
}

/** Stores the text that `toText` builds from the request; undefined deletes the setting. */
export function putSetting(
  name: string,
  toText: (request: BucketRequest, service: S3Service) => string | undefined | Promise<string | undefined>,
  status = 200,
): SettingHandler {
  return async (request, service) => {
    await service.primitives.writeBucketSettings(request.bucket, name, await toText(request, service));
    return emptyReply(status);
  };
}

/** Idempotent. */
export function deleteSetting(name: string): SettingHandler {
  return putSetting(name, () => undefined, 204);
}

/** Compare-and-swap: returns false, and writes nothing, if the setting is no longer as it was `found`. */
export async function writeIfUnchanged(
  bucket: string,
  primitives: Primitives,
  { setting, found, text }: { readonly setting: string; readonly found: BucketSettings | undefined; readonly text: string | undefined },
): Promise<boolean> {
  const unchanged: Condition = found === undefined ? { kind: 'absent' } : { kind: 'matches', etag: found.etag };
  try {
    await primitives.writeBucketSettings(bucket, setting, text, unchanged);
    return true;
  } catch (error) {
    if (error instanceof EngineError && LOST_RACE.includes(error.code)) return false;
    throw error;
  }
}
