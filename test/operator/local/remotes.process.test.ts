/** The Secret of a remote in the file of `openlake up`: it reaches the nodes, survives restarts, and rotates in a running cluster. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { stringify } from 'yaml';
import { dataPaths } from '../../../operator/local/directory/paths.ts';
import { appliedRemotes } from '../../../operator/local/start/remotes.ts';
import { directory, openlake } from './openlake.ts';

const remotes = [{ name: 'origin', endpoint: 'http://127.0.0.1:9500', credentials: { secretRef: { name: 'keys' } } }];

test('the Secret of a remote is required, kept and rotated', async (context) => {
  const { data, file } = directory(context, ({ spec, pool }) => {
    Object.assign(spec, { remotes });
    Object.assign(pool, { nodes: { count: 2 }, erasure: { setSize: 2, parity: 1 } });
  });
  const cluster = readFileSync(file, 'utf8');
  const write = (secret: object): void =>
    writeFileSync(file, `${cluster}---\n${stringify({ apiVersion: 'v1', kind: 'Secret', metadata: { name: 'keys' }, ...secret })}`);
  const up = async (...args: string[]): Promise<string> => {
    const { code, output, errors } = await openlake('up', '--detach', '--data', data, ...args);
    assert.doesNotMatch(output + errors, /hidden-/);
    return `${code} ${output}${errors}`;
  };
  const keys = (): unknown => appliedRemotes(dataPaths(data)).map((remote) => [remote.secret_key, remote.session_token]);

  assert.match(await up('--file', file), /^1 .*remote origin: Secret keys does not exist\n.*further document/);
  assert.equal(existsSync(data), false);

  write({ stringData: { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'hidden-1', AWS_SESSION_TOKEN: 'token' } });
  assert.match(await up('--file', file), /^0 /);
  assert.deepEqual(keys(), [['hidden-1', 'token']]);
  assert.equal(statSync(path.join(data, 'secrets/keys/AWS_SECRET_ACCESS_KEY')).mode & 0o777, 0o600);
  assert.match(await up('--file', file), /^1 .*already/);

  write({ stringData: { AWS_ACCESS_KEY_ID: 'id' } });
  assert.match(await up('--file', file), /^1 .*key AWS_SECRET_ACCESS_KEY is missing/);
  write({ data: { AWS_ACCESS_KEY_ID: btoa('id\n'), AWS_SECRET_ACCESS_KEY: btoa('hidden-2\n') } });
  assert.match(await up('--file', file), /^0 the running cluster applies/);
  assert.deepEqual(keys(), [['hidden-2', undefined]]);

  for (const lost of [[], ['secrets', 'state.json']]) {
    await openlake('down', '--data', data);
    for (const name of lost) rmSync(path.join(data, name), { recursive: true });
    const printed = await up();
    assert.deepEqual([printed[0], printed.includes('remote origin keeps its previous settings')], ['0', lost.length > 0], printed);
    assert.deepEqual(keys(), [['hidden-2', undefined]]);
  }
});
