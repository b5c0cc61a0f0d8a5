/** The API server's view of other projects' resources in the manual, the examples and the chart, with those projects' own CRDs. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { KubernetesObject } from '@kubernetes/client-node';
import { readSource, sourceFiles } from '../architecture/sources.ts';
import { certificateDefinitions, monitoringDefinitions, platformDefinitions } from '../provision/kube-definitions.mjs';
import { objectsOf } from './helm.ts';
import { sharedControlPlane } from './shared.ts';

/** Groups of Kubernetes itself have no dot, or end in k8s.io. */
const OTHER_PROJECT = /^(?!openlake\.dev\/|.*\bk8s\.io\/)[^/]+\.[^/]+\//;
/** test/gitops applies those of Argo CD and Flux to their controllers. GKE generates the CRD of BackendConfig at run time. */
const LEFT_OUT = /^(argoproj\.io|\w+\.toolkit\.fluxcd\.io|cloud\.google\.com)\//;

/** In blocks of YAML, and in here-documents, whose shell variables are names. */
function manifestsOf(page: string): readonly string[] {
  const blocks = [...page.matchAll(/^```yaml\n(.*?)^```$/gms)].map(([, text = '']) => text);
  const documents = [...page.matchAll(/<<END\n(.*?)^END$/gms)].map(([, text = '']) => text.replaceAll('$', ''));
  return [...blocks, ...documents].filter((text) => /^apiVersion:/m.test(text));
}

test("other projects' resources are valid by their CRDs", async () => {
  const files = sourceFiles(/^(docs\/.*\.md|helm\/examples\/.*\.yaml|test\/fixtures\/chart\/every-option\.yaml)$/);
  const objects = files
    .flatMap((file) => (file.endsWith('.md') ? manifestsOf(readSource(file)) : [readSource(file)]))
    .flatMap((text) => objectsOf(text) as readonly KubernetesObject[])
    .filter(({ apiVersion = '' }) => OTHER_PROJECT.test(apiVersion) && !LEFT_OUT.test(apiVersion));
  const kinds = new Set(objects.map(({ kind }) => kind));
  for (const kind of ['Certificate', 'NodePool', 'PrometheusRule', 'SecurityContextConstraints']) assert.ok(kinds.has(kind), kind);

  const plane = await sharedControlPlane();
  const definitions = [...certificateDefinitions(), ...monitoringDefinitions(), ...platformDefinitions()];
  await plane.kubectlMust('apply', '--server-side', ...definitions.flatMap((file) => ['-f', file]));
  await plane.waitForCrds();
  const items = objects.map((object) => ({ ...object, metadata: { ...object.metadata, namespace: 'default' } }));
  const list = join(plane.folder, 'third-party.json');
  writeFileSync(list, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  const created = await plane.kubectlMust('create', '--dry-run=server', '--validate=strict', '--warnings-as-errors', '-f', list);
  assert.equal(created.trim().split('\n').length, items.length);
});
