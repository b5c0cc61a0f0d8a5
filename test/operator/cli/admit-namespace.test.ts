/** How `kubectl openlake enable` makes a cluster admit a namespace. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ClusterSpec } from '../../../operator/api/cluster.ts';
import { admitNamespace } from '../../../operator/cli/kube/admit-namespace.ts';

type Allowed = ClusterSpec['allowedNamespaces'];

const matchLabels = { tenant: 'true' };
const named = (...values: string[]) => ({ matchExpressions: [{ key: 'kubernetes.io/metadata.name', operator: 'In' as const, values }] });
const admit = (allowed: Allowed, labels = {}): unknown => admitNamespace(allowed, { name: 'vision', labels });

test('a closed cluster admits only the named namespace, whatever selector it had left unused', () => {
  const closed: readonly Allowed[] = [{ from: 'Same' }, { from: 'Same', selector: { matchLabels } }, { from: 'Selector' }];
  for (const allowed of closed) assert.deepEqual(admit(allowed), { kind: 'possible', labels: {}, selector: named('vision') });
});

test('a list of names grows once, and labels go on the namespace', () => {
  assert.deepEqual(admit({ from: 'Selector', selector: { matchLabels, ...named('speech') } }), {
    kind: 'possible',
    labels: matchLabels,
    selector: { matchLabels, ...named('speech', 'vision') },
  });
  const open: readonly Allowed[] = [{ from: 'All' }, { from: 'Selector', selector: {} }, { from: 'Selector', selector: named('vision') }];
  for (const allowed of open) assert.deepEqual(admit(allowed), { kind: 'possible', labels: {}, selector: undefined });
});

test('no label is overwritten or guessed, and no exclusion is lifted', () => {
  assert.deepEqual(admit({ from: 'Selector', selector: { matchLabels } }, { tenant: 'false' }), {
    kind: 'refused',
    mismatch: 'label tenant is false, not true',
  });
  for (const expression of [
    { key: 'team', operator: 'Exists' as const },
    { key: 'kubernetes.io/metadata.name', operator: 'NotIn' as const, values: ['vision'] },
  ])
    assert.partialDeepStrictEqual(admit({ from: 'Selector', selector: { matchExpressions: [expression] } }), { kind: 'refused' });
});
