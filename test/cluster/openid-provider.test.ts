/** Users log in to Dex, a real OpenID provider, and assume a role with their tokens, using the commands in docs/operating/users.md. */

import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { CreateBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { CertificateAuthority } from '../certificates.ts';
import { clusterConfigs, NodeProcess, temporaryFolder, until } from '../node/engine/node-process.ts';
import { dex } from '../provision/openid-provider.mjs';
import { reservePort } from '../support/ports.ts';
import { answersOf, awsShell, commandsOf, keysIn } from './users-page.ts';

const PASSWORD = 'correct horse';
/** The same as Dex has it: bcrypt. */
const HASH = '$2a$10$DDtv/jnZ5Ya22DlU/XGz7O1uC4Hs05YbTS/M73QcDv4CUcXOTTqEK';
const CLIENT = { id: 'openlake', secret: 'of the client' };

type Provider = AsyncDisposable & {
  readonly url: string;
  /** Logs a user in, and returns the ID token. */
  readonly logIn: (email: string) => Promise<string>;
};

/** Dex with two users, at 127.0.0.1, with a certificate signed by this CA. */
async function startDex(folder: string, ca: CertificateAuthority): Promise<Provider> {
  const port = await reservePort();
  const url = `https://127.0.0.1:${port}/dex`;
  const { certificate, key } = ca.issue({ names: 'IP:127.0.0.1' });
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
    staticClients: [{ ...CLIENT, name: 'OpenLake', redirectURIs: ['http://127.0.0.1/'] }],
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

test('a Dex user gets the credentials of a role', { skip: dex === undefined && 'Dex is not built, as that takes Go' }, async () => {
  using folder = temporaryFolder();
  const ca = new CertificateAuthority(folder.path, 'own');
  await using provider = await startDex(folder.path, ca);
  const configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  await using stack = new AsyncDisposableStack();
  const nodes = configs.map((config) => stack.use(new NodeProcess(folder.path, config)));
  await Promise.all(nodes.map((node) => node.ready()));
  const [config] = configs;
  const [root] = config?.credentials ?? [];
  assert.ok(config !== undefined && root !== undefined);
  for (const command of [new CreateBucketCommand({ Bucket: 'models' }), new PutObjectCommand({ Bucket: 'models', Key: 'k', Body: 'x' })]) {
    assert.equal(await answersOf([config], root, (client) => client.send(command as PutObjectCommand)), 'done');
  }

  writeFileSync(join(folder.path, 'ca.pem'), ca.pem);
  const shell = awsShell(folder.path, config);
  const [make = '', take = ''] = commandsOf('Single sign-on with OIDC').split(/^(?=aws sts assume-role-with)/m);
  await shell(make.replace('https://dex.example.com', provider.url));
  const account = (await shell('echo "$account"')).trim();
  const logIn = async (email: string): Promise<string> => {
    writeFileSync(join(folder.path, 'token'), await provider.logIn(email));
    return await shell(`USER=me account=${account}\n${take}`, {});
  };
  const keys = keysIn(await logIn('alice@example.com'));
  assert.match(keys.access_key, /^ASIA/);
  const shown = await shell('aws s3 cp s3://models/k -; aws sts get-caller-identity --query Arn --output text', keys);
  assert.equal(shown.trim(), `xarn:aws:sts::${account}:assumed-role/analyst/me`);
  await assert.rejects(
    shell('echo y | aws s3 cp - s3://models/k', keys),
    /because no identity-based policy allows the s3:PutObject action/,
  );
  await assert.rejects(logIn('eve@example.org'), /Not authorized to perform sts:AssumeRoleWithWebIdentity/);
});
