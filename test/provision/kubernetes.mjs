/** Installs a Kubernetes control plane, kubectl and Helm from conda-forge. */
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { condaEnvironment } from './conda-program.mjs';
import { goToolPath } from './go-tools.mjs';

const PACKAGES = ['kubernetes-server=1.34.3', 'kubernetes-client=1.34.3', 'etcd=3.4.16', 'kubernetes-helm=4.2.0'];

// The programs are linked statically, and the server's package depends on those of a node.
const tools = condaEnvironment('kubernetes', PACKAGES, { purpose: 'the tests on Kubernetes', options: ['--no-deps'] });

/** Set in the tests on real nodes. Their kubelets must not be newer than the API server, so go-tools.mjs builds both. */
export const ON_REAL_NODES = 'OPENLAKE_TEST_REAL_NODES';

/**
 * Absolute path of a tool, which may not be installed yet.
 * @param {'etcd'|'kubectl'|'kube-scheduler'|'kube-apiserver'|'kube-controller-manager'|'helm'} name
 * @returns {string}
 */
export function toolPath(name) {
  return name !== 'helm' && ON_REAL_NODES in process.env ? goToolPath(name) : join(tools.bin, name);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) tools.install();
