/**
 * The engine's primitives over a map in memory: what the documents of S3 operations are tested against, and the model that
 * the real engine's lists are compared with.
 */
import type { CacheCounters, LinkCounters, LinkReport, LinkStatus, RawCache, RawLink } from '../../../node/engine/addon.ts';
import { EngineError } from '../../../node/engine/errors.ts';
import type { ChecksumKind, ListRow } from '../../../node/engine/list-page.ts';
import type {
  BucketSettings,
  Checksum,
  Condition,
  ObjectHead,
  PartRow,
  Primitives,
  Tag,
  UploadRow,
  Versioning,
} from '../../../node/engine/primitives.ts';
import type { VersionPage } from '../../../node/engine/version-page.ts';

type Stored = {
  readonly size: number;
  readonly etag: string;
  readonly lastModifiedMs: number;
  readonly checksum?: Checksum;
  readonly metadata?: ReadonlyMap<string, string>;
  readonly tags?: readonly Tag[];
  readonly parts?: readonly PartRow[];
};
type Upload = {
  readonly key: string;
  readonly headers: ReadonlyMap<string, string>;
  readonly checksum?: ChecksumKind | undefined;
  readonly parts: Map<number, Stored>;
};
export type MemoryBucket = {
  readonly createdMs: number;
  readonly objects: Map<string, Stored>;
  readonly uploads: Map<string, Upload>;
  readonly settings: Map<string, BucketSettings>;
  /** It is only noted: each object has one version, which is `null`. */
  versioning?: Versioning;
  /** It is only noted: nothing is evicted or counted. */
  cache?: RawCache | undefined;
  creationToken?: string | undefined;
  readonly counters?: Partial<CacheCounters>;
  readonly unavailableDrives?: number;
  /** It is only noted: nothing is transferred. */
  link?: RawLink | undefined;
  linkStatus?: Partial<LinkStatus>;
  linkReport?: Pick<LinkReport, 'unconfirmedExpirations' | 'isGuardInherited'>;
  readonly linkCounters?: Partial<LinkCounters>;
};

type UploadName = { readonly id: string; readonly key: string };

/** In the order of a list: by key, then by id. */
function compareUploads(left: UploadName, right: UploadName): number {
  return compareBytes(left.key, right.key) || compareBytes(left.id, right.id);
}

/** An object with an ETag that tells objects apart. */
export function storedObject(number: number): Stored {
  return { size: number, etag: number.toString(16).padStart(32, '0'), lastModifiedMs: 1_700_000_000_000 + number };
}

function headOf({ size, etag, lastModifiedMs, metadata = new Map(), tags = [] }: Stored): ObjectHead {
  return { size, etag, lastModifiedMs, metadata, tags };
}

function sizeOf(stored: readonly Stored[]): number {
  return stored.reduce((sum, { size }) => sum + size, 0);
}

function classOf(metadata: ReadonlyMap<string, string> | undefined): string | undefined {
  return metadata?.get('x-amz-storage-class');
}

/** Throws PreconditionFailed where a write may not take effect. */
function checkCondition(condition: Condition | undefined, found: { readonly etag: string } | undefined): void {
  const holds = {
    none: true,
    absent: found === undefined,
    exists: found !== undefined,
    matches: condition !== undefined && 'etag' in condition && found?.etag === condition.etag,
    differs: condition !== undefined && 'etag' in condition && found?.etag !== condition.etag,
  }[condition?.kind ?? 'none'];
  if (!holds) throw new EngineError('PreconditionFailed', '');
}

export function cacheCounters(counters: Partial<CacheCounters> = {}): CacheCounters {
  const reads = { hits: 0, misses: 0, lookupHits: 0, lookupMisses: 0, memoryHits: 0, readBytes: 0 };
  return { objects: 0, bytes: 0, ...reads, evictions: 0, evictionAgeSeconds: 0, declined: 0, writtenBytes: 0, ...counters };
}

export function linkStatus(status: Partial<LinkStatus> = {}): LinkStatus {
  const pending = { pendingObjects: 0, pendingDeletes: 0, pendingBytes: 0, syncedThroughMs: 0, lagSeconds: 0 };
  const imported = { isImported: true, remoteObjects: 0, remoteBytes: 0, importedMs: 0 };
  const faults = { stuckCount: 0, stuckKeys: [], differenceCount: 0, differentKeys: [], unreadableCount: 0, unreadableKeys: [] };
  return { state: 'Synced', reason: '', ...pending, ...imported, ...faults, verifiedMs: 0, linkedMs: 0, uploads: true, ...status };
}

export function linkCounters(counters: Partial<LinkCounters> = {}): LinkCounters {
  const requests = { succeededRequests: 0, throttledRequests: 0, failedRequests: 0 };
  return { hits: 0, misses: 0, evictions: 0, uploadedObjects: 0, uploadedBytes: 0, downloadedBytes: 0, ...requests, ...counters };
}

export function emptyBucket(): MemoryBucket {
  return { createdMs: 1_700_000_000_000, objects: new Map(), uploads: new Map(), settings: new Map() };
}

export function memoryPrimitives(buckets: Map<string, MemoryBucket> = new Map()): Primitives {
  let versions = 0;
  const newSetting = (text: string): BucketSettings => {
    versions += 1;
    return { text, etag: versions.toString(16).padStart(32, '0') };
  };
  const find = (name: string): MemoryBucket => {
    const bucket = buckets.get(name);
    if (bucket === undefined) throw new EngineError('NoSuchBucket', '');
    return bucket;
  };
  const findObject = (bucket: string, key: string): Stored => {
    const object = find(bucket).objects.get(key);
    if (object === undefined) throw new EngineError('NoSuchKey', '');
    return object;
  };
  const findUpload = (place: { readonly bucket: string; readonly upload: string }): Upload => {
    const upload = find(place.bucket).uploads.get(place.upload);
    if (upload === undefined) throw new EngineError('NoSuchUpload', '');
    return upload;
  };
  return {
    async listObjects({ bucket, prefix, delimiter, after, limit }) {
      const { objects } = find(bucket);
      const names = listNames([...objects.keys()], { prefix, delimiter, after: after.toString() });
      const page = names.slice(0, limit);
      const rows = page.flatMap((name): ListRow[] => {
        const object = name.isPrefix ? undefined : objects.get(name.text);
        if (object === undefined) return [];
        const { size, etag, lastModifiedMs } = object;
        return [{ key: name.text, size, etag, lastModifiedMs, storageClass: classOf(object.metadata) }];
      });
      const last = page.at(-1);
      return {
        rows,
        prefixes: page.filter((name) => name.isPrefix).map((name) => name.text),
        next: names.length > limit && last !== undefined ? Buffer.from(last.text) : undefined,
      };
    },
    async headObject(bucket, key) {
      return headOf(findObject(bucket, key));
    },
    async objectParts({ bucket, key }, { after, limit }) {
      const object = findObject(bucket, key);
      const all = object.parts ?? [];
      return { head: headOf(object), parts: all.filter((part) => part.number > after).slice(0, limit), partsCount: all.length };
    },
    async replaceTags({ bucket, key }, tags) {
      const object = { ...findObject(bucket, key), tags };
      find(bucket).objects.set(key, object);
      return headOf(object);
    },
    async deleteObject(bucket, key, options) {
      const { objects } = find(bucket);
      checkCondition(options?.condition, objects.get(key));
      objects.delete(key);
      return { isMarker: false };
    },
    async deleteVersion({ bucket, key, version }) {
      const { objects } = find(bucket);
      if (version === 'null') objects.delete(key);
      return { isMarker: false };
    },
    async listVersions(query) {
      return await versionsByList((named) => this.listObjects(named), query);
    },
    async readVersioning(bucket) {
      return find(bucket).versioning;
    },
    async writeVersioning(bucket, versioning) {
      find(bucket).versioning = versioning;
    },
    async writeObjectLock(bucket, text) {
      find(bucket).settings.set('object-lock', { text, etag: 'e'.repeat(32) });
    },
    async changeLegalHold({ bucket, key }, isOn) {
      const { metadata } = findObject(bucket, key);
      const changed = new Map(metadata).set('x-amz-object-lock-legal-hold', isOn ? 'ON' : 'OFF');
      find(bucket).objects.set(key, { ...findObject(bucket, key), metadata: changed });
    },
    async changeRetention({ bucket, key }, { retention }) {
      const changed = new Map(findObject(bucket, key).metadata);
      changed.delete('x-amz-object-lock-mode');
      if (retention !== undefined) {
        changed.set('x-amz-object-lock-mode', retention.mode).set('x-amz-object-lock-retain-until-date', retention.until);
      }
      find(bucket).objects.set(key, { ...findObject(bucket, key), metadata: changed });
    },
    async headBucket(bucket) {
      return String(find(bucket).createdMs);
    },
    async createBucket(bucket, cache) {
      if (buckets.has(bucket)) throw new EngineError('PreconditionFailed', '');
      buckets.set(bucket, { ...emptyBucket(), ...(cache && { cache }) });
    },
    async beginCreation({ bucket, token }, cache) {
      if (buckets.has(bucket)) throw new EngineError('PreconditionFailed', '');
      buckets.set(bucket, { ...emptyBucket(), ...(cache && { cache }), creationToken: token });
    },
    hasCreationToken: async ({ bucket, token }) => find(bucket).creationToken === token,
    async addCreationSetting({ bucket, token }, name, text) {
      const { creationToken, settings } = find(bucket);
      if (creationToken === token && !settings.has(name)) settings.set(name, newSetting(text));
      return creationToken === token;
    },
    async endCreation({ bucket, token = find(bucket).creationToken }) {
      if (find(bucket).creationToken === token) delete find(bucket).creationToken;
    },
    async resizeCache(bucket, cache) {
      if (find(bucket).cache === undefined) throw new EngineError('InvalidBucketState', 'The bucket is not a cache bucket.');
      find(bucket).cache = cache;
    },
    async linkBucket(bucket, link) {
      const found = find(bucket);
      found.link = { ...link, guardsFetched: link.guardsFetched ?? found.link?.guardsFetched ?? false };
      if (link.guardsFetched !== undefined && found.linkReport) found.linkReport = { ...found.linkReport, isGuardInherited: false };
    },
    async readLinks(bucket) {
      const wanted = bucket === undefined ? [...buckets] : [[bucket, find(bucket)] as const];
      return wanted.flatMap(([name, { link, ...own }]) => {
        const counters = bucket === undefined ? undefined : linkCounters(own.linkCounters);
        return link === undefined ? [] : [{ name, link, status: linkStatus(own.linkStatus), counters, ...own.linkReport }];
      });
    },
    /** A step takes one object, and its token is the number of objects so far. */
    async linkStep(bucket, { operation, prefix, token = '0' }) {
      const found = find(bucket);
      if (found.link === undefined) throw new EngineError('InvalidBucketState', 'The bucket is not linked.');
      const objects = [...found.objects].filter(([key]) => key.startsWith(prefix)).map(([, object]) => object);
      const done = objects.slice(0, Number(token) + 1);
      const isComplete = done.length === objects.length;
      if (isComplete && operation === 'unlink') found.link = undefined;
      const next = isComplete ? undefined : String(done.length);
      return { token: next, phase: operation, objects: done.length, bytes: sizeOf(done), differences: [] };
    },
    clusterVersion: async () => 7,
    revokeSigner: async () => false,
    listRevocations: async () => [],
    completeRevocation: async () => {},
    async deleteBucket(bucket) {
      if (find(bucket).objects.size > 0) return false;
      return buckets.delete(bucket);
    },
    async listBuckets({ prefix, after, limit, hidden = false }) {
      const isWanted = (name: string): boolean => name.startsWith('.openlake') === hidden && name.startsWith(prefix) && name > after;
      const names = [...buckets.keys()].filter(isWanted).toSorted();
      const rows = names.slice(0, limit).map((name) => ({ name, createdMs: find(name).createdMs }));
      return { buckets: rows, next: names.length > limit ? names[limit - 1] : undefined };
    },
    async usage(bucket) {
      const wanted = bucket === undefined ? [...buckets] : [[bucket, find(bucket)] as const];
      const used = wanted.map(([name, { objects, uploads, cache, counters, unavailableDrives = 0 }]) => {
        const parts = [...uploads.values()].flatMap((upload) => [...upload.parts.values()]);
        return {
          name,
          objects: objects.size,
          bytes: sizeOf([...objects.values()]),
          noncurrentVersions: 0,
          noncurrentVersionBytes: 0,
          uploadParts: parts.length,
          uploadBytes: sizeOf(parts),
          ...(cache && { cache: { limits: cache, counters: cacheCounters(counters), unavailableDrives } }),
        };
      });
      return { buckets: used, missingSets: 0 };
    },
    async readBucketSettings(bucket, name) {
      return find(bucket).settings.get(name);
    },
    async writeBucketSettings(bucket, name, text, condition) {
      const { settings } = find(bucket);
      checkCondition(condition, settings.get(name));
      if (text === undefined) settings.delete(name);
      else settings.set(name, newSetting(text));
    },
    async createUpload({ bucket, key }, { headers, checksum }) {
      const { uploads } = find(bucket);
      const upload = uploads.size.toString(16).padStart(32, 'a');
      uploads.set(upload, { key, headers, checksum, parts: new Map() });
      return { upload, encryption: {} };
    },
    async listUploads({ bucket, prefix, delimiter, after, limit }) {
      const { uploads: stored } = find(bucket);
      const uploads = [...stored].map(([id, { key }]) => ({ id, key }));
      const row = (id: string, key: string): UploadRow => {
        return { key, upload: id, begunMs: 1_700_000_000_000, storageClass: classOf(stored.get(id)?.headers) };
      };
      const isBehind = (id: string, text: string): boolean => {
        if (after === undefined) return true;
        const order = compareBytes(text, after.key);
        return order > 0 || (order === 0 && after.upload !== undefined && compareBytes(id, after.upload) > 0);
      };
      const entries = new Map<string, { readonly id: string | undefined; readonly text: string }>();
      for (const { id, key } of uploads.toSorted(compareUploads)) {
        if (!key.startsWith(prefix)) continue;
        const end = delimiter === '' ? -1 : key.indexOf(delimiter, prefix.length);
        const text = end < 0 ? key : key.slice(0, end + delimiter.length);
        if (isBehind(id, text)) entries.set(end < 0 ? `${text} ${id}` : text, { id: end < 0 ? id : undefined, text });
      }
      const page = [...entries.values()].slice(0, limit);
      const last = page.at(-1);
      return {
        rows: page.flatMap(({ id, text }) => (id === undefined ? [] : [row(id, text)])),
        prefixes: page.flatMap(({ id, text }) => (id === undefined ? [text] : [])),
        next: entries.size > limit && last !== undefined ? { key: last.text, upload: last.id } : undefined,
      };
    },
    async listParts(place, { after, limit }) {
      const { parts, headers, checksum } = findUpload(place);
      const sorted = [...parts].map(([number, part]) => ({ number, ...part })).toSorted((left, right) => left.number - right.number);
      return { parts: sorted.filter((part) => part.number > after).slice(0, limit), checksum, storageClass: classOf(headers) };
    },
    async completeUpload(place, { parts, condition }) {
      const upload = findUpload(place);
      const { objects, uploads } = find(place.bucket);
      checkCondition(condition, objects.get(place.key));
      for (const part of parts) {
        if (upload.parts.get(part.number)?.etag !== part.etag) throw new EngineError('InvalidPart', `part ${part.number}`);
      }
      const size = parts.reduce((sum, part) => sum + (upload.parts.get(part.number)?.size ?? 0), 0);
      const stored = { size, etag: `${'c'.repeat(32)}-${parts.length}`, lastModifiedMs: 0, metadata: upload.headers };
      objects.set(place.key, stored);
      uploads.delete(place.upload);
      return headOf(stored);
    },
    async abortUpload(place) {
      findUpload(place);
      find(place.bucket).uploads.delete(place.upload);
    },
  };
}

/** The list of versions where each object has one. */
export async function versionsByList(
  listObjects: Primitives['listObjects'],
  query: Parameters<Primitives['listObjects']>[0],
): Promise<VersionPage> {
  const { rows, prefixes, next } = await listObjects(query);
  const version = { id: 'null', isNewest: true, isMarker: false };
  return { rows: rows.map((row) => ({ ...row, version })), prefixes, next };
}

type Name = { readonly text: string; readonly isPrefix: boolean };

/** All names that a list shows, in byte order: keys and common prefixes after `after`. */
export function listNames(
  keys: readonly string[],
  { prefix, delimiter, after }: { readonly prefix: string; readonly delimiter: string; readonly after: string },
): Name[] {
  const names = new Map<string, Name>();
  for (const key of keys) {
    if (!key.startsWith(prefix)) continue;
    const end = delimiter === '' ? -1 : key.indexOf(delimiter, prefix.length);
    const text = end < 0 ? key : key.slice(0, end + delimiter.length);
    if (compareBytes(text, after) > 0) names.set(text, { text, isPrefix: end >= 0 });
  }
  return [...names.values()].toSorted((left, right) => compareBytes(left.text, right.text));
}

/** Order of the UTF-8 bytes, which is not the order of strings. */
export function compareBytes(left: string, right: string): number {
  return Buffer.compare(Buffer.from(left), Buffer.from(right));
}
