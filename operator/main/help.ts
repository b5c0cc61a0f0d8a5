/** The text of `openlake operator --help`, in a file of its own so that printing it loads no libraries. */

export const DEFAULT_HEALTH_ADDRESS = '0.0.0.0:8081';

export const operatorHelp = `Usage: openlake operator [--kubeconfig FILE] [--namespace NS]... [--tenant-namespace NS]... [--health-address HOST:PORT]

Runs the operator, which reconciles OpenLakeCluster, OpenLakeBucket and OpenLakeUser resources. Replicas use leader election.

  --kubeconfig FILE           the API server and credentials to use (default: the pod's ServiceAccount)
  --namespace NS              a namespace to watch; repeatable (default: $WATCH_NAMESPACES, then the pod's or the kubeconfig's)
  --tenant-namespace NS       a namespace in which to reconcile only buckets and users; repeatable
  --health-address HOST:PORT  the address of /healthz, /readyz and /metrics; an empty HOST means all (default: ${DEFAULT_HEALTH_ADDRESS})
  --version                   print the version
  --help                      show this help
`;
