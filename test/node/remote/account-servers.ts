/** What stands between a node and a real account: an HTTP proxy that asks for credentials, and an STS service. All listen on loopback. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener, request, type Server, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';

export type Certificate = { readonly certificate: string; readonly key: string };
export type Listening = Disposable & { readonly port: number };

async function listen(server: Server): Promise<Listening> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket: Socket) => sockets.add(socket));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const close = (): void => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  return { port: (server.address() as AddressInfo).port, [Symbol.dispose]: close };
}

export function serve(listener: RequestListener, tls?: Certificate): Promise<Listening> {
  return listen(tls === undefined ? createServer(listener) : createTlsServer({ cert: tls.certificate, key: tls.key }, listener));
}

/** Passes a request on to a port of this machine. Its Host stays, so that a signature remains valid. */
export function forward(incoming: IncomingMessage, outgoing: ServerResponse, port: number): void {
  const { 'proxy-authorization': _, ...headers } = incoming.headers;
  const path = incoming.url?.replace(/^http:\/\/[^/]+/, '');
  const onward = request({ host: '127.0.0.1', port, method: incoming.method, path, headers, agent: false }, (reply) => {
    reply.pipe(outgoing.writeHead(reply.statusCode ?? 502, reply.headers));
  });
  incoming.pipe(onward.on('error', () => outgoing.destroy()));
}

export const PROXY_LOGIN = { username: 'storage', password: 'hidden: p@ss' };

/** `portOf` resolves HOST:PORT, so only the proxy can reach those names. `seen` has the method and target of each accepted request. */
export async function startHttpProxy(
  portOf: (target: string) => number | undefined,
): Promise<Listening & { readonly url: string; readonly seen: readonly string[] }> {
  const seen: string[] = [];
  const expected = `Basic ${Buffer.from(`${PROXY_LOGIN.username}:${PROXY_LOGIN.password}`).toString('base64')}`;
  const admit = ({ method, headers }: IncomingMessage, target: string): { readonly port: number } | { readonly status: number } => {
    const port = portOf(target);
    if (headers['proxy-authorization'] !== expected) return { status: 407 };
    if (port === undefined) return { status: 403 };
    seen.push(`${method} ${target}`);
    return { port };
  };
  const server = createServer((incoming, outgoing) => {
    const url = URL.parse(incoming.url ?? '');
    const admitted = admit(incoming, `${url?.hostname}:${url?.port || 80}`);
    if ('port' in admitted) forward(incoming, outgoing, admitted.port);
    else outgoing.writeHead(admitted.status).end();
  });
  server.on('connect', (incoming: IncomingMessage, client: Socket) => {
    const admitted = admit(incoming, incoming.url ?? '');
    client.on('error', () => {});
    if ('status' in admitted) {
      client.end(`HTTP/1.1 ${admitted.status} Refused\r\ncontent-length: 0\r\n\r\n`);
      return;
    }
    const onward = connect(admitted.port, '127.0.0.1').on('error', () => client.destroy());
    client.on('close', () => onward.destroy()).write('HTTP/1.1 200 Connection established\r\n\r\n');
    client.pipe(onward).pipe(client);
  });
  const listening = await listen(server);
  return { ...listening, url: `http://127.0.0.1:${listening.port}`, seen };
}

export type StsReply = { readonly status: number; readonly body: string };

/** Its clock stands at the start of 2001, so a client that compares expirations with its own fails. */
export function startSts(answer: (form: URLSearchParams) => Promise<StsReply> | StsReply, tls?: Certificate): Promise<Listening> {
  const respond = async (incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> => {
    const { status, body } = await answer(new URLSearchParams(await text(incoming)));
    outgoing.writeHead(status, { date: new Date(STS_TIME_MS).toUTCString() }).end(body);
  };
  return serve((incoming, outgoing) => void respond(incoming, outgoing).catch(() => outgoing.destroy()), tls);
}

const STS_TIME_MS = Date.UTC(2001, 0);

/** `credentials`: the elements AccessKeyId, SecretAccessKey and SessionToken. */
export function granted(credentials: Readonly<Record<string, string>>, lifetimeMs: number): StsReply {
  const fields = { ...credentials, Expiration: new Date(STS_TIME_MS + lifetimeMs).toISOString() };
  const elements = Object.entries(fields).map(([name, value]) => `<${name}>${value}</${name}>`);
  const result = `<AssumeRoleWithWebIdentityResult><Credentials>${elements.join('')}</Credentials></AssumeRoleWithWebIdentityResult>`;
  const namespace = 'https://sts.amazonaws.com/doc/2011-06-15/';
  return { status: 200, body: `<AssumeRoleWithWebIdentityResponse xmlns="${namespace}">${result}</AssumeRoleWithWebIdentityResponse>` };
}

export function refused(status: number, code: string, message = 'Refused'): StsReply {
  return {
    status,
    body: `<ErrorResponse><Error><Type>Sender</Type><Code>${code}</Code><Message>${message}</Message></Error></ErrorResponse>`,
  };
}
