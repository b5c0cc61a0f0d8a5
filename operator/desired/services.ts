/** The two Services of a cluster: one for S3 clients, and a headless one that gives every node a DNS name. */
import type { V1Service } from '@kubernetes/client-node';
import type { OpenLakeCluster } from '../api/cluster.ts';
import { childMetadata, selectorLabels } from './names.ts';
import type { Platform } from './platform.ts';

/**
 * For S3 clients. It routes to ready nodes, and prefers the one on the client's own machine if Kubernetes supports that.
 *
 * The target is a named port, so that both old and new pods receive traffic while the port number changes.
 */
export function clientService(cluster: OpenLakeCluster, platform: Platform | undefined): V1Service {
  const { service, network } = cluster.spec;
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: {
      ...childMetadata(cluster, cluster.metadata.name),
      ...(service.annotations === undefined ? {} : { annotations: { ...service.annotations } }),
    },
    spec: {
      type: service.type,
      internalTrafficPolicy: service.internalTrafficPolicy,
      ...(platform?.prefersSameNode === true && service.internalTrafficPolicy === 'Cluster'
        ? { trafficDistribution: 'PreferSameNode' }
        : {}),
      ...(service.loadBalancerClass === undefined ? {} : { loadBalancerClass: service.loadBalancerClass }),
      selector: selectorLabels(cluster),
      ports: [{ name: 's3', port: network.s3Port, targetPort: 's3' }],
    },
  };
}

/** Publishes DNS names for all nodes, including those that are not ready. By default, mTLS certificates are issued for its name. */
export function headlessService(cluster: OpenLakeCluster): V1Service {
  const { network } = cluster.spec;
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: childMetadata(cluster, `${cluster.metadata.name}-nodes`),
    spec: {
      clusterIP: 'None',
      publishNotReadyAddresses: true,
      selector: selectorLabels(cluster),
      ports: [
        { name: 's3', port: network.s3Port, targetPort: 's3' },
        { name: 'peer', port: network.peerPort, targetPort: 'peer' },
        { name: 'admin', port: network.adminPort, targetPort: 'admin' },
      ],
    },
  };
}
