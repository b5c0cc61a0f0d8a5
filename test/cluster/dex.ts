/** Dex, a real OpenID provider, for tests of single sign-on. */

import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { type CertificateAuthority, P256 } from '../certificates.ts';
import { until } from '../node/engine/node-process.ts';
import { dex } from '../provision/openid-provider.mjs';
import { reservePort } from '../support/ports.ts';

export const needsDex = { skip: dex === undefined && 'Dex is not built, as that takes Go' };

export const PASSWORD = 'correct horse';
/** The same as Dex has it: bcrypt. */
const HASH = '$2a$10$DDtv/jnZ5Ya22DlU/XGz7O1uC4Hs05YbTS/M73QcDv4CUcXOTTqEK';
const CLIENT = { id: 'openlake', secret: 'of the client' };

type Provider = AsyncDisposable & {
  readonly url: string;
  /** Logs a user in, and returns the ID token. */
  readonly logIn: (email: string) => Promise<string>;
};

/** Dex with two users, at 127.0.0.1, with a certificate signed by this CA. The client `console` has no secret. */
export async function startDex(
  folder: string,
  ca: CertificateAuthority,
  options: { port?: number; consoleOrigin?: string } = {},
): Promise<Provider> {
  const { port = await reservePort(), consoleOrigin = 'http://127.0.0.1' } = options;
  const url = `https://127.0.0.1:${port}/dex`;
  const { certificate, key } = ca.issue({ names: 'IP:127.0.0.1', key: P256 });
  const files = { tlsCert: join(folder, 'dex.crt'), tlsKey: join(folder, 'dex.key') };
  writeFileSync(files.tlsCert, `${certificate}\n${ca.pem}`);
  writeFileSync(files.tlsKey, key);
  const staticPasswords = ['alice@example.com', 'eve@example.org'].map((email) => {
    return { email, hash: HASH, username: email, userID: email };
  });
  const config = {
    issuer: url,
    storage: { type: 'memory' },
    web: { https: `127.0.0.1:${port}`, ...files },
    oauth2: { passwordConnector: 'local', skipApprovalScreen: true },
    staticClients: [
      { ...CLIENT, name: 'OpenLake', redirectURIs: ['http://127.0.0.1/'] },
      { id: 'console', name: 'Console', public: true, redirectURIs: [`${consoleOrigin}/oidc/callback`] },
    ],
    enablePasswordDB: true,
    staticPasswords,
  };
  // YAML is a superset of JSON.
  writeFileSync(join(folder, 'dex.yaml'), JSON.stringify(config));
  const child: ChildProcess = spawn(dex ?? '', ['serve', join(folder, 'dex.yaml')], { stdio: ['ignore', 'inherit', 'inherit'] });
  const ask = async (path: string, form?: URLSearchParams): Promise<string> => {
    const asked = request(`${url}${path}`, { method: form === undefined ? 'GET' : 'POST', ca: ca.pem, agent: false });
    asked.setHeader('content-type', 'application/x-www-form-urlencoded');
    asked.end(form?.toString());
    const [reply] = await once(asked, 'response');
    return await text(reply);
  };
  const close = async (): Promise<void> => {
    if (child.exitCode === null && child.kill()) await once(child, 'exit');
  };
  const isThere = async (): Promise<boolean> => (await ask('/.well-known/openid-configuration').catch(() => '')).includes(url);
  await until(isThere, 'Dex').catch(async (error: unknown) => {
    await close();
    throw error;
  });
  const logIn = async (username: string): Promise<string> => {
    const secrets = { client_id: CLIENT.id, client_secret: CLIENT.secret, username, password: PASSWORD };
    const reply = await ask('/token', new URLSearchParams({ grant_type: 'password', scope: 'openid email', ...secrets }));
    const { id_token: token } = JSON.parse(reply) as { readonly id_token?: string };
    assert.ok(token !== undefined, reply);
    return token;
  };
  return { url, logIn, [Symbol.asyncDispose]: close };
}
