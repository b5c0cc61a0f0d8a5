/** Generated files are what `npm run generate` writes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { chartFiles } from '../../helm/generate.ts';
import { crdFiles } from '../../operator/api/crd.ts';
import { referencePage } from '../../operator/api/reference-page.ts';
import { readSource, sourceFiles } from './sources.ts';
import { versionFiles } from './version-files.ts';

const FIELDS = 'docs/reference/custom-resources.md';

test('custom resources, the page of their fields and the chart are as generated', () => {
  const generated = new Map([...crdFiles(), [FIELDS, referencePage(readSource(FIELDS))], ...chartFiles()]);
  const outdated = [...generated].filter(([path, text]) => readSource(path) !== text).map(([path]) => path);
  assert.deepEqual(outdated, [], 'run: npm run generate');
});

test('the chart holds no custom resource that is not in crds/', () => {
  const inChart = sourceFiles(/^helm\/operator\/files\/crds\//);
  assert.deepEqual(
    inChart.filter((path) => !chartFiles().has(path)),
    [],
  );
});

test('crates, charts, images, examples and pages name the version of package.json', () => {
  const outdated = [...versionFiles()].filter(([path, text]) => readSource(path) !== text).map(([path]) => path);
  assert.deepEqual(outdated, [], 'run: npm run generate');
});
