/** Policies that require encryption, as AWS documents them, with the AWS CLI's single-part uploads, multipart uploads and copies. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, test } from 'node:test';
import { signedHeaders } from '../../../node/client/sign-request.ts';
import { makeMasterKey } from '../../../node/config/master-keys.ts';
import type { NodeConfig } from '../../../node/config/schema.ts';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../node/engine/node-process.ts';
import { pythonFolder } from '../../provision/python-clients.mjs';
import { runProgram } from '../cluster.ts';

const MIB = 1024 ** 2;
const HEADER = 's3:x-amz-server-side-encryption';
const folder = temporaryFolder();
const small = path.join(folder.path, 'small');
/** The AWS CLI sends it in three parts. */
const large = path.join(folder.path, 'large');
const customerKey = path.join(folder.path, 'customer-key');
const withCustomerKey = ['--sse-c', 'AES256', '--sse-c-key', `fileb://${customerKey}`];
let config: NodeConfig;
let node: NodeProcess;

before(async () => {
  writeFileSync(small, 'text');
  writeFileSync(large, randomBytes(20 * MIB));
  writeFileSync(customerKey, randomBytes(32));
  const [made] = await clusterConfigs(folder.path, { nodes: 1, drivesPerNode: 4 });
  config = { ...(made as NodeConfig), encryption: { keys: [makeMasterKey('first')] } };
  node = new NodeProcess(folder.path, config);
  await node.ready();
  assert.equal(await aws('s3', 'mb', 's3://models'), '');
  assert.equal(await aws('s3', 'cp', small, 's3://models/source'), '');
});
after(async () => {
  await node?.[Symbol.asyncDispose]();
  folder[Symbol.dispose]();
});

/** Runs the AWS CLI. Returns its error; empty if there was none. */
async function aws(...args: readonly string[]): Promise<string> {
  const { code, stderr } = await runProgram(path.join(pythonFolder, 'bin/aws'), {
    args,
    env: {
      AWS_ENDPOINT_URL: `http://${config.listen.s3}`,
      AWS_ACCESS_KEY_ID: config.credentials[0]?.access_key ?? '',
      AWS_SECRET_ACCESS_KEY: config.credentials[0]?.secret_key ?? '',
      AWS_REGION: config.cluster.region,
      AWS_EC2_METADATA_DISABLED: 'true',
      AWS_CONFIG_FILE: '/dev/null',
      AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
    },
  });
  return code === 0 ? '' : stderr;
}

const uploads = { Principal: '*', Action: 's3:PutObject', Resource: 'arn:aws:s3:::models/*' };

/** Denies uploads under each of the conditions. */
async function deny(...conditions: readonly object[]): Promise<void> {
  await decree(...conditions.map((Condition) => ({ ...uploads, Effect: 'Deny', Condition })));
}

async function decree(...Statement: readonly object[]): Promise<void> {
  const policy = JSON.stringify({ Version: '2012-10-17', Statement });
  assert.equal(await aws('s3api', 'put-bucket-policy', '--bucket', 'models', '--policy', policy), '');
}

/** Uploads a small file and a large one, and copies an object, each with these options. */
async function checkUploads(expected: 'stored' | 'refused', ...options: readonly string[]): Promise<void> {
  for (const source of [small, large, 's3://models/source']) {
    const name = `s3://models/${path.basename(source)}-copy`;
    const error = await aws('s3', 'cp', source, name, ...options);
    const what = `${source} ${options.join(' ')}: ${error}`;
    if (expected === 'refused') assert.match(error, /AccessDenied.*explicit deny in a resource-based policy/, what);
    else assert.equal(error, '', what);
  }
  if (expected === 'refused') return;
  const back = path.join(folder.path, 'back');
  const key = options.includes('--sse-c') ? withCustomerKey : [];
  assert.equal(await aws('s3', 'cp', 's3://models/large-copy', back, ...key), '');
  assert.ok(readFileSync(back).equals(readFileSync(large)));
}

test('uploads that do not ask for encryption are refused, and those that do are stored', async () => {
  await deny({ StringNotEquals: { [HEADER]: 'AES256' } }, { Null: { [HEADER]: 'true' } });
  await checkUploads('refused');
  await checkUploads('stored', '--sse', 'AES256');
  await deny({ StringNotEquals: { [HEADER]: 'aws:kms' } });
  await checkUploads('refused', '--sse', 'AES256');
});

test('a policy denies SSE-C, or requires it', async () => {
  const algorithm = `${HEADER}-customer-algorithm`;
  await deny({ Null: { [algorithm]: 'false' } });
  await checkUploads('refused', ...withCustomerKey);
  await checkUploads('stored');
  await deny({ Null: { [algorithm]: 'true' } });
  await checkUploads('refused');
  await checkUploads('stored', ...withCustomerKey);
});

test('no empty header passes for encryption, and no other request for a part of an upload', async () => {
  await decree({ ...uploads, Effect: 'Allow' }, { ...uploads, Effect: 'Deny', Condition: { Null: { [HEADER]: 'true' } } });
  const send = async (method: string, query: string, headers: Readonly<Record<string, string>>): Promise<number> => {
    const reply = await fetch(`http://${config.listen.s3}/models/new?${query}`, { method, headers });
    await reply.arrayBuffer();
    return reply.status;
  };
  const header = 'x-amz-server-side-encryption';
  assert.equal(await send('PUT', '', { [header]: 'AES256' }), 200);
  assert.equal(await send('PUT', '', { [header]: '' }), 403);
  assert.equal(await send('PUT', 'uploadId=1', {}), 405);
  // This is CreateMultipartUpload, despite the upload ID.
  const query = 'uploadId=1&uploads=';
  const place = { host: config.listen.s3, method: 'POST', path: '/models/new', query, body: '', service: 's3', nowMs: Date.now() } as const;
  const { access_key: accessKey = '', secret_key: secretKey = '' } = config.credentials[0] ?? {};
  assert.equal(await send('POST', query, signedHeaders({ accessKey, secretKey, region: config.cluster.region }, place)), 403);
});
