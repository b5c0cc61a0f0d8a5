/**
 * The control API of a running supervisor, over HTTP on its own loopback port: stops, starts or replaces one node, or applies a resource.
 *
 *     POST /v1/pods/NAME/stop?signal=SIGKILL      POST /v1/pods/NAME/start      POST /v1/pods/NAME/replace?by=NEW[&poweredOff]
 *     POST /v1/resource?name=FILE, with the resource, or a List of it and other documents, as JSON
 *     Authorization: Bearer ADMIN_TOKEN
 */

import { timingSafeEqual } from 'node:crypto';
import type http from 'node:http';
import { json } from 'node:stream/consumers';
import { httpRequest } from '../../node/client/http-request.ts';
import { parseJson } from '../../node/text/json.ts';

export type ControlOrder =
  | { readonly kind: 'stop'; readonly name: string; readonly signal: NodeJS.Signals }
  | { readonly kind: 'start'; readonly name: string }
  | { readonly kind: 'replace'; readonly name: string; readonly by: string; readonly poweredOff?: boolean | undefined }
  /** `name` is that of the resource's file. */
  | { readonly kind: 'apply'; readonly name: string; readonly document?: unknown };

export type ControlReply = { readonly status: number; readonly message: string };

const SIGNALS: readonly string[] = ['SIGTERM', 'SIGKILL', 'SIGINT', 'SIGQUIT', 'SIGABRT'];

/** Serves control requests on `server`. `carryOut` must not throw. */
export function serveControl(
  server: http.Server,
  options: { readonly token: string; readonly carryOut: (order: ControlOrder) => Promise<ControlReply> },
): void {
  server.on('request', (request, response) => {
    const answer = ({ status, message }: ControlReply): void => {
      response.writeHead(status, { 'content-type': 'application/json' });
      response.end(`${JSON.stringify({ message })}\n`);
    };
    if (!isAuthorized(request.headers.authorization, options.token)) return answer({ status: 401, message: 'expected the admin token' });
    const order = parseOrder(request.method, request.url ?? '');
    if (typeof order === 'string') return answer({ status: 400, message: order });
    if (order.kind !== 'apply') return void options.carryOut(order).then(answer);
    void json(request)
      .then(
        (document) => options.carryOut({ ...order, document }),
        () => ({ status: 400, message: 'expected the resource as JSON' }),
      )
      .then(answer);
  });
}

/** Sends a control request to the supervisor. Throws if it does not respond. */
export async function sendOrder(
  order: ControlOrder,
  supervisor: { readonly control: string; readonly token: string },
): Promise<ControlReply> {
  const name = encodeURIComponent(order.name);
  const path = order.kind === 'apply' ? `/v1/resource?name=${name}` : `/v1/pods/${name}/${order.kind}${queryOf(order)}`;
  const { status, body } = await httpRequest(`http://${supervisor.control}${path}`, {
    method: 'POST',
    headers: { authorization: `Bearer ${supervisor.token}` },
    ...(order.kind === 'apply' ? { body: JSON.stringify(order.document) } : {}),
  });
  return { status, message: (parseJson(body) as Partial<ControlReply> | undefined)?.message ?? body };
}

function queryOf(order: ControlOrder): string {
  if (order.kind === 'replace') return `?by=${encodeURIComponent(order.by)}${order.poweredOff === true ? '&poweredOff' : ''}`;
  return order.kind === 'stop' ? `?signal=${order.signal}` : '';
}

/** The command in a request, or why it is invalid. */
export function parseOrder(method: string | undefined, url: string): ControlOrder | string {
  const { pathname, searchParams } = new URL(url, 'http://supervisor');
  if (method === 'POST' && pathname === '/v1/resource') return { kind: 'apply', name: searchParams.get('name') ?? 'the resource' };
  const match = /^\/v1\/pods\/([^/]+)\/(stop|start|replace)$/.exec(pathname);
  if (method !== 'POST' || match === null)
    return `unknown request ${method} ${pathname}: expected POST /v1/pods/NAME/stop or /start or /replace`;
  const name = decodeURIComponent(match[1] ?? '');
  if (match[2] === 'start') return { kind: 'start', name };
  if (match[2] === 'replace')
    return { kind: 'replace', name, by: searchParams.get('by') ?? '', poweredOff: searchParams.has('poweredOff') };
  const signal = parseSignal(searchParams.get('signal') ?? 'SIGTERM');
  return signal === undefined
    ? `no signal ${searchParams.get('signal')}: expected one of ${SIGNALS.join(', ')}`
    : { kind: 'stop', name, signal };
}

/** The signal for a name such as KILL or SIGKILL; undefined if it is none that can be sent to a node. */
export function parseSignal(text: string): NodeJS.Signals | undefined {
  const name = text.toUpperCase().startsWith('SIG') ? text.toUpperCase() : `SIG${text.toUpperCase()}`;
  return SIGNALS.includes(name) ? (name as NodeJS.Signals) : undefined;
}

function isAuthorized(header: string | undefined, token: string): boolean {
  const given = Buffer.from(header ?? '');
  const expected = Buffer.from(`Bearer ${token}`);
  return given.length === expected.length && timingSafeEqual(given, expected);
}
