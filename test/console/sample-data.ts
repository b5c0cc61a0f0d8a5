/** Buckets, objects and identities such as a machine learning team has, for screenshots. */
import assert from 'node:assert/strict';
import { crc32, deflateSync } from 'node:zlib';
import {
  AddUserToGroupCommand,
  AttachGroupPolicyCommand,
  CreateGroupCommand,
  CreatePolicyCommand,
  CreateRoleCommand,
} from '@aws-sdk/client-iam';
import { CreateBucketCommand, GetObjectCommand, PutBucketVersioningCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { STATUS_ACTION } from '../../node/cluster-api/contract.ts';
import { openlake } from '../cluster/cluster.ts';
import { waitForValue } from '../support/wait.ts';
import type { ConsoleRig } from './browser.ts';

const HIDDEN_SIZE = 256;

const chunk = (type: string, data: Buffer): Buffer => {
  const bytes = Buffer.concat([Buffer.alloc(4), Buffer.from(type), data, Buffer.alloc(4)]);
  bytes.writeUInt32BE(data.length);
  bytes.writeUInt32BE(crc32(bytes.subarray(4, -4)), bytes.length - 4);
  return bytes;
};

/** A color gradient, in 8-bit RGB. */
export function png(width: number, height: number): Buffer {
  const header = Buffer.from([0, 0, 0, 0, 0, 0, 0, 0, 8, 2, 0, 0, 0]);
  header.writeUInt32BE(width);
  header.writeUInt32BE(height, 4);
  const pixel = (x: number, y: number): number[] => [(x * 160) / width, 110 + 60 * Math.sin(x / 50 + y / 30), 240 - (y * 70) / height];
  const rows = Array.from({ length: height }, (_, y) => Buffer.from([0, ...Array.from({ length: width }, (__, x) => pixel(x, y)).flat()]));
  const signature = Buffer.from('89504e470d0a1a0a', 'hex');
  return Buffer.concat([signature, chunk('IHDR', header), chunk('IDAT', deflateSync(Buffer.concat(rows))), chunk('IEND', Buffer.alloc(0))]);
}

function safetensors(layers: number): Buffer {
  const parts = ['self_attn.q_proj', 'self_attn.k_proj', 'self_attn.v_proj', 'mlp.up_proj'];
  const names = Array.from({ length: layers }, (_, layer) => parts.map((part) => `model.layers.${layer}.${part}.weight`)).flat();
  const bytes = 2 * HIDDEN_SIZE ** 2;
  const tensors = names.map((name, index) => [
    name,
    { dtype: 'BF16', shape: [HIDDEN_SIZE, HIDDEN_SIZE], data_offsets: [index * bytes, (index + 1) * bytes] },
  ]);
  const header = Buffer.from(JSON.stringify({ __metadata__: { format: 'pt' }, ...Object.fromEntries(tensors) }));
  const length = Buffer.alloc(8);
  length.writeBigUInt64LE(BigInt(header.length));
  return Buffer.concat([length, header, Buffer.alloc(names.length * bytes)]);
}

async function addBuckets({ s3, cluster }: ConsoleRig): Promise<void> {
  const put = (Bucket: string, Key: string, Body: string | Buffer, ContentType = 'application/octet-stream') =>
    s3.send(new PutObjectCommand({ Bucket, Key, Body, ContentType }));
  for (const Bucket of ['checkpoints', 'datasets', 'models']) await s3.send(new CreateBucketCommand({ Bucket }));
  await s3.send(new PutBucketVersioningCommand({ Bucket: 'models', VersioningConfiguration: { Status: 'Enabled' } }));
  assert.equal((await openlake(['bucket', 'checkpoints', '--max-bytes', '64MiB'], cluster.env)).code, 0);
  // A new cluster refuses cache buckets until every node has announced that it supports them.
  const createCache = () => openlake(['bucket', 'kv-cache', '--cache', '256MiB', '--max-age', '1h'], cluster.env);
  await waitForValue('the cache bucket', createCache, ({ code }) => code === 0);

  for (const layers of [2, 4, 6]) {
    const config = { model_type: 'llama', hidden_size: HIDDEN_SIZE, num_hidden_layers: layers, torch_dtype: 'bfloat16' };
    await put('models', 'ranker/config.json', JSON.stringify(config, null, 2), 'application/json');
  }
  await put('models', 'ranker/model.safetensors', safetensors(6));
  await put('models', 'ranker/README.md', '# Ranker\n\nOrders search results by relevance.\n', 'text/markdown');
  await put('models', 'ranker/attention.png', png(480, 300), 'image/png');
  for (const name of ['embedder', 'summarizer']) await put('models', `${name}/model.safetensors`, safetensors(2));
  for (let index = 0; index < 12; index += 1) {
    await put('checkpoints', `run-42/step-${(index + 1) * 500}.pt`, Buffer.alloc(3 << 20));
    await put('datasets', `web-text/shard-${String(index).padStart(5, '0')}.tar`, Buffer.alloc(900_000 + index * 31_337));
    await put('kv-cache', `block-${index}`, Buffer.alloc(1 << 20));
  }
  for (let index = 0; index < 14; index += 1) {
    // The last two are misses.
    const block = await s3.send(new GetObjectCommand({ Bucket: 'kv-cache', Key: `block-${index}` })).catch(() => undefined);
    await block?.Body?.transformToByteArray();
  }
}

const policy = (statement: object): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', ...statement }] }, null, 2);

async function addIdentities({ iam, createUser }: ConsoleRig): Promise<void> {
  const writeCheckpoints = { Action: ['s3:GetObject', 's3:PutObject'], Resource: 'arn:aws:s3:::checkpoints/*' };
  await createUser('alice', [writeCheckpoints]);
  await createUser('bob', []);
  await createUser('on-call', [{ Action: STATUS_ACTION, Resource: '*' }]);
  const GroupName = 'researchers';
  await iam.send(new CreateGroupCommand({ GroupName }));
  await iam.send(new AttachGroupPolicyCommand({ GroupName, PolicyArn: 'arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess' }));
  for (const UserName of ['alice', 'bob']) await iam.send(new AddUserToGroupCommand({ GroupName, UserName }));
  const created = await iam.send(new CreatePolicyCommand({ PolicyName: 'write-checkpoints', PolicyDocument: policy(writeCheckpoints) }));
  const account = created.Policy?.Arn?.split(':')[4];
  const AssumeRolePolicyDocument = policy({ Action: 'sts:AssumeRole', Principal: { AWS: `arn:aws:iam::${account}:root` } });
  await iam.send(new CreateRoleCommand({ RoleName: 'trainer', AssumeRolePolicyDocument }));
}

export async function addSampleData(rig: ConsoleRig): Promise<void> {
  await addBuckets(rig);
  await addIdentities(rig);
}
