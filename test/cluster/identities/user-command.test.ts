/** `openlake user`, `key` and `policy` against real nodes: what they create, show and delete, and the effect on all nodes. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { CreateBucketCommand, ListObjectsV2Command } from '@aws-sdk/client-s3';
import { NodeProcess, until } from '../../node/engine/node-process.ts';
import { exportedKeys, type FourNodes, fourNodes } from '../four-nodes.ts';
import { answersOf, awsShell, commandsOf, type Keys, keysIn } from '../users-page.ts';

const LIST = { Effect: 'Allow', Action: 's3:ListBucket', Resource: 'arn:aws:s3:::models' };
let cluster: FourNodes;

before(async () => {
  cluster = await fourNodes();
  await answersOf([cluster.config], cluster.root, (client) => client.send(new CreateBucketCommand({ Bucket: 'models' })));
});
after(() => cluster?.[Symbol.asyncDispose]());

const run = (...words: readonly string[]): Promise<string> => cluster.run(...words);
const listsAs = (keys: Keys, configs = cluster.configs): Promise<string> =>
  answersOf(configs, keys, (client) => client.send(new ListObjectsV2Command({ Bucket: 'models' })));

/** As PowerShell saves it. */
function policyFile(name: string, statement: object): string {
  const file = join(cluster.folder, name);
  const text = JSON.stringify({ Version: '2012-10-17', Statement: [statement] }, undefined, 2).replaceAll('\n', '\r\n');
  writeFileSync(file, `\ufeff${text}`, 'utf16le');
  return file;
}

test('a user is made with policies and a key, shown, and removed with all of them', async () => {
  const file = policyFile('own.json', { Effect: 'Allow', Action: 'iam:GetUser', Resource: '*' });
  assert.match(
    await run('user', 'bob', '--create', '--policy', 'None'),
    /^1 openlake user: policy None does not exist: expected .*AmazonS3ReadOnlyAccess/,
  );
  const bob = exportedKeys(await run('user', 'bob', '--create', '--policy', file, '--policy', 'AmazonS3ReadOnlyAccess'));
  assert.equal(await listsAs(bob), 'done');
  const table = `0 USER  KEYS                  GROUPS  POLICIES\nbob   ${bob.access_key}  -       own, AmazonS3ReadOnlyAccess`;
  assert.equal(await run('user'), table);
  assert.equal(await run('policy', 'own', '--detach', 'user/bob'), '0');
  assert.equal(await run('user'), table.replace('own, ', ''));
  assert.match(await run('user', 'bob', '--new-key'), /^0 export/);
  assert.equal(await run('user', 'bob', '--delete-key', bob.access_key), '0');
  assert.equal(await listsAs(bob), 'InvalidAccessKeyId');
  assert.equal(await run('user', 'bob', '--delete'), '0');
  assert.equal(await run('user', '--json'), '0 {"users":[]}');
  assert.match(await run('user', 'bob'), /^1 openlake user: .*404 NoSuchEntity: The user with name bob cannot be found/);
  assert.match(await run('user', 'bob', '--create', '--delete'), /^2 openlake user: --create cannot be combined with --delete/);
});

test('a policy is written, given to a group, replaced any number of times, and removed', async () => {
  const carol = exportedKeys(await run('user', 'carol', '--create', '--group', 'vision'));
  assert.equal(await listsAs(carol), 'AccessDenied');
  assert.equal(await run('policy', 'lists', '--file', policyFile('a.json', LIST), '--attach', 'group/vision'), '0');
  assert.equal(await listsAs(carol), 'done');
  assert.deepEqual(JSON.parse((await run('policy', 'lists')).slice(2)).Statement, [LIST]);
  for (const Effect of ['Deny', 'Allow', 'Deny', 'Allow', 'Deny', 'Allow']) {
    assert.equal(await run('policy', 'lists', '--file', policyFile('a.json', { ...LIST, Effect })), '0');
    assert.equal(await listsAs(carol), Effect === 'Deny' ? 'AccessDenied' : 'done');
  }
  assert.match(await run('policy'), /\nlists +v7 +group\/vision$/m);
  assert.match(await run('policy', 'lists', '--file', policyFile('a.json', { ...LIST, Effect: 'Permit' })), /^1 .*MalformedPolicyDocument/);
  assert.match(await run('policy', 'lists', '--delete'), /^1 .*expected --detach group\/vision first/);
  assert.match(await run('policy', 'lists', '--attach', 'carol'), /^2 .*--attach is 'carol': expected user\/NAME/);
  assert.equal(await run('user', 'carol', '--leave-group', 'vision'), '0');
  assert.equal(await listsAs(carol), 'AccessDenied');
  assert.equal(await run('policy', 'lists', '--detach', 'group/vision', '--delete'), '0');
  assert.match(await run('policy', 'lists'), /^1 .*policy lists does not exist/);
});

test('a rotated key works for its grace period, then all nodes reject it and its temporary credentials', async () => {
  const first = exportedKeys(await run('user', 'dave', '--create', '--policy', 'AmazonS3ReadOnlyAccess'));
  const session = keysIn(await awsShell(cluster.folder, cluster.config)('aws sts get-session-token', first));
  const second = exportedKeys(await run('key', 'dave', '--rotate', '--expires', '2099-01-31'));
  assert.deepEqual([await listsAs(first), await listsAs(session), await listsAs(second)], ['done', 'done', 'done']);
  assert.match(await run('key', 'dave', '--rotate'), /^1 .*dave has the access keys .*: delete one of them first/);
  assert.equal(await run('key', 'dave', '--enable', first.access_key, '--expires', '10s'), '0');
  await until(async () => (await listsAs(first)) === 'InvalidAccessKeyId', 'the key expired');
  assert.deepEqual([await listsAs(session), await listsAs(second)], ['InvalidAccessKeyId', 'done']);
  const shown = await run('key', 'dave');
  assert.match(shown, new RegExp(`${first.access_key} +Expired `));
  assert.match(shown, new RegExp(`${second.access_key} +Active +\\S+ +2099-01-31T00:00:00Z +20`));

  assert.equal(await run('key', 'dave', '--disable', second.access_key), '0');
  assert.equal(await listsAs(second), 'InvalidAccessKeyId');
  assert.equal(await run('key', 'dave', '--enable', second.access_key), '0');
  assert.equal(await listsAs(second), 'done');
  const third = exportedKeys(await run('key', 'dave', '--rotate', '--grace', '0s'));
  assert.deepEqual([await listsAs(second), await listsAs(third)], ['InvalidAccessKeyId', 'done']);
  assert.match(
    await run('key', 'dave', '--create', '--expires', '2001-01-01'),
    /^1 .*Expiration is 2001-01-01T00:00:00Z, expected a time after/,
  );
  assert.match(
    await run('key', 'dave', '--create', '--expires', '31.1.2099'),
    /^2 .*--expires is '31.1.2099': expected something like 90d/,
  );
});

/** Begins with an empty line. */
const prefixPolicy = (prefix: string): string =>
  `\n${JSON.stringify({ Version: '2012-10-17', Statement: [{ ...LIST, Condition: { StringLike: { 's3:prefix': prefix } } }] })}`;

test('files and options are read as people write them, and none is skipped silently', async () => {
  const write = (name: string, content: string | Buffer): string => {
    writeFileSync(join(cluster.folder, name), content);
    return join(cluster.folder, name);
  };
  const fay = exportedKeys(await run('user', 'fay', '--create', '--policy', write('read models.json', prefixPolicy('日本/*'))));
  const list = new ListObjectsV2Command({ Bucket: 'models', Prefix: '日本/' });
  assert.equal(await answersOf([cluster.config], fay, (client) => client.send(list)), 'done');
  const answers = await Promise.all([
    run('policy', 'p', '--file', write('ansi.json', Buffer.from(prefixPolicy('büro/*'), 'latin1'))),
    run('policy', 'p', '--file', write('empty.json', '\n')),
    run('key', 'fay', '--disable', 'A', '--disable', 'B'),
    run('key', 'fay', '--create', '--expires', '1 year'),
  ]);
  const expected = [
    /^2 .*ansi.json: line 2 is not UTF-8/,
    /^2 .*empty.json is empty/,
    /^2 .*--disable can be given only once/,
    /# expires at/,
  ];
  for (const [index, answer] of expected.entries()) assert.match(answers[index] ?? '', answer);
});

test('the commands of the page on users work', async () => {
  policyFile('models.json', LIST);
  const program = `openlake() { "${process.execPath}" "${join(import.meta.dirname, '../../../operator/cli/main.ts')}" "$@"; }`;
  const output = await awsShell(cluster.folder, cluster.config)(`${program}\n${commandsOf('The openlake CLI')}`);
  assert.match(output, /\nmodels +v1 +group\/vision\n/);
});

test('users are intact after all nodes were killed, and one of them has not come back', async () => {
  const [kept, ended] = [
    exportedKeys(await run('user', 'erin', '--create', '--policy', 'AmazonS3ReadOnlyAccess')),
    exportedKeys(await run('key', 'erin', '--create')),
  ];
  const known = await run('user');
  await Promise.all(cluster.nodes.map((node) => node.end('SIGKILL')));
  await using stack = new AsyncDisposableStack();
  const configs = cluster.configs.slice(0, 3).map((config) => ({ ...config, cluster: { ...config.cluster, bootstrap: false } }));
  await Promise.all(configs.map((config) => stack.use(new NodeProcess(cluster.folder, config)).ready()));
  assert.equal(await run('user'), known);
  assert.equal(await run('key', 'erin', '--delete', ended.access_key), '0');
  assert.deepEqual([await listsAs(kept, configs), await listsAs(ended, configs)], ['done', 'InvalidAccessKeyId']);
});
