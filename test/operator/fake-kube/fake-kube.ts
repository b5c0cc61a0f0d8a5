/**
 * An API server in memory, with the requests that the operator makes: list in pages, watch with bookmarks, create, replace, apply, merge,
 * status and delete. Tests can make it fail: with 410, 409 or 429, or by connections on which nothing arrives.
 *
 * Apply replaces the whole object, which is right as long as only one manager writes it. test/kube tests server-side apply on a real
 * server.
 */
import http from 'node:http';
import { KubeConfig } from '@kubernetes/client-node';
import { definedSchema, OPENAPI_PATH } from '../../../operator/main/crd-check.ts';
import { listen } from '../../node/listen.ts';
import { isPartOf, type Place, Refused, Store, type Stored, type WatchEvent } from './store.ts';

type Fault = {
  readonly status: number;
  readonly reason: string;
  /** For a 403, the default is the wording of RBAC. */
  readonly message?: string;
  readonly retryAfterSeconds?: number;
  readonly matches: (request: string) => boolean;
  times: number;
};

const NO_PERMISSION = 'things "a" is forbidden: User "operator" cannot patch resource "things" in API group "" in the namespace "ns"';

export type FakeKube = AsyncDisposable & {
  readonly config: KubeConfig;
  readonly store: Store;
  /** All requests so far, as `METHOD /path?query`. */
  readonly requests: readonly string[];
  /** Gives this answer to the next `times` requests whose text contains `part`. */
  readonly fail: (part: string, fault: Omit<Fault, 'matches'>) => void;
  /** After this many more writes, except of Leases and Events, it answers no request until `recover`. */
  readonly cutAfter: (writes: number) => void;
  readonly isCut: () => boolean;
  /** Ends the cut and all failures. */
  readonly recover: () => void;
  /** The number of writes so far, except of Leases and Events. */
  readonly writes: () => number;
  /** Sets the schema of the resource that it publishes. Undefined if the CustomResourceDefinition is not installed. */
  readonly serveDefinition: (schema: object | undefined) => void;
  /** Sets the minor version of Kubernetes 1 that it reports. */
  readonly becomeVersion: (minor: string) => void;
  /** Keeps watches open without sending anything, as after a cut cable. */
  readonly silenceWatches: () => void;
  /** Ends all watches without an error. */
  readonly endWatches: () => void;
  /** Sends a bookmark with the newest version on all watches. */
  readonly bookmark: () => void;
  readonly watches: () => number;
  /** The namespaces in which the operator may not use Secrets. */
  readonly withoutSecrets: Set<string>;
  /** The RoleBinding that gives the permission elsewhere, as the authorizer names it, and the operator's user name. */
  readonly rbac: { bindingName?: string; username?: string };
};

type Watcher = { readonly collection: string; readonly selector: string; readonly response: http.ServerResponse; silent: boolean };

export async function startFakeKube(): Promise<FakeKube> {
  const store = new Store();
  const requests: string[] = [];
  const faults: Fault[] = [];
  const watchers = new Set<Watcher>();
  const withoutSecrets = new Set<string>();
  const rbac: FakeKube['rbac'] = {};
  let writes = 0;
  let cutAt = Number.POSITIVE_INFINITY;

  store.onEvent((collection, event) => {
    for (const watcher of watchers)
      if (isPartOf(collection, watcher.collection) && fits(event.object, watcher.selector)) send(watcher, event);
  });

  const server = http.createServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const text = `${request.method} ${request.url}`;
      if (writes >= cutAt) {
        request.socket.destroy();
        return;
      }
      requests.push(text);
      if (request.method !== 'GET' && !/\/(leases|events|selfsubject(access)?reviews)\b/.test(text)) writes += 1;
      try {
        const fault = faults.find((candidate) => candidate.times > 0 && candidate.matches(text));
        if (fault !== undefined) {
          fault.times -= 1;
          if (fault.retryAfterSeconds !== undefined) response.setHeader('retry-after', fault.retryAfterSeconds);
          throw new Refused(fault.status, fault.reason, fault.message ?? (fault.status === 403 ? NO_PERMISSION : 'as the test asked for'));
        }
        const body = chunks.length === 0 ? undefined : (JSON.parse(Buffer.concat(chunks).toString()) as Stored);
        handle({ method: request.method ?? '', url: new URL(request.url ?? '', 'http://fake'), body, response });
      } catch (error) {
        const refused = error instanceof Refused ? error : new Refused(500, 'InternalError', String(error));
        reply(response, refused.status, { kind: 'Status', code: refused.status, reason: refused.reason, message: refused.message });
      }
    });
  });

  let minor = '36';
  let definition: object | undefined = { components: { schemas: { cluster: definedSchema() } } };

  const reviewAccess = (review: Stored | undefined): object => {
    const { resourceAttributes } = (review?.spec ?? {}) as { readonly resourceAttributes: { readonly namespace: string } };
    if (withoutSecrets.has(resourceAttributes.namespace)) return { allowed: false };
    const reason = rbac.bindingName && `RBAC: allowed by RoleBinding "${rbac.bindingName}/${resourceAttributes.namespace}"`;
    return { allowed: true, reason };
  };

  const handle = (call: {
    readonly method: string;
    readonly url: URL;
    readonly body: Stored | undefined;
    readonly response: http.ServerResponse;
  }): void => {
    const { method, url, body, response } = call;
    if (url.pathname === OPENAPI_PATH && definition !== undefined) return reply(response, 200, definition);
    if (url.pathname === '/version') return reply(response, 200, { major: '1', minor });
    const { collection, name, part } = parsePath(url.pathname);
    if (collection.endsWith('/selfsubjectaccessreviews')) return reply(response, 201, { status: reviewAccess(body) });
    if (collection.endsWith('/selfsubjectreviews')) return reply(response, 201, { status: { userInfo: { username: rbac.username } } });
    if (collection.endsWith('/secrets') && withoutSecrets.has(namespaceOf(collection) ?? ''))
      throw new Refused(403, 'Forbidden', NO_PERMISSION);
    if (method === 'GET' && name === undefined) {
      if (url.searchParams.get('watch') === 'true') return startWatch(collection, { url, response });
      return reply(response, 200, listPage(collection, url));
    }
    // A dry run is accepted, and stores nothing.
    if (url.searchParams.get('dryRun') === 'All') return reply(response, 200, body);
    if (method === 'POST') {
      const generated = body?.metadata?.generateName === undefined ? undefined : `${body.metadata.generateName}${store.version}`;
      const place = { collection, name: body?.metadata?.name ?? generated ?? '' };
      const object = { ...body, metadata: { ...body?.metadata, name: place.name, namespace: namespaceOf(collection) } } as Stored;
      return reply(response, 201, store.put(place, object, { create: true }));
    }
    return handleOne({ collection, name: name ?? '' }, { method, part, body, response, isApply: url.searchParams.get('force') === 'true' });
  };

  const handleOne = (
    place: Place,
    call: {
      readonly method: string;
      readonly part: string | undefined;
      readonly body: Stored | undefined;
      readonly response: http.ServerResponse;
      readonly isApply: boolean;
    },
  ): void => {
    const { method, part, body, response } = call;
    const current = store.get(place);
    if (method === 'DELETE') {
      store.remove(place, (body as { preconditions?: { uid?: string } } | undefined)?.preconditions?.uid);
      return reply(response, 200, { kind: 'Status', status: 'Success' });
    }
    const creates = method === 'PATCH' && part === undefined && call.isApply;
    if (current === undefined && !creates) throw new Refused(404, 'NotFound', `${place.name} does not exist`);
    if (method === 'GET') return reply(response, 200, part === 'log' ? 'what a container said' : current);
    const expected = body?.metadata?.resourceVersion;
    const by = expected === undefined || expected === '' ? {} : { expected };
    const metadata = { ...current?.metadata, ...body?.metadata, name: place.name, namespace: namespaceOf(place.collection) };
    if (!call.isApply && body?.metadata?.annotations !== undefined)
      metadata.annotations = { ...current?.metadata?.annotations, ...body.metadata.annotations };
    const { status } = current ?? {};
    const changed = part === 'status' ? { ...current, status: body?.status } : { ...current, ...body, metadata, status };
    reply(response, 200, store.put(place, changed as Stored, by));
  };

  const listPage = (collection: string, url: URL): object => {
    const all = store
      .list(collection)
      .filter((object) => fits(object, url.searchParams.get('labelSelector') ?? ''))
      .filter((object) => fitsFields(object, url.searchParams.get('fieldSelector') ?? ''));
    const start = Number(url.searchParams.get('continue') ?? 0);
    const limit = Number(url.searchParams.get('limit') ?? all.length);
    const items = all.slice(start, start + limit);
    const more = start + limit < all.length ? { continue: String(start + limit) } : {};
    return { kind: 'List', metadata: { resourceVersion: String(store.version), ...more }, items };
  };

  const startWatch = (collection: string, from: { readonly url: URL; readonly response: http.ServerResponse }): void => {
    const version = Number(from.url.searchParams.get('resourceVersion'));
    const selector = from.url.searchParams.get('labelSelector') ?? '';
    from.response.writeHead(200, { 'content-type': 'application/json' });
    from.response.flushHeaders();
    if (version < store.compacted) {
      from.response.end(
        `${JSON.stringify({ type: 'ERROR', object: { kind: 'Status', code: 410, reason: 'Expired', message: 'too old' } })}\n`,
      );
      return;
    }
    const watcher: Watcher = { collection, selector, response: from.response, silent: false };
    for (const event of store.since(collection, version)) if (fits(event.object, selector)) send(watcher, event);
    watchers.add(watcher);
    from.response.on('close', () => watchers.delete(watcher));
  };

  const port = await listen(server);
  const config = new KubeConfig();
  config.loadFromClusterAndUser({ name: 'fake', server: `http://127.0.0.1:${port}`, skipTLSVerify: true }, { name: 'test' });
  return {
    config,
    store,
    requests,
    withoutSecrets,
    rbac,
    fail: (part, fault) => void faults.push({ ...fault, matches: (text) => text.includes(part) }),
    cutAfter: (more) => {
      cutAt = writes + more;
    },
    isCut: () => writes >= cutAt,
    recover: () => {
      cutAt = Number.POSITIVE_INFINITY;
      faults.length = 0;
    },
    writes: () => writes,
    serveDefinition: (schema) => {
      definition = schema === undefined ? undefined : { components: { schemas: { cluster: schema } } };
    },
    becomeVersion: (next) => {
      minor = next;
    },
    silenceWatches: () => {
      for (const watcher of watchers) watcher.silent = true;
    },
    endWatches: () => {
      for (const watcher of watchers) watcher.response.end();
      watchers.clear();
    },
    bookmark: () => {
      const object = { metadata: { resourceVersion: String(store.version) } };
      for (const watcher of watchers) if (!watcher.silent) watcher.response.write(`${JSON.stringify({ type: 'BOOKMARK', object })}\n`);
    },
    watches: () => watchers.size,
    [Symbol.asyncDispose]: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

function send(watcher: Watcher, event: WatchEvent): void {
  if (!watcher.silent) watcher.response.write(`${JSON.stringify({ type: event.type, object: event.object })}\n`);
}

function reply(response: http.ServerResponse, status: number, body: unknown): void {
  response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
}

/** Splits a path /apis/GROUP/VERSION/namespaces/NAMESPACE/PLURAL/NAME/PART. */
function parsePath(path: string): { readonly collection: string; readonly name: string | undefined; readonly part: string | undefined } {
  const match = /^((?:\/api\/v1|\/apis\/[^/]+\/[^/]+)(?:\/namespaces\/[^/]+)?\/[^/]+)(?:\/([^/]+))?(?:\/([^/]+))?$/.exec(path);
  if (match?.[1] === undefined) throw new Refused(404, 'NotFound', path);
  return { collection: match[1], name: match[2], part: match[3] };
}

function namespaceOf(collection: string): string | undefined {
  return /\/namespaces\/([^/]+)\//.exec(collection)?.[1];
}

/** Supports only selectors by equality. */
function fits(object: Stored, selector: string): boolean {
  return selector
    .split(',')
    .filter((term) => term !== '')
    .every((term) => {
      const [key = '', value] = term.split('=');
      return object.metadata?.labels?.[key] === value;
    });
}

/** Supports selectors such as `involvedObject.kind=Pod`. */
function fitsFields(object: Stored, selector: string): boolean {
  return selector
    .split(',')
    .filter((term) => term !== '')
    .every((term) => {
      const [path = '', value] = term.split('=');
      const found = path
        .split('.')
        .reduce<unknown>((inner, key) => (inner as Readonly<Record<string, unknown>> | undefined)?.[key], object);
      return found === value;
    });
}
