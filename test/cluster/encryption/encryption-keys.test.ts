/** Sources of encryption keys: a new cluster gets a master key automatically, running nodes rotate to another, and Vault if available. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { makeMasterKey } from '../../../node/config/master-keys.ts';
import { noVault, ROOT_TOKEN, startVault } from '../../node/kms/vault-server.ts';
import { startCluster, type TestCluster } from '../cluster.ts';

const README = join(import.meta.dirname, '..', '..', '..', 'README.md');
const text = readFileSync(README, 'utf8');

/** Changes the configurations of all running nodes, and waits until they log the reload. */
async function configure(
  cluster: TestCluster,
  nodes: readonly { readonly name: string }[],
  change: (toml: string) => string,
): Promise<void> {
  for (const { name } of nodes) {
    const file = join(cluster.dataFolder, name, 'config', `${name}.toml`);
    const taken = (): number => cluster.log(name).split('live=encryption.').length;
    const before = taken();
    writeFileSync(`${file}.new`, change(readFileSync(file, 'utf8')), { mode: 0o600 });
    renameSync(`${file}.new`, file);
    for (let look = 0; taken() === before; look += 1) {
      assert.ok(look < 600, `${name} did not take its new configuration:\n${cluster.log(name).slice(-2000)}`);
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }
}

test('objects are encrypted with the keys that nodes are given', async (context) => {
  await using cluster = await startCluster();
  const { nodes } = await cluster.waitHealthy();
  await cluster.awsMust('s3', 'mb', 's3://safe');
  const put = (key: string, ...words: readonly string[]): ReturnType<TestCluster['aws']> =>
    cluster.aws('s3api', 'put-object', '--bucket', 'safe', '--key', key, '--body', README, ...words);
  const everyNodeReads = async (key: string): Promise<void> => {
    for (const { endpoints } of nodes)
      assert.equal(await cluster.awsMust('s3', 'cp', `s3://safe/${key}`, '-', '--endpoint-url', endpoints.s3), text);
  };

  await context.test('without any set-up', async () => {
    const done = await put('first', '--server-side-encryption', 'AES256');
    assert.equal(done.code, 0, done.stderr);
    await everyNodeReads('first');
  });

  await context.test('with a new master key, in addition to the old one', async () => {
    const key = makeMasterKey('next');
    await configure(cluster, nodes, (toml) => toml.replace(/^keys = \[ ?("[^"]+") ?\]$/m, `keys = [$1, "${key}"]`));
    await configure(cluster, nodes, (toml) => toml.replace(/^keys = \[("[^"]+"), ("[^"]+")\]$/m, 'keys = [$2, $1]'));
    assert.equal((await put('second', '--server-side-encryption', 'AES256')).code, 0);
    await everyNodeReads('second');
    await everyNodeReads('first');
    // Without the new one, only what it encrypted can't be read.
    await configure(cluster, nodes, (toml) => toml.replace(/^keys = \["[^"]+", /m, 'keys = ['));
    await everyNodeReads('first');
    const refused = await cluster.aws('s3api', 'get-object', '--bucket', 'safe', '--key', 'second', '/dev/null');
    assert.match(refused.stderr, /ServiceUnavailable.*master key "next"/s);
  });

  await context.test('of a Vault', { skip: noVault ?? false }, async () => {
    const kms = ['--server-side-encryption', 'aws:kms'];
    assert.match((await put('third', ...kms)).stderr, /NotImplemented/);
    await using vault = await startVault();
    await vault.call('POST', 'transit/keys/models', {});
    const table = `[encryption.kms]\naddress = "${vault.address}"\nkey = "models"\ntoken = "${ROOT_TOKEN}"\n`;
    await configure(cluster, nodes, (toml) => `${toml}\n${table}`);
    const done = await put('third', ...kms);
    assert.equal(done.code, 0, done.stderr);
    assert.deepEqual([/"SSEKMSKeyId": "models"/.test(done.stdout), /"ServerSideEncryption": "aws:kms"/.test(done.stdout)], [true, true]);
    await everyNodeReads('third');
    const md5 = createHash('md5').update(text).digest('hex');
    assert.ok(!done.stdout.includes(md5), 'the ETag is not the MD5');
    const copy = await cluster.awsMust('s3api', 'copy-object', '--bucket', 'safe', '--key', 'plain', '--copy-source', 'safe/third');
    assert.ok(copy.includes(md5), copy);
    for (const operation of ['head-object', 'create-multipart-upload']) {
      const asked = operation === 'head-object' ? [] : kms;
      assert.match(await cluster.awsMust('s3api', operation, '--bucket', 'safe', '--key', 'third', ...asked), /"SSEKMSKeyId": "models"/);
    }
    assert.match((await put('fourth', ...kms, '--ssekms-key-id', 'missing')).stderr, /KMS\.NotFoundException/);
    const rule = { ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: 'models' } };
    const setting = ['--server-side-encryption-configuration', JSON.stringify({ Rules: [rule] })];
    await cluster.awsMust('s3api', 'put-bucket-encryption', '--bucket', 'safe', ...setting);
    assert.match((await put('fifth')).stdout, /"SSEKMSKeyId": "models"/);
    await everyNodeReads('fifth');
    await vault.call('PUT', 'sys/seal');
    await everyNodeReads('fifth');
  });
});
