/**
 * Extracts the CRDs of third-party resources that the product creates or the manual shows from their upstream Go modules, so that the API
 * server of the tests validates them.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The module whose resources and controllers the tests use. */
export const CERT_MANAGER = 'github.com/cert-manager/cert-manager@v1.21.3';

/**
 * The folder of a module. It comes into Go's own cache once, before the tests: their network reaches nothing.
 * @param {string} module
 * @param {string} toolchain A version of Go that the module needs.
 * @returns {string}
 */
export function folderOf(module, toolchain = 'local') {
  const env = { ...process.env, GOTOOLCHAIN: toolchain, GOFLAGS: '-modcacherw' };
  const answer = spawnSync('go', ['mod', 'download', '-json', module], { encoding: 'utf8', env });
  const { Dir: folder, Error: reason } = JSON.parse(answer.stdout || '{}');
  if (folder === undefined) throw new Error(`Cannot fetch ${module}: ${reason ?? answer.stderr}`);
  return folder;
}

/**
 * Files with the definitions of PodMonitor and PrometheusRule.
 * @returns {readonly string[]}
 */
export function monitoringDefinitions() {
  const folder = join(folderOf('github.com/prometheus-operator/prometheus-operator@v0.93.0'), 'example', 'prometheus-operator-crd');
  return ['podmonitors', 'prometheusrules'].map((plural) => join(folder, `monitoring.coreos.com_${plural}.yaml`));
}

/**
 * Files with the definitions of cert-manager's resources.
 * @returns {readonly string[]}
 */
export function certificateDefinitions() {
  const folder = join(folderOf(CERT_MANAGER), 'deploy', 'crds');
  return ['certificaterequests', 'certificates', 'issuers'].map((plural) => join(folder, `cert-manager.io_${plural}.yaml`));
}

/**
 * Files with the definitions of Karpenter's NodePool and OpenShift's SecurityContextConstraints.
 * @returns {readonly string[]}
 */
export function platformDefinitions() {
  // OpenShift does not tag this module.
  const openShift = folderOf('github.com/openshift/api@v0.0.0-20251020135558-286504b695bc');
  return [
    join(folderOf('sigs.k8s.io/karpenter@v1.14.0'), 'pkg/apis/crds/karpenter.sh_nodepools.yaml'),
    join(openShift, 'security/v1/zz_generated.crd-manifests/0000_03_config-operator_01_securitycontextconstraints.crd.yaml'),
  ];
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  monitoringDefinitions();
  certificateDefinitions();
  platformDefinitions();
}
