/** No request grants indirectly what the caller's policies deny directly. Against real nodes, with boto3. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { makeMasterKey } from '../../../node/config/master-keys.ts';
import { pythonFolder } from '../../provision/python-clients.mjs';
import { runProgram } from '../cluster.ts';
import { type FourNodes, fourNodes } from '../four-nodes.ts';

let cluster: FourNodes;

before(async () => {
  cluster = await fourNodes({ encryption: { keys: [makeMasterKey('first')] } });
});
after(() => cluster?.[Symbol.asyncDispose]());

for (const [name, promise] of [
  ['new_buckets', 'the permission to create buckets changes no existing bucket'],
  ['urls_of_version_2', 'a presigned URL is good for its own operation alone'],
  ['sessions_in_urls', 'temporary credentials cannot get further ones, also with their token in the URL'],
  ['written_once', 'a policy that demands If-None-Match lets nothing be overwritten'],
  ['kinds_of_signatures', 'policies can distinguish forms and Signature Version 2 from other requests'],
  ['copied_tags', 'a copy gets the tags of its source only if the caller may read and write tags'],
  ['expected_owner', 'the owner of a bucket is identified by the account ID'],
  ['encrypted_by_a_copy', 'a copy onto itself gives an object the encryption of its bucket'],
  ['reserved_names', 'a logging target or a copy source cannot name the record of an access key'],
  ['fields_of_forms', 'a form, a presigned URL and a copy are evaluated on what they store'],
  ['tags_in_batches', 'a batch delete evaluates the tags of a user as a single delete does'],
] as const) {
  test(promise, async () => {
    const args = [join(import.meta.dirname, '../clients/indirect_rights.py'), name];
    const { code, stdout, stderr } = await runProgram(join(pythonFolder, 'bin/python'), { args, env: cluster.envOf(cluster.root) });
    assert.equal(code, 0, stdout + stderr);
  });
}
