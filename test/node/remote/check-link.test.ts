/** Who may link what. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RemoteConfig } from '../../../node/config/remotes.ts';
import { checkLink, type Linker, type LinkTarget } from '../../../node/remote/check-link.ts';

const allow: RemoteConfig['allow'] = [
  { namespace: 'vision', bucket: 'corp', prefix: 'vision', modes: ['ReadOnly'] },
  { namespace: 'speech', bucket: 'corp' },
];
const remotes: readonly RemoteConfig[] = [{ name: 'aws', allow }, { name: 'minio' }];
const root = { namespace: undefined, isRoot: true };

function outcome(change: Partial<LinkTarget>, linker: Linker): string {
  const checked = checkLink(remotes, { remote: 'aws', bucket: 'corp', prefix: 'vision/', mode: 'ReadOnly', ...change }, linker);
  return checked.kind === 'ok' ? checked.remote.name : `${checked.code}: ${checked.message}`;
}

test('a bucket of a namespace needs a rule that contains the link, even for the root user', () => {
  for (const isRoot of [true, false]) {
    const vision = { namespace: 'vision', isRoot };
    assert.equal(outcome({}, vision), 'aws');
    assert.equal(outcome({ prefix: 'vision/a/' }, vision), 'aws');
    assert.equal(outcome({ prefix: '', mode: 'WriteBack' }, { namespace: 'speech', isRoot }), 'aws');
    for (const change of [{ prefix: '' }, { prefix: 'vision2/' }, { bucket: 'corp2' }, { mode: 'WriteBack' }] as const) {
      assert.match(outcome(change, vision), /^AccessDenied: .* namespace vision to link .*: it allows corp\/vision\/ \(ReadOnly\)$/);
    }
    assert.match(outcome({ remote: 'minio' }, vision), /^AccessDenied: .*no allow rule/);
    assert.match(outcome({}, { namespace: 'other', isRoot }), /^AccessDenied: .*no allow rule/);
  }
});

test('only the root user links other buckets', () => {
  assert.equal(outcome({ remote: 'minio', bucket: 'Old_Name' }, root), 'minio');
  assert.match(outcome({}, { namespace: undefined, isRoot: false }), /^AccessDenied: Only the root user/);
});

test('an invalid target is refused', () => {
  assert.match(outcome({ remote: 'gcs' }, root), /^InvalidArgument: The remote "gcs" is not declared: expected one of aws, minio$/);
  for (const bucket of ['', '..', 'corp/vision', 'a@b', 'corp\n', 'corp?x']) {
    assert.match(outcome({ bucket }, root), /^InvalidArgument: The remote bucket/);
  }
  for (const prefix of ['vision/../', './', 'vision/..\\x/', 'vision', 'a\n/', `${'ä'.repeat(256)}/`]) {
    assert.match(outcome({ prefix }, root), /^InvalidArgument: The prefix/);
  }
});
