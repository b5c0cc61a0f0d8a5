/** The files of a release that name images: the charts, install.yaml and the examples. push.sh points them to a registry. */
import { copyFileSync, cpSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseDocument, stringify } from 'yaml';
import { outputOf, type Workspace } from './workspace.ts';

/** The default of the chart and the CRD. */
export const PLACEHOLDER_REGISTRY = 'your-registry.invalid/openlake';

/**
 * It holds the master keys. It stays in install.yaml, or a tool that prunes would delete it at an upgrade. The label has the API server refuse
 * its deletion (templates/deletion-policy.yaml). Storage pods use the host network and host paths.
 */
const NAMESPACE = {
  apiVersion: 'v1',
  kind: 'Namespace',
  metadata: {
    name: 'openlake',
    labels: { 'pod-security.kubernetes.io/enforce': 'privileged', 'openlake.dev/protected': 'true' },
    annotations: { 'argocd.argoproj.io/sync-options': 'Prune=false,Delete=false', 'kustomize.toolkit.fluxcd.io/prune': 'disabled' },
  },
};

/** The text of install.yaml. `helm` is the folder of the charts. */
export function installManifests(helm: string): string {
  return stringify(NAMESPACE) + readFileSync(join(helm, 'manifests/operator.yaml'), 'utf8');
}

function withNodeImage(path: string): string {
  const document = parseDocument(readFileSync(path, 'utf8'));
  document.setIn(['spec', 'image', 'repository'], `${PLACEHOLDER_REGISTRY}/node`);
  return document.toString({ lineWidth: 0, flowCollectionPadding: false });
}

export function writeKubernetesFiles(workspace: Workspace): void {
  const { source, files } = workspace;
  const helm = join(source, 'helm');
  using cluster = mkdtempDisposableSync(join(tmpdir(), 'openlake-chart-'));
  cpSync(join(helm, 'cluster'), cluster.path, { recursive: true });
  writeFileSync(join(cluster.path, 'values.yaml'), withNodeImage(join(cluster.path, 'values.yaml')));
  outputOf(workspace, 'helm', 'package', join(helm, 'operator'), cluster.path, '--destination', files);
  writeFileSync(join(files, 'install.yaml'), installManifests(helm));
  for (const name of ['trial.yaml', 'one-node.yaml']) writeFileSync(join(files, name), withNodeImage(join(helm, 'examples', name)));
  copyFileSync(join(helm, 'examples/trial-team.yaml'), join(files, 'trial-team.yaml'));
  for (const name of ['push.sh', 'README.md']) copyFileSync(join(helm, 'release', name), join(files, name));
}
