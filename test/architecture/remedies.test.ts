/** The sections of the troubleshooting page, and the reasons and metrics that they explain, have tests that carry out their remedies. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { anchorOf } from './anchors.ts';
import { REMEDIES } from './remedies.ts';
import { readSource } from './sources.ts';

const sections = readSource('docs/operating/troubleshooting.md')
  .split(/^## /m)
  .slice(1)
  .map((text) => ({ anchor: anchorOf(text.slice(0, text.indexOf('\n'))), text }));

/** The names from the code with which bullets and table rows begin, apart from a table's header. */
function leadingNames(text: string): readonly string[] {
  return [...text.matchAll(/^[|-] \**(`[^`]+`).*$(?!\n\|-)/gm)].map(([, name = '']) => name);
}

test('each section of the troubleshooting page has an entry, and each entry a section', () => {
  assert.deepEqual(new Set(Object.keys(REMEDIES)), new Set(sections.map(({ anchor }) => anchor)));
});

test('each reason or metric that has a row or a bullet has an entry, and the page still explains those that have one', () => {
  for (const { anchor, text } of sections) {
    const labeled = Object.keys(REMEDIES[anchor] ?? {}).flatMap((label) => label.match(/`[^`]+`/g) ?? []);
    const untested = leadingNames(text).filter((name) => !labeled.includes(name));
    const unexplained = labeled.filter((name) => !text.includes(name));
    assert.deepEqual({ untested, unexplained }, { untested: [], unexplained: [] }, anchor);
  }
});

test('every test that is named for a remedy exists', () => {
  const proofs = Object.values(REMEDIES).flatMap((remedies) => Object.values(remedies).flat());
  const missing = proofs.filter((proof) => !('neverRun' in proof) && !readSource(proof[0]).includes(proof[1]));
  assert.deepEqual(missing, []);
});
