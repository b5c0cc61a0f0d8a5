/** The step for the Service on the storage network. It runs early, so that its endpoints follow the pods while other steps are blocked. */
import { isForName } from '../../../node/tls/certificate-names.ts';
import { firstCertificate } from '../../../node/tls/peer-certificates.ts';
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { storageName } from '../../desired/names.ts';
import { storageObjects } from '../../desired/storage-service.ts';
import type { Draft } from '../draft.ts';
import { describeMember } from '../health/members.ts';
import { whyNotInUse } from '../s3-tls/change-s3-tls.ts';

/** `childActions` removes its objects once the resource names no storage network. */
export function exposeStorageNetwork(draft: Draft, resource: OpenLakeCluster): void {
  const { members } = draft.status;
  // The addresses of the members decide whether it is headless, which cannot be changed later.
  if (resource.spec.network.storageNetworks === undefined || members.length === 0) return;
  const exists = draft.snapshot.children.some(({ kind, name }) => kind === 'Service' && name === storageName(resource.metadata));
  if (!exists && !isCertified(draft, resource)) return;
  const ready = members.filter(({ pod, node }) => pod?.ready === true && pod.deletedAtMs === undefined && node?.ready !== false);
  draft.actions.push({
    kind: 'try-apply',
    objects: storageObjects(resource, { all: members.map(describeMember), ready: ready.map(describeMember) }),
    reason: 'StorageNetworkNotExposed',
  });
}

/** Whether all nodes have a certificate for the Service's name, as far as the operator requests it. */
function isCertified(draft: Draft, { metadata, spec }: OpenLakeCluster): boolean {
  const { applied } = draft.snapshot;
  if (applied === undefined) return false;
  if (applied.s3Tls === undefined || spec.tls.s3.secretRef !== undefined) return true;
  const certificate = firstCertificate(applied.s3Tls.certificate);
  return isForName(certificate, `${storageName(metadata)}.${metadata.namespace}.svc`) && whyNotInUse(draft) === undefined;
}
