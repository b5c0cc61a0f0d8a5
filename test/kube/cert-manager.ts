/** cert-manager on the control plane of the tests: its resources for all, its controllers for one namespace. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { KubernetesObject } from '@kubernetes/client-node';
import { certManager } from '../provision/cert-manager.mjs';
import { certificateDefinitions } from '../provision/kube-definitions.mjs';
import type { ControlPlane } from './control-plane.ts';
import { type Service, startService } from './service.ts';

export type Certificate = KubernetesObject & {
  readonly status?: { readonly revision?: number; readonly conditions?: readonly { readonly type: string; readonly status: string }[] };
};

export async function defineCertificates(plane: ControlPlane): Promise<void> {
  const files = certificateDefinitions().flatMap((file) => ['-f', file]);
  await plane.kubectlMust('apply', '--server-side', ...files);
  await plane.waitForCrds();
}

/** Removes the definitions, with all certificates. */
export async function forgetCertificates(plane: ControlPlane): Promise<void> {
  await plane.kubectl('delete', '--ignore-not-found', ...certificateDefinitions().flatMap((file) => ['-f', file]));
}

export function startCertManager(plane: ControlPlane, namespace: string): Service {
  if (!existsSync(certManager)) throw new Error('cert-manager is not built: run node test/provision/cert-manager.mjs');
  const logFile = join(plane.folder, `cert-manager-${namespace}.log`);
  return startService('cert-manager', { command: certManager, args: [plane.adminKubeconfig, namespace], logFile });
}

const pathOf = (namespace: string, name = ''): string => `/apis/cert-manager.io/v1/namespaces/${namespace}/certificates/${name}`;

export async function listCertificates(plane: ControlPlane, namespace: string): Promise<readonly Certificate[]> {
  return (await plane.admin.must<{ items: Certificate[] }>('GET', pathOf(namespace))).items;
}

/** Triggers an early renewal of a certificate, as `cmctl renew` does. Resolves when that is done. */
export async function renewCertificate(plane: ControlPlane, at: { readonly namespace: string; readonly name: string }): Promise<void> {
  const path = pathOf(at.namespace, at.name);
  const { status = {} } = await plane.admin.must<Certificate>('GET', path);
  const issuing = {
    type: 'Issuing',
    status: 'True',
    reason: 'ManuallyTriggered',
    message: '',
    lastTransitionTime: new Date().toISOString(),
  };
  const others = (status.conditions ?? []).filter(({ type }) => type !== 'Issuing');
  const body = { status: { conditions: [...others, issuing] } };
  await plane.admin.must('PATCH', `${path}/status`, { type: 'merge-patch', body });
  const next = `jsonpath={.status.revision}=${(status.revision ?? 0) + 1}`;
  await plane.kubectlMust('wait', `--for=${next}`, '--timeout=120s', '-n', at.namespace, `certificate/${at.name}`);
}
