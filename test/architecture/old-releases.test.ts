/** Releases before the oldest supported one are named only in the changelog, the upgrade guide and the descriptions of stored formats. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isTooOld } from '../../node/text/release.ts';
import { readSource, sourceFiles } from './sources.ts';

const TEXTS = /^(docs\/.*\.md|[A-Z]+\.md|(node|operator|helm|crds)\/.*)$/;

const EXEMPT: ReadonlySet<string> = new Set([
  'CHANGELOG.md',
  'docs/operating/upgrading.md',
  // These describe or read what old releases stored.
  'docs/internals/linked-buckets.md',
  'docs/internals/on-disk-format.md',
  'node/engine/addon.generated.ts',
  'node/layout/quorum.ts',
  'node/text/link-options.ts',
  'operator/desired/layout.ts',
  'operator/tenants/access/user-goal.ts',
  'operator/tenants/bucket/marks.ts',
]);

/** Every release so far has ended in `.0`. Addresses and the versions of packages, as in `name@0.2.0`, do not count. */
const oldReleasesIn = (line: string): readonly string[] => (line.match(/(?<![\w.@=^])0\.[1-9]\d*\.0(?!\.?\d)/g) ?? []).filter(isTooOld);

test('no other page, message or comment names an old release', () => {
  const paths = sourceFiles(TEXTS).filter((path) => !EXEMPT.has(path));
  const found = paths.flatMap((path) =>
    readSource(path)
      .split('\n')
      .flatMap((line, index) => oldReleasesIn(line).map((release) => `${path}:${index + 1}: ${release}`)),
  );
  assert.deepEqual(found, []);
});

test('the check finds releases, and no addresses', () => {
  assert.deepEqual(oldReleasesIn('Nodes of 0.4.0, 0.6.0 or 0.32.0 in 10.2.0.0/16 and at 0.0.0.0, up to 0.5.0.'), ['0.4.0', '0.5.0']);
});
