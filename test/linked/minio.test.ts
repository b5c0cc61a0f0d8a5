/** The three modes of a link with MinIO as the remote, and TLS to it. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { LARGE_BYTES } from './bucket.ts';
import { fetchCases } from './fetch-cases.ts';
import { keysOf, Pair, remoteAt, secret, sideBySide, startLinkedCluster } from './linked-cluster.ts';
import { startMinioRemote } from './remotes.ts';
import { uploadCases } from './upload-cases.ts';

await using store = await startMinioRemote({ tls: true });
const { AWS_ENDPOINT_URL: endpoint = '', AWS_CA_BUNDLE: bundle = '' } = store.env;
const trusting = { caSecretRef: { name: 'ca' } };
await using linked = await startLinkedCluster(store, {
  remotes: [
    remoteAt('secure', endpoint, trusting),
    remoteAt('untrusted', endpoint),
    remoteAt('misnamed', endpoint.replace('127.0.0.1', 'localhost'), trusting),
    remoteAt('wrong-key', endpoint, { ...trusting, credentials: { secretRef: { name: 'wrong' } } }),
  ],
  secrets: [
    secret('ca', { 'ca.crt': readFileSync(bundle, 'utf8') }),
    secret('wrong', { ...keysOf(store.env), AWS_SECRET_ACCESS_KEY: 'not-the-secret' }),
  ],
});

await sideBySide('a link to MinIO', () => {
  uploadCases(linked);
  fetchCases(linked);

  test("objects travel both ways over TLS with the remote's own CA", async () => {
    const [theirs, ours] = [{ theirs: randomBytes(LARGE_BYTES) }, { ours: randomBytes(LARGE_BYTES), small: 'x' }];
    const pair = await Pair.create(linked, 'secure', theirs);
    await pair.run('link', ...pair.target('WriteBack', 'secure'));
    await pair.local.put(ours);
    await pair.run('flush');
    for (const bucket of [pair.local, pair.remote]) await bucket.assertHolds({ ...theirs, ...ours });
  });

  test('a link that cannot work is refused with its cause', async () => {
    const pair = await Pair.create(linked, 'unusable');
    const causes = { untrusted: /certificate/i, misnamed: /certificate/i, 'wrong-key': /SignatureDoesNotMatch/, undeclared: /undeclared/ };
    for (const [remote, cause] of Object.entries(causes)) {
      const message = await pair.refused('link', ...pair.target('Backup', remote));
      assert.match(message, cause);
      assert.doesNotMatch(message, /not-the-secret/);
    }
    assert.match(await pair.refused('link', '--to', 'secure/no-such-bucket', '--mode', 'Backup'), /NoSuchBucket/);
  });
});
