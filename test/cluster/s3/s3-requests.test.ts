/** What S3 does around its object operations: signatures, parameters, encryption, ACLs, lifecycle headers and logs. With boto3. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { makeMasterKey } from '../../../node/config/master-keys.ts';
import { pythonFolder } from '../../provision/python-clients.mjs';
import { runProgram } from '../cluster.ts';
import { type FourNodes, fourNodes } from '../four-nodes.ts';

let cluster: FourNodes;

before(async () => {
  const log = { level: 'info', access_log: 'changes', access_log_bucket: 'audit', delivery_seconds: 1 } as const;
  cluster = await fourNodes({ encryption: { keys: [makeMasterKey('first')] }, log });
});
after(() => cluster?.[Symbol.asyncDispose]());

for (const [name, promise] of [
  ['temporary_urls', 'presigned URLs of both versions work with temporary credentials'],
  ['unknown_parameters', 'reads ignore unknown parameters, which change no authorization'],
  ['anonymous_forms', 'a form without a signature is authorized like an anonymous PUT'],
  ['customer_objects', 'an SSE-C object reveals no hash without its key'],
  ['customer_uploads', 'an SSE-C upload reveals no hash without its key'],
  ['initiators', 'an upload names its initiator, who may list and abort it unless that is denied'],
  ['refused_by_s3', 'what S3 refuses is refused, with a message that fits the bucket'],
  ['expiration', 'responses report when lifecycle rules expire an object or abort an upload'],
  ['bucket_logs', "a bucket's log names each object that was read, written or deleted, and no secret"],
  ['access_log', "the cluster's access log reaches only the bucket that the root user created for it"],
] as const) {
  test(promise, async () => {
    const args = [join(import.meta.dirname, '../clients/s3_requests.py'), name];
    const logFile = join(cluster.folder, 'first-node.log');
    const copyLog = (): void => writeFileSync(logFile, cluster.nodes[0]?.log ?? '');
    copyLog();
    const copying = setInterval(copyLog, 100);
    const env = { ...cluster.envOf(cluster.root), NODE_LOG: logFile, OTHER_ENDPOINT: `http://${cluster.configs[1]?.listen.s3}` };
    const { code, stdout, stderr } = await runProgram(join(pythonFolder, 'bin/python'), { args, env }).finally(() =>
      clearInterval(copying),
    );
    assert.equal(code, 0, stdout + stderr);
  });
}
