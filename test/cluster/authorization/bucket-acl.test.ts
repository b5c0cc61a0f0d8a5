/**
 * Bucket ACLs and object ownership across a cluster: a change through one node applies on all, and exactly one of two conflicting changes
 * succeeds.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  CreateBucketCommand,
  DeleteBucketOwnershipControlsCommand,
  GetBucketAclCommand,
  GetBucketOwnershipControlsCommand,
  PutBucketAclCommand,
  PutBucketOwnershipControlsCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import { clusterConfigs, NodeProcess, temporaryFolder } from '../../node/engine/node-process.ts';

const Bucket = 'shared';
const ROUNDS = 10;

const allow = (ObjectOwnership: 'BucketOwnerEnforced' | 'BucketOwnerPreferred'): PutBucketOwnershipControlsCommand =>
  new PutBucketOwnershipControlsCommand({ Bucket, OwnershipControls: { Rules: [{ ObjectOwnership }] } });
const list = (ACL: 'private' | 'public-read'): PutBucketAclCommand => new PutBucketAclCommand({ Bucket, ACL });

/** The permissions in the list, and the ownership or the error code if there is none. */
async function get(client: S3Client): Promise<readonly (string | undefined)[]> {
  const { Grants = [] } = await client.send(new GetBucketAclCommand({ Bucket }));
  const controls = client.send(new GetBucketOwnershipControlsCommand({ Bucket }));
  const ownership = await controls
    .then(({ OwnershipControls: found }) => found?.Rules?.[0]?.ObjectOwnership)
    .catch((error: Error) => error.name);
  return [...Grants.map(({ Grantee, Permission }) => `${Grantee?.Type} ${Permission}`), ownership];
}

test('ACL and ownership of a bucket are the same on all nodes, and never contradict each other', async () => {
  using folder = temporaryFolder();
  const configs = await clusterConfigs(folder.path, { nodes: 4, drivesPerNode: 1 });
  await using stack = new AsyncDisposableStack();
  const nodes = configs.map((config) => stack.use(new NodeProcess(folder.path, config)));
  await Promise.all(nodes.map((node) => node.ready()));
  const clients = nodes.map((node) => stack.adopt(node.client(), (client) => client.destroy()));
  const [first, second] = clients;
  assert.ok(first !== undefined && second !== undefined);
  const allSay = async (...words: readonly string[]): Promise<void> => {
    assert.deepEqual(await Promise.all(clients.map(get)), Array(clients.length).fill(words));
    // Without a key.
    const lists = await Promise.all(configs.map(({ listen }) => fetch(`http://${listen.s3}/${Bucket}`).then(({ status }) => status)));
    assert.deepEqual(lists, Array(configs.length).fill(words.includes('Group READ') ? 200 : 403));
  };

  await first.send(new CreateBucketCommand({ Bucket, ObjectOwnership: 'BucketOwnerPreferred', ACL: 'public-read' }));
  await allSay('CanonicalUser FULL_CONTROL', 'Group READ', 'BucketOwnerPreferred');
  const { Owner, Grants } = await second.send(new GetBucketAclCommand({ Bucket }));
  const more = {
    Grantee: { Type: 'Group', URI: 'http://acs.amazonaws.com/groups/global/AuthenticatedUsers' },
    Permission: 'WRITE',
  } as const;
  await second.send(new PutBucketAclCommand({ Bucket, AccessControlPolicy: { Owner, Grants: [...(Grants ?? []), more] } }));
  await allSay('CanonicalUser FULL_CONTROL', 'Group READ', 'Group WRITE', 'BucketOwnerPreferred');
  await first.send(new DeleteBucketOwnershipControlsCommand({ Bucket }));
  await allSay('CanonicalUser FULL_CONTROL', 'Group READ', 'Group WRITE', 'OwnershipControlsNotFoundError');

  for (let round = 0; round < ROUNDS; round += 1) {
    await second.send(allow('BucketOwnerPreferred'));
    await first.send(list('private'));
    const outcomes = await Promise.allSettled([first.send(list('public-read')), second.send(allow('BucketOwnerEnforced'))]);
    const [isPublic, isEnforced] = outcomes.map(({ status }) => status === 'fulfilled');
    assert.notEqual(isPublic, isEnforced, `round ${round}: ${JSON.stringify(outcomes)}`);
    if (isPublic) await allSay('CanonicalUser FULL_CONTROL', 'Group READ', 'BucketOwnerPreferred');
    else await allSay('CanonicalUser FULL_CONTROL', 'BucketOwnerEnforced');
  }
});
