/**
 * An informer: a cache of all objects of one kind. It lists them once, and then watches for changes.
 *
 *     list (pages) -> watch from its resourceVersion -> the server ends it after minutes -> watch again from the last version
 *                  ^--------- 410: too old, list again ---------'   error: back off, watch again
 *
 * A watch on which nothing arrives for 90 s is ended too, as its connection may be dead. While nothing changes, the server may send
 * bookmarks with the current version, so that the next watch does not start from one that is too old.
 */
import type { KubernetesListObject, KubernetesObject } from '@kubernetes/client-node';
import { createBackOff, sleep } from './back-off.ts';
import type { KubeClient } from './client.ts';
import { ApiError, isExpired } from './errors.ts';
import { type Resource, resourcePath } from './resources.ts';

/** Bookmarks arrive about once a minute; this is one and a half such intervals. */
const SILENCE_MS = 90_000;
/** The server-side timeout of a watch, after which the next one starts. */
const WATCH_SECONDS = 300;
const PAGE_SIZE = 500;

export type Change<T> = { readonly before: T | undefined; readonly after: T | undefined };

export type InformerOptions<T> = {
  readonly resource: Resource;
  readonly namespace?: string | undefined;
  readonly labelSelector?: string | undefined;
  /** Called for each change; must not block. */
  readonly onChange: (change: Change<T>) => void;
  readonly onError: (error: unknown) => void;
  readonly silenceMs?: number;
  /** How long to wait after the first error. */
  readonly firstRetryMs?: number;
};

export type Informer<T> = {
  /** Whether the first list is complete. */
  readonly hasSynced: () => boolean;
  readonly synced: Promise<void>;
  /** Across all namespaces, the name is `namespace/name`. */
  readonly get: (name: string) => T | undefined;
  readonly list: () => readonly T[];
  readonly stop: () => Promise<void>;
};

type WatchLine<T> = { readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK' | 'ERROR'; readonly object: T };

export function startInformer<T extends KubernetesObject>(client: KubeClient, options: InformerOptions<T>): Informer<T> {
  const objects = new Map<string, T>();
  const controller = new AbortController();
  const { signal } = controller;
  const path = resourcePath(options.resource, { namespace: options.namespace });
  const backOff = createBackOff({ firstMs: options.firstRetryMs ?? 500, maximumMs: 30_000 });
  const { promise: synced, resolve: markSynced } = Promise.withResolvers<void>();
  let isSynced = false;

  const nameOf = ({ metadata }: T): string =>
    options.namespace === undefined && options.resource.namespaced ? `${metadata?.namespace}/${metadata?.name}` : (metadata?.name ?? '');

  const note = (change: Change<T>): void => {
    try {
      options.onChange(change);
    } catch (error) {
      options.onError(error);
    }
  };

  const list = async (): Promise<string> => {
    const seen = new Map<string, T>();
    let version = '';
    for (let from: string | undefined = ''; from !== undefined;) {
      const query = { limit: PAGE_SIZE, continue: from === '' ? undefined : from, labelSelector: options.labelSelector };
      const page = (await client.request({ method: 'GET', path, query, signal })) as KubernetesListObject<T>;
      // In a list, items of built-in kinds have no apiVersion and kind.
      const { apiVersion, kind } = options.resource;
      for (const item of page.items) seen.set(nameOf(item), { ...item, apiVersion, kind });
      version = page.metadata?.resourceVersion ?? '';
      // The library's type has another name for it, as `continue` is a reserved word.
      const next: string | undefined = (page.metadata as { continue?: string } | undefined)?.continue;
      from = next === undefined || next === '' ? undefined : next;
    }
    for (const [name, before] of objects) {
      if (seen.has(name)) continue;
      objects.delete(name);
      note({ before, after: undefined });
    }
    for (const [name, after] of seen) {
      const before = objects.get(name);
      objects.set(name, after);
      if (before?.metadata?.resourceVersion !== after.metadata?.resourceVersion) note({ before, after });
    }
    isSynced = true;
    markSynced();
    return version;
  };

  /** One watch. Returns the version from which the next one starts. */
  const watch = async (from: string): Promise<string> => {
    let version = from;
    const timeoutSeconds = WATCH_SECONDS + Math.floor(Math.random() * 30);
    const query = { watch: true, allowWatchBookmarks: true, resourceVersion: from, timeoutSeconds, labelSelector: options.labelSelector };
    try {
      await client.stream(
        { method: 'GET', path, query, signal },
        {
          silenceMs: options.silenceMs ?? SILENCE_MS,
          onLine: (line) => {
            const { type, object } = line as WatchLine<T>;
            if (type === 'ERROR') throw asError(object, path);
            version = object.metadata?.resourceVersion ?? version;
            backOff.reset();
            if (type !== 'BOOKMARK') store(type, object);
          },
        },
      );
    } catch (error) {
      if (isExpired(error)) throw error;
      throw new WatchBroken(version, error);
    }
    return version;
  };

  const store = (type: 'ADDED' | 'MODIFIED' | 'DELETED', object: T): void => {
    const name = nameOf(object);
    const before = objects.get(name);
    if (type === 'DELETED') objects.delete(name);
    else objects.set(name, object);
    note({ before: before ?? (type === 'DELETED' ? object : undefined), after: type === 'DELETED' ? undefined : object });
  };

  const run = async (): Promise<void> => {
    let version: string | undefined;
    while (!signal.aborted) {
      try {
        version = version === undefined ? await list() : await watch(version);
      } catch (error) {
        if (signal.aborted) return;
        const cause = error instanceof WatchBroken ? error.cause : error;
        version = error instanceof WatchBroken ? error.version : undefined;
        if (!isExpired(cause)) options.onError(cause);
        const asked = cause instanceof ApiError ? (cause.retryAfterMs ?? 0) : 0;
        await sleep(Math.max(backOff.next(), asked), signal);
      }
    }
  };
  const running = run();

  return {
    hasSynced: () => isSynced,
    synced,
    get: (name) => objects.get(name),
    list: () => [...objects.values()],
    stop: () => {
      controller.abort();
      return running;
    },
  };
}

/** A watch ended in an error. `version` is the last one that it received. */
class WatchBroken extends Error {
  readonly version: string;

  constructor(version: string, cause: unknown) {
    super('the watch failed', { cause });
    this.version = version;
  }
}

function asError(status: unknown, path: string): ApiError {
  const { code, reason, message } = status as { code?: number; reason?: string; message?: string };
  return new ApiError({ status: code ?? 500, reason: reason ?? '', message: message ?? '', action: `watch ${path}` });
}
