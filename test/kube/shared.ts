/** The control plane that all tests of a process share, with our CRD installed. It ends after the last test. */

import { join } from 'node:path';
import { after } from 'node:test';
import { type ControlPlane, startControlPlane } from './control-plane.ts';

export const root: string = join(import.meta.dirname, '..', '..');

const CRDS = ['openlakeclusters', 'openlakebuckets', 'openlakeusers'];

let plane: Promise<ControlPlane> | undefined;

async function start(): Promise<ControlPlane> {
  const started = await startControlPlane();
  try {
    await started.kubectlMust('apply', '--server-side', ...CRDS.flatMap((name) => ['-f', join(root, `crds/openlake.dev_${name}.yaml`)]));
    await started.waitForCrds();
  } catch (error) {
    await started[Symbol.asyncDispose]();
    throw error;
  }
  return started;
}

/** The first call starts the control plane. */
export function sharedControlPlane(): Promise<ControlPlane> {
  plane ??= start();
  return plane;
}

after(async () => {
  await (await plane?.catch(() => undefined))?.[Symbol.asyncDispose]();
});

let namespaces = 0;

/** Makes a namespace for a test, with a level of Pod Security. Storage pods need `privileged`. */
export async function createNamespace(control: ControlPlane, level: 'privileged' | 'baseline' = 'privileged'): Promise<string> {
  const name = `test-${process.pid}-${(namespaces += 1)}`;
  await control.admin.must('POST', '/api/v1/namespaces', {
    body: { apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels: { 'pod-security.kubernetes.io/enforce': level } } },
  });
  return name;
}
