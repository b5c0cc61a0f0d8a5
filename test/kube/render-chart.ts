/**
 * Renders the operator's chart with Helm: the plain manifests, and for the tests the chart with every option set.
 *
 *     node test/kube/render-chart.ts        part of `npm run generate`
 */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { toolPath } from '../provision/kubernetes.mjs';
import { helmMust, operatorChart, root } from './helm.ts';

/** Renders the operator's chart with these arguments of `helm template`. */
export const render = (...args: readonly string[]): Promise<string> =>
  helmMust('template', 'openlake-operator', operatorChart, '--namespace', 'openlake', ...args);

/** Path, relative to the root, and text of every rendered file. */
export async function renderedFiles(): Promise<ReadonlyMap<string, string>> {
  const everyOption = ['--values', join(root, 'test/kube/chart-values.yaml'), '--set', 'crds.enabled=false'];
  const texts = new Map([
    ['helm/manifests/operator.yaml', await render('--set', 'deletionProtection=true')],
    ['test/fixtures/chart/every-option.yaml', await render(...everyOption)],
  ]);
  return new Map([...texts].map(([path, text]) => [path, text.replace(/ +$/gm, '')]));
}

if (import.meta.main) {
  if (existsSync(toolPath('helm'))) for (const [path, text] of await renderedFiles()) writeFileSync(join(root, path), text);
  else
    console.log(
      'The chart was not rendered, as Helm is not installed. This matters only after changes of its templates or values: ' +
        'node test/provision/kubernetes.mjs',
    );
}
