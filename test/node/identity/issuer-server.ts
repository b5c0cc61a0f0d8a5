/** An OpenID provider of a test: over HTTPS at 127.0.0.1, with a certificate of the test's own CA. */
import { once } from 'node:events';
import { createServer } from 'node:https';
import { CertificateAuthority } from '../../certificates.ts';
import { listen } from '../listen.ts';
import { type TokenMaker, tokenMaker } from './web-token-maker.ts';

export type IssuerServer = TokenMaker &
  AsyncDisposable & {
    readonly url: string;
    /** Its own; it sends that of the CA, too. */
    readonly certificate: string;
    /** The file with the CA certificate. */
    readonly ca: string;
    /** Paths that were asked for. */
    readonly asked: readonly string[];
  };

/** `documents`: what it answers instead, by path. It never ends the document `hang`. */
export async function issuerServer(folder: string, documents: Readonly<Record<string, string>> = {}): Promise<IssuerServer> {
  const ca = new CertificateAuthority(folder, 'issuer');
  const { certificate, key } = ca.issue({ names: 'IP:127.0.0.1' });
  const asked: string[] = [];
  const server = createServer({ cert: [certificate, ca.pem].join('\n'), key }, (request, reply) => {
    asked.push(request.url ?? '');
    const document = { ...usual, ...documents }[request.url ?? ''];
    reply.writeHead(document === undefined ? 404 : 200, { 'content-type': 'application/json' });
    if (document === 'hang') reply.write(' ');
    else reply.end(document);
  });
  const url = `https://127.0.0.1:${await listen(server)}`;
  const maker = await tokenMaker(url);
  const usual: Readonly<Record<string, string>> = {
    '/.well-known/openid-configuration': JSON.stringify({ issuer: url, jwks_uri: `${url}/keys` }),
    '/keys': maker.keys,
  };
  const close = async (): Promise<void> => {
    server.closeAllConnections();
    await once(server.close(), 'close');
  };
  return { ...maker, url, certificate, ca: ca.file, asked, [Symbol.asyncDispose]: close };
}
