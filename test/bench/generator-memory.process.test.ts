/** The sweep of `openlake bench cluster` reaches its last step only while the rate grows, so this runs that step directly. */
import assert from 'node:assert/strict';
import { hash, X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { test } from 'node:test';
import { BATCH_KEYS, SMALL_BYTES } from '../../node/benchmark/contract.ts';
import { readBenchmarkOptions } from '../../node/benchmark/options.ts';
import { planBenchmark } from '../../node/benchmark/plan.ts';
import { rootSigner } from '../../node/generator/bucket.ts';
import { GeneratorProcess } from '../../node/generator/process.ts';
import { CertificateAuthority, placeCertificate } from '../certificates.ts';
import { waitForDrives } from '../cluster/four-nodes.ts';
import { rawClient } from '../cluster/signed-request.ts';
import { profiles } from '../node/benchmark/samples.ts';
import { clusterConfigs, NodeProcess, temporaryFolder, withoutTimeouts } from '../node/engine/node-process.ts';
import { MIB } from './memory/readings.ts';

const SHAPES = [
  { memoryBytes: 256 * MIB, cpus: 2 },
  { memoryBytes: 256 * MIB, cpus: 64 },
  { memoryBytes: 768 * MIB, cpus: 2 },
];

test('the most TLS connections that the plan allows fit into the memory of the load generator', async (context) => {
  using folder = temporaryFolder();
  const authority = new CertificateAuthority(folder.path, 'ca');
  const issued = authority.issue({ names: 'IP:127.0.0.1' });
  const { certificate_file, key_file } = placeCertificate(join(folder.path, 'tls'), { ...issued, ca: authority.pem });
  const [config = assert.fail('no node')] = await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4 });
  await using node = new NodeProcess(folder.path, { ...withoutTimeouts(config), s3_tls: { mode: 'accept', certificate_file, key_file } });
  await node.ready().then(() => waitForDrives(node));
  const signer = rootSigner(config);
  const keys = { AWS_ACCESS_KEY_ID: signer.accessKey, AWS_SECRET_ACCESS_KEY: signer.secretKey };
  using client = rawClient({ AWS_ENDPOINT_URL: `http://${config.listen.s3}`, ...keys });
  await client.send('PUT', '/small');
  await client.send('PUT', '/small/0000000000', { body: Buffer.alloc(SMALL_BYTES) });
  const reads = {
    ...signer,
    work: 'get',
    transport: 'http',
    endpoints: [config.listen.s3],
    certificateDigests: [hash('sha256', new X509Certificate(issued.certificate).raw)],
    bucket: 'small',
    prefix: '',
    objects: 1,
    sizeBytes: SMALL_BYTES,
    batchKeys: BATCH_KEYS,
    warmUpMs: 0,
    durationMs: 3000,
  } as const;

  for (const { memoryBytes, cpus } of SHAPES) {
    await context.test(`${memoryBytes / MIB} MiB and ${cpus} CPUs`, async (own) => {
      const nodes = profiles(() => ({ generatorMemoryBytes: memoryBytes, cpus }));
      const { maxConnections, threads } = planBenchmark(readBenchmarkOptions({}), nodes);
      const generator = new GeneratorProcess();
      own.after(() => generator.end());
      await generator.ready;
      const load = { ...reads, streams: maxConnections, threads: threads.get(0) ?? 0, startMs: Date.now() };
      const { requests, failures } = await generator.run({ load, memoryBytes });
      assert.deepEqual(failures, []);
      assert.ok(requests > 0);
    });
  }
});
