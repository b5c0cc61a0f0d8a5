/**
 * The data plane's primitives, typed: what S3 control operations are made of.
 *
 * Each is one operation of the store, complete or not at all, as the consistency protocol defines it. A failed call
 * rejects with EngineError. Bucket names and keys are passed as they are; nothing here validates names.
 */
import type { NativeEngine, RawCache, RawCompletion, RawCondition, RawHead, RawQuery, Usage } from './addon.ts';
import { type Calls, present } from './calls.ts';
import { type CreationPrimitives, creationPrimitives } from './creations.ts';
import { type LinkPrimitives, linkPrimitives } from './links.ts';
import { type ChecksumKind, checksumKindHeaders, type ListPage, readChecksumKind, readListPage } from './list-page.ts';
import { type RevocationPrimitives, revocationPrimitives } from './revocations.ts';
import { Semaphore } from './semaphore.ts';
import { readVersionPage, type VersionPage } from './version-page.ts';

export type ObjectHead = {
  readonly size: number;
  /** Hex, with `-N` behind it for multipart objects; without quotes. */
  readonly etag: string;
  readonly lastModifiedMs: number;
  /** Lower-case header names and values that come back with the object. */
  readonly metadata: ReadonlyMap<string, string>;
  readonly tags: readonly Tag[];
  /** The version ID; undefined if responses omit it, as in an unversioned bucket. */
  readonly version?: string | undefined;
  readonly cacheWrite?: RawHead['cacheWrite'];
};
export type Tag = { readonly key: string; readonly value: string };
/** An object, a page of its parts, and their total number, which is 0 unless it is a multipart object. */
export type ObjectParts = { readonly head: ObjectHead; readonly parts: readonly PartRow[]; readonly partsCount: number };
/** The first `limit` parts with a number above `after`. */
export type PartRange = { readonly after: number; readonly limit: number };
export const ALL_PARTS: PartRange = { after: 0, limit: 10_000 };
/** `after` is exclusive. `hidden`: the control plane's own buckets instead of those of clients; no request may choose that. */
export type BucketQuery = { readonly prefix: string; readonly after: string; readonly limit: number; readonly hidden?: boolean };
/** `next`: the `after` of the next page, if there is one. */
export type BucketPage = { readonly buckets: readonly BucketRow[]; readonly next: string | undefined };

/** `version`: its id; undefined for the newest one. */
export type ObjectPlace = { readonly bucket: string; readonly key: string; readonly version?: string | undefined };
/** `isMarker`: a delete marker was made, whose id is `version`, or one was removed. */
export type Deletion = { readonly isMarker: boolean; readonly version?: string | undefined };
/** `mode`: GOVERNANCE or COMPLIANCE; `until`: a date in any ISO 8601 form. */
export type Retention = { readonly mode: string; readonly until: string };
/** Undefined if versioning was never enabled. */
export type Versioning = 'Enabled' | 'Suspended' | undefined;

export type ListQuery = {
  readonly bucket: string;
  readonly prefix: string;
  /** Groups common prefixes; empty: no groups. */
  readonly delimiter: string;
  /** Exclusive. */
  readonly after: Buffer;
  /** Rows and prefixes together, 1 to 1000. */
  readonly limit: number;
};

/** `afterVersion`: the version of the key `after` that the last page ended with; undefined: it had all of them. */
export type VersionQuery = ListQuery & {
  readonly afterVersion: string | undefined;
  /** Lists what the remaining drives of this set know of, without a quorum, prefix or delimiter. An upload has its ID as ETag. */
  readonly lost?: { readonly set: number; readonly kind: 'current' | 'noncurrent' | 'uploads' };
};

export type UploadQuery = {
  readonly bucket: string;
  readonly prefix: string;
  /** Groups common prefixes; empty: no groups. */
  readonly delimiter: string;
  /** Exclusive; undefined: from the start on. */
  readonly after: UploadMarker | undefined;
  /** Rows and prefixes together, 1 to 1000. */
  readonly limit: number;
};
/** A place in a list of uploads: behind one upload, or without its id behind all of a key or common prefix. */
export type UploadMarker = { readonly key: string; readonly upload: string | undefined };
export type UploadRow = {
  readonly key: string;
  readonly upload: string;
  readonly begunMs: number;
  /** Unique id and ARN; undefined: the root user. */
  readonly initiator?: string | undefined;
  readonly checksum?: ChecksumKind | undefined;
  /** That of the object to come; undefined: STANDARD. */
  readonly storageClass?: string | undefined;
};
export type UploadPage = {
  readonly rows: readonly UploadRow[];
  readonly prefixes: readonly string[];
  /** Where the next page starts; undefined at the end. */
  readonly next: UploadMarker | undefined;
};

/** A setting of a bucket: its text, and the ETag of this version of it. */
export type BucketSettings = { readonly text: string; readonly etag: string };
export type BucketRow = { readonly name: string; readonly createdMs: number };
export type UploadPlace = { readonly bucket: string; readonly key: string /** 32 hex digits. */; readonly upload: string };
export type PartRow = {
  readonly number: number;
  readonly size: number;
  readonly etag: string;
  readonly lastModifiedMs: number;
  readonly checksum?: Checksum;
};
/** `checksum`: what the upload was created with; `storageClass`: that of the object to come, undefined for STANDARD. */
export type PartList = {
  readonly parts: readonly PartRow[];
  readonly checksum?: ChecksumKind | undefined;
  readonly storageClass?: string | undefined;
};
/** Lower-case name of the header that carries it, and its value as S3 writes it. */
export type Checksum = { readonly header: string; readonly value: string };
/** When a write may take effect. */
export type Condition =
  | { readonly kind: 'none' }
  | { readonly kind: 'absent' }
  | { readonly kind: 'exists' }
  /** The object's ETag, without quotes. No object differs from any. */
  | { readonly kind: 'matches' | 'differs'; readonly etag: string };

export type Primitives = BucketPrimitives & CreationPrimitives & LinkPrimitives & RevocationPrimitives;

type BucketPrimitives = {
  /** The newest protocol version that every node understands (protocol.md, "Cluster version"). */
  clusterVersion(): Promise<number>;
  listObjects(query: ListQuery): Promise<ListPage>;
  /** Without a version, the newest one. */
  headObject(bucket: string, key: string, version?: string): Promise<ObjectHead>;
  objectParts(place: ObjectPlace, range: PartRange): Promise<ObjectParts>;
  /** Replaces all tags of an object; nothing else of it changes. Rejects with PreconditionFailed if it has other tags than `expected`. */
  replaceTags(place: ObjectPlace, tags: readonly Tag[], expected?: readonly Tag[]): Promise<ObjectHead>;
  /** Without a condition this also succeeds where there was none. In a versioned bucket it creates a delete marker. */
  deleteObject(bucket: string, key: string, options?: { readonly condition: Condition }): Promise<Deletion>;
  /**
   * Removes one version permanently; also succeeds if there is none of this id. `bypassesGovernance`: the client asked for that, and may.
   */
  deleteVersion(place: ObjectPlace & { readonly version: string }, options: { readonly bypassesGovernance: boolean }): Promise<Deletion>;
  /** All versions and delete markers, by key and then from the newest to the oldest. */
  listVersions(query: VersionQuery): Promise<VersionPage>;
  readVersioning(bucket: string): Promise<Versioning>;
  /** Applied on every node when this returns. */
  writeVersioning(bucket: string, versioning: 'Enabled' | 'Suspended'): Promise<void>;
  /** Enables Object Lock irreversibly. The text is that of the setting `object-lock` (native/object, bucket/object_lock.rs). */
  writeObjectLock(bucket: string, text: string): Promise<void>;
  changeLegalHold(place: ObjectPlace, isOn: boolean): Promise<void>;
  /** Rejects with AccessDenied where the version's present retention does not allow it. Undefined removes that. */
  changeRetention(
    place: ObjectPlace,
    change: { readonly retention: Retention | undefined; readonly bypassesGovernance: boolean },
  ): Promise<void>;
  /** The bucket's id, which differs if the bucket is deleted and created again. */
  headBucket(bucket: string): Promise<string>;
  /** Rejects with PreconditionFailed where the bucket exists. With `cache`, it is a cache bucket. */
  createBucket(bucket: string, cache?: RawCache): Promise<void>;
  /** Replaces both limits of a cache bucket. Rejects with InvalidBucketState for a durable one. */
  resizeCache(bucket: string, cache: RawCache): Promise<void>;
  /** False: not empty. */
  deleteBucket(bucket: string): Promise<boolean>;
  listBuckets(query: BucketQuery): Promise<BucketPage>;
  /** The usage of one bucket or of all, at most 30 s old. */
  usage(bucket?: string): Promise<Usage>;
  /**
   * What the bucket has under a name of its settings, like `tagging`; undefined for nothing. `isApplied`: rejects unless every node applies
   * it.
   */
  readBucketSettings(bucket: string, name: string, options?: { readonly isApplied: boolean }): Promise<BucketSettings | undefined>;
  /** Replaces it, or removes it if there is no text. Applied on every node when this returns. */
  writeBucketSettings(bucket: string, name: string, text: string | undefined, condition?: Condition): Promise<void>;
  /**
   * The upload's id, 32 hex digits, and its server-side encryption headers. The object's metadata comes from the headers of the
   * request, by the same rules as those of a PUT.
   */
  createUpload(
    object: { readonly bucket: string; readonly key: string },
    options: { readonly headers: ReadonlyMap<string, string>; readonly checksum: ChecksumKind | undefined },
  ): Promise<{ readonly upload: string; readonly encryption: Readonly<Record<string, string>> }>;
  /** Incomplete multipart uploads, in order of key and id. */
  listUploads(query: UploadQuery): Promise<UploadPage>;
  listParts(place: UploadPlace, range: PartRange): Promise<PartList>;
  completeUpload(
    place: UploadPlace,
    options: {
      readonly parts: readonly { readonly number: number; readonly etag: string }[];
      readonly condition: Condition;
      /** The expected checksum of the object; BadDigest otherwise. */
      readonly checksum?: Checksum | undefined;
    },
  ): Promise<ObjectHead>;
  abortUpload(place: UploadPlace): Promise<void>;
};

const UPLOAD_BYTES = 16;
const NO_UPLOAD = '0'.repeat(2 * UPLOAD_BYTES);

function flatTags(tags: readonly Tag[]): string[] {
  return tags.flatMap(({ key, value }) => [key, value]);
}

function rawCondition(condition: Condition): RawCondition {
  if (condition.kind === 'matches') return { absent: false, matches: condition.etag };
  if (condition.kind === 'differs') return { absent: false, differs: condition.etag };
  return condition.kind === 'exists' ? { absent: false, exists: true } : { absent: condition.kind === 'absent' };
}

/** The data plane takes no other fields. */
function rawQuery({ bucket, prefix, delimiter, after, limit }: ListQuery): RawQuery {
  return { bucket, prefix: Buffer.from(prefix), delimiter: Buffer.from(delimiter), after, limit };
}

/**
 * Concurrency limit for pages of listings. Each costs this thread a few milliseconds, so more concurrency would not raise throughput. It
 * would only add queueing: in memory, on the drives, and ahead of this thread's other work.
 */
const CONCURRENT_PAGES = 16;

/** Primitives over a started engine. */
export function nativePrimitives(native: NativeEngine, calls: Calls): Primitives {
  const pages = new Semaphore(CONCURRENT_PAGES);
  const page = (start: (id: number) => void): ReturnType<Calls['run']> => pages.run(() => calls.run(start));
  return {
    ...linkPrimitives(native, calls),
    ...revocationPrimitives(native, calls),
    ...creationPrimitives(native, calls),
    async listObjects(query) {
      const end = await page((id) => native.listObjects(id, rawQuery(query)));
      return readListPage(present(end.page, 'page'));
    },
    async headObject(bucket, key, version) {
      const end = await calls.run((id) => native.headObject(id, bucket, key, version));
      return readHead(present(end.head, 'head'));
    },
    async objectParts({ bucket, key, version }, { after, limit }) {
      const end = await calls.run((id) => native.objectParts(id, bucket, key, version, after, limit));
      return { head: readHead(present(end.head, 'head')), parts: readParts(end.parts), partsCount: end.partsCount ?? 0 };
    },
    async replaceTags({ bucket, key, version }, tags, expected) {
      const change = { tags: flatTags(tags), expected: expected && flatTags(expected) };
      const end = await calls.run((id) => native.replaceTags(id, bucket, key, version, change));
      return readHead(present(end.head, 'head'));
    },
    async deleteObject(bucket, key, options) {
      const condition = rawCondition(options?.condition ?? { kind: 'none' });
      const end = await calls.run((id) => native.deleteObject(id, bucket, key, condition));
      return readDeletion(end);
    },
    async deleteVersion({ bucket, key, version }, { bypassesGovernance }) {
      const end = await calls.run((id) => native.deleteVersion(id, bucket, key, version, bypassesGovernance));
      return readDeletion(end);
    },
    async listVersions({ afterVersion, lost, ...query }) {
      const raw = rawQuery(query);
      const end = await page((id) =>
        lost ? native.listRemains(id, raw, lost.set, lost.kind) : native.listVersions(id, raw, afterVersion),
      );
      return readVersionPage(present(end.page, 'page'));
    },
    async readVersioning(bucket) {
      const end = await calls.run((id) => native.readVersioning(id, bucket));
      return end.versioning;
    },
    async writeVersioning(bucket, versioning) {
      await calls.run((id) => native.writeVersioning(id, bucket, versioning === 'Enabled'));
    },
    async writeObjectLock(bucket, text) {
      await calls.run((id) => native.writeObjectLock(id, bucket, text));
    },
    async changeLegalHold({ bucket, key, version }, isOn) {
      await calls.run((id) => native.changeLock(id, bucket, key, version, { legalHold: isOn, retention: [], bypassesGovernance: false }));
    },
    async changeRetention({ bucket, key, version }, { retention, bypassesGovernance }) {
      const to = retention === undefined ? [] : [retention.mode, retention.until];
      await calls.run((id) => native.changeLock(id, bucket, key, version, { retention: to, bypassesGovernance }));
    },
    async headBucket(bucket) {
      const end = await calls.run((id) => native.headBucket(id, bucket));
      return present(end.bucketId, 'id of the bucket');
    },
    async clusterVersion() {
      const end = await calls.run((id) => native.clusterVersion(id));
      return present(end.clusterVersion, 'clusterVersion');
    },
    async createBucket(bucket, cache) {
      await calls.run((id) => (cache === undefined ? native.createBucket(id, bucket) : native.createCacheBucket(id, bucket, cache)));
    },
    async resizeCache(bucket, cache) {
      await calls.run((id) => native.resizeCache(id, bucket, cache));
    },
    async deleteBucket(bucket) {
      const end = await calls.run((id) => native.deleteBucket(id, bucket));
      return present(end.flag, 'flag');
    },
    async listBuckets({ prefix, after, limit, hidden = false }) {
      const end = await calls.run((id) => native.listBuckets(id, prefix, after, limit + 1, hidden));
      const rows = present(end.buckets, 'buckets');
      return { buckets: rows.slice(0, limit), next: rows.length > limit ? rows[limit - 1]?.name : undefined };
    },
    async usage(bucket) {
      const end = await calls.run((id) => native.usage(id, bucket));
      return present(end.usage, 'usage');
    },
    async readBucketSettings(bucket, name, options) {
      const end = await calls.run((id) => native.readBucketSettings(id, bucket, name, options?.isApplied ?? false));
      return end.settings;
    },
    async writeBucketSettings(bucket, name, text, condition = { kind: 'none' }) {
      await calls.run((id) => native.writeBucketSettings(id, bucket, name, text, rawCondition(condition)));
    },
    async createUpload({ bucket, key }, { headers, checksum }) {
      const asked = Object.entries(checksumKindHeaders(checksum)).flat();
      const end = await calls.run((id) => native.createUpload(id, bucket, key, [...headers].flat(), asked));
      return { upload: present(end.upload, 'upload'), encryption: Object.fromEntries(pairsOf(end.encryption ?? [])) };
    },
    async listUploads({ after, ...query }) {
      const end = await page((id) => native.listUploads(id, rawQuery({ ...query, after: packMarker(after) })));
      const { rows, prefixes, next } = readListPage(present(end.page, 'page'));
      return {
        rows: rows.map(({ key, etag, lastModifiedMs, checksum, storageClass, initiator }) => {
          return { key, upload: etag, begunMs: lastModifiedMs, checksum, storageClass, initiator };
        }),
        prefixes,
        next: next === undefined ? undefined : readMarker(next),
      };
    },
    async listParts({ bucket, key, upload }, { after, limit }) {
      const end = await page((id) => native.listParts(id, bucket, key, upload, after, limit));
      const checksum = readChecksumKind(end.checksumKind ?? []);
      return { parts: readParts(end.parts), checksum, storageClass: end.storageClass };
    },
    async completeUpload({ bucket, key, upload }, { parts, condition, checksum }) {
      const terms = { ...rawCondition(condition), checksum: checksum && [checksum.header, checksum.value] };
      // The data plane takes no other fields.
      const named = parts.map(({ number, etag }) => ({ number, etag }));
      const end = await calls.run((id) => native.completeUpload(id, bucket, key, upload, named, terms));
      return readHead(present(end.head, 'head'));
    },
    async abortUpload({ bucket, key, upload }) {
      await calls.run((id) => native.abortUpload(id, bucket, key, upload));
    },
  };
}

/** A marker as the data plane has it: the key, a zero byte, 16 bytes of the upload's id, zeros for none. */
function packMarker(marker: UploadMarker | undefined): Buffer {
  if (marker === undefined) return Buffer.alloc(0);
  return Buffer.concat([Buffer.from(marker.key), Buffer.alloc(1), Buffer.from(marker.upload ?? NO_UPLOAD, 'hex')]);
}

function readMarker(place: Buffer): UploadMarker {
  const upload = place.toString('hex', place.length - UPLOAD_BYTES);
  return { key: place.toString('utf8', 0, place.length - UPLOAD_BYTES - 1), upload: upload === NO_UPLOAD ? undefined : upload };
}

function readParts(parts: RawCompletion['parts']): PartRow[] {
  return present(parts, 'parts').map((part) => ({
    number: part.number,
    etag: part.etag,
    size: part.size ?? 0,
    lastModifiedMs: part.lastModifiedMs ?? 0,
    ...readChecksum(part.checksum),
  }));
}

function readChecksum(pair: readonly string[] | undefined): { readonly checksum?: Checksum } {
  const [header, value] = pair ?? [];
  return header === undefined || value === undefined ? {} : { checksum: { header, value } };
}

function readHead({ size, etag, lastModifiedMs, metadata, tags, version, cacheWrite }: RawHead): ObjectHead {
  const named = pairsOf(tags).map(([key, value]) => ({ key, value }));
  return { size, etag, lastModifiedMs, metadata: new Map(pairsOf(metadata)), tags: named, version, ...(cacheWrite && { cacheWrite }) };
}

function readDeletion({ deleted }: RawCompletion): Deletion {
  const { isMarker, version } = present(deleted, 'deletion');
  return { isMarker, version: version };
}

/** Pairs up alternating names and values. */
function pairsOf(flat: readonly string[]): (readonly [string, string])[] {
  return flat.flatMap((name, index) => (index % 2 === 0 ? [[name, flat[index + 1] ?? ''] as const] : []));
}
