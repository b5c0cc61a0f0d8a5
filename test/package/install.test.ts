/**
 * OpenLake outside of its checkout: installed into an empty folder, from what npm packs and from a git address, it stores an object there.
 * What cargo compiled for the checkout serves both.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { npmCache } from '../provision/npm-cache.mjs';
import { outside, root, storeObject } from './outside.ts';

/** People's folders have spaces. */
const base = mkdtempSync(join(tmpdir(), 'openlake outside '));
after(() => rmSync(base, { recursive: true, force: true }));

/** By the environment, so that it also applies to the npm that prepares a Git dependency. */
const OFFLINE = { npm_config_offline: 'true', npm_config_cache: npmCache, npm_config_audit: 'false', npm_config_fund: 'false' };

const checkout = outside(root);

test('the package that npm makes of the checkout runs in an empty folder', async () => {
  await checkout.run('npm', 'pack', '--pack-destination', base);
  const file = readdirSync(base).find((name) => name.endsWith('.tgz'));
  assert.ok(file !== undefined);

  const user = outside(join(base, 'from a file'), OFFLINE);
  await user.run('npm', 'install', join(base, file));
  const content = readdirSync(join(user.folder, 'node_modules', 'openlake'), { recursive: true, encoding: 'utf8' });
  assert.deepEqual(
    content.filter((name) => /\.ts$|tests?\b|\btarget\//.test(name)),
    [],
    'the package holds what only a checkout needs',
  );
  assert.ok(content.includes('LICENSE'));
  const commands = [...(await user.run('npx', 'openlake', '--help')).matchAll(/^ {2}([a-z]+) /gm)].map(([, name = '']) => name);
  assert.ok(commands.includes('user'), commands.join());
  for (const name of commands) assert.match(await user.run('npx', 'openlake', name, '--help'), /\w/, `the package lacks ${name}`);
  await storeObject(user);
});

test('a git address installs in an empty folder; the data plane is compiled by the first start, into the cache', async () => {
  // The working tree as it is, committed to a repository of its own.
  const repository = join(base, 'repository');
  const git = (...args: readonly string[]): Promise<string> =>
    checkout.run('git', `--git-dir=${repository}`, `--work-tree=${root}`, ...args);
  await git('init', '--quiet');
  await git('add', '--all');
  await git('-c', 'user.name=test', '-c', 'user.email=test@example.com', 'commit', '--quiet', '--message', 'As it is');

  const cache = join(base, 'cache');
  const user = outside(join(base, 'from git'), {
    ...OFFLINE,
    XDG_CACHE_HOME: cache,
    CARGO_TARGET_DIR: process.env['CARGO_TARGET_DIR'] ?? join(root, 'native', 'target'),
    OPENLAKE_TARGET_PREPARED: '1',
  });
  await user.run('npm', 'install', `git+${pathToFileURL(repository).href}`);
  // Cargo goes by the time of files, which npm sets to now; their content is what the checkout's data plane was compiled from.
  await checkout.run('node', 'native/build.mjs');
  await user.run('find', 'node_modules/openlake/native', '-type', 'f', '-exec', 'touch', '--date=2000-01-01', '{}', '+');
  await storeObject(user);
  assert.equal(readdirSync(join(cache, 'openlake')).filter((name) => name.endsWith('.node')).length, 1);
});
