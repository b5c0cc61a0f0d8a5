/** Detects optional features of the Kubernetes cluster. Every pass repeats this, because Kubernetes may have been upgraded. */
import type { Platform } from '../desired/platform.ts';
import type { KubeClient } from '../kube/client.ts';
import { isForbidden, isNotFound, unless } from '../kube/errors.ts';
import { getObject } from '../kube/patch.ts';
import { resources } from '../kube/resources.ts';

/**
 * The first minor version of Kubernetes 1 in which `trafficDistribution: PreferSameNode` is enabled by default (KEP-3015: alpha in 1.33,
 * beta in 1.34). An older API server refuses a Service with this value, or does not know the field.
 */
const PREFERS_SAME_NODE_SINCE = 34;
const UNAVAILABLE = [isNotFound, isForbidden];

/** `priorityClass` is the one that the operator's chart creates for storage pods. Pods that name a missing class are rejected. */
export async function observePlatform(client: KubeClient, priorityClass: string | undefined): Promise<Platform> {
  const [minor, hasCertManager, hasClass] = await Promise.all([
    minorVersion(client),
    servesCertificates(client),
    priorityClass !== undefined && hasPriorityClass(client, priorityClass),
  ]);
  return { prefersSameNode: minor >= PREFERS_SAME_NODE_SINCE, priorityClass: hasClass ? priorityClass : undefined, hasCertManager };
}

/** 0 if the server does not report it. Some providers write `34+`. */
async function minorVersion(client: KubeClient): Promise<number> {
  const version = await unless(UNAVAILABLE, client.request({ method: 'GET', path: '/version' }));
  return Number.parseInt((version as { readonly minor?: string } | undefined)?.minor ?? '', 10) || 0;
}

/** Whether the API server serves cert-manager's resources. Discovery needs no permission. */
async function servesCertificates(client: KubeClient): Promise<boolean> {
  return (await unless(UNAVAILABLE, client.request({ method: 'GET', path: `/apis/${resources.certificates.apiVersion}` }))) !== undefined;
}

async function hasPriorityClass(client: KubeClient, name: string): Promise<boolean> {
  return (await unless(UNAVAILABLE, getObject(client, resources.priorityClasses, { namespace: undefined, name }))) !== undefined;
}
