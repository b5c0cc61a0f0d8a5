/** Creation tokens on the real data plane: retries of interrupted creations, and many creations at once. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startEngine } from '../../../node/engine/engine.ts';
import { engineConfig } from '../../../node/engine/engine-config.ts';
import type { Primitives } from '../../../node/engine/primitives.ts';
import { nodeTables } from '../../../node/main/node-tables.ts';
import { s3Router } from '../../../node/s3/router.ts';
import { clusterConfigs, temporaryFolder, withoutTimeouts } from '../engine/node-process.ts';
import { failing } from './faulty-primitives.ts';
import { controlRequest } from './s3-fixture.ts';

/** The bucket, its creator, its namespace, and the removal of the token. */
const WRITES = 4;

async function create(bucket: string, primitives: Primitives, more = ''): Promise<string> {
  const service = { primitives, region: 'r', owner: { id: 'o', displayName: 'o' } };
  const body = `<BucketNamespace><Name>red</Name><Create>true</Create>${more}</BucketNamespace>`;
  return (await s3Router(service, () => undefined)(controlRequest('PUT', `/${bucket}?namespace`, { body }))).body;
}

test('creations for a namespace succeed at their retry, and beside each other', async () => {
  using folder = temporaryFolder();
  const [config = assert.fail()] = (await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4 })).map((one) => withoutTimeouts(one));
  await using engine = await startEngine({
    config: engineConfig(config),
    tables: nodeTables(config),
    handlers: () => ({ request: () => assert.fail('no client sends a request') }),
    onNotice: () => undefined,
    onFault: (_request, error) => assert.fail(String(error)),
  });
  await engine.join();
  const { primitives } = engine;

  const names = Array.from({ length: 64 }, (_, index) => `team-${index}`);
  assert.deepEqual(new Set(await Promise.all(names.map((name) => create(name, primitives)))), new Set(['']));

  for (const [kind, more] of Object.entries({ durable: '', cache: '<CacheMaxBytes>1MiB</CacheMaxBytes>' }))
    for (let write = 0; write < WRITES; write += 1) {
      const bucket = `${kind}-${write}`;
      await create(bucket, failing(primitives, { write, takesEffect: true, isCrash: true }).primitives, more);
      assert.equal(await create(bucket, primitives, more), '', bucket);
      assert.equal((await primitives.readBucketSettings(bucket, 'namespace'))?.text, 'red', bucket);
    }

  const [own, other] = [
    { bucket: 'raced', token: 'own' },
    { bucket: 'raced', token: 'other' },
  ];
  await primitives.beginCreation(own, undefined);
  await primitives.writeVersioning('raced', 'Enabled');
  await primitives.endCreation(other);
  assert.equal(await primitives.hasCreationToken(own), true, 'other changes of the record keep the token');
  await primitives.deleteBucket('raced');
  await primitives.beginCreation(other, undefined);
  assert.equal(await primitives.addCreationSetting(own, 'namespace', 'red'), false);
  assert.equal(await primitives.readBucketSettings('raced', 'namespace'), undefined);
  await primitives.endCreation({ bucket: 'raced' });
  assert.equal(await primitives.hasCreationToken(other), false);
});
