/** Builds the parts of cert-manager that the Kubernetes tests use, with a custom entry point. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildGoProgram, goProgramFolder } from './go-program.mjs';
import { CERT_MANAGER } from './kube-definitions.mjs';

const [module = '', version] = CERT_MANAGER.split('@');
const source = fileURLToPath(new URL('../kube/go/cert-manager.go', import.meta.url));
const packages = [...readFileSync(source, 'utf8').matchAll(/"([^"]+)"$/gm)].flatMap(([, name = '']) =>
  name.startsWith(module) ? [name] : [],
);

const program = {
  source,
  modules: packages.map((name) => `${name}@${version}`),
  // For this text alone it imports the API server's storage, a quarter of all that there is to compile.
  mends: {
    'genericregistry "k8s.io/apiserver/pkg/registry/generic/registry"': '',
    'genericregistry.OptimisticLockErrorMsg': '"the object has been modified"',
  },
  toolchain: 'local',
};
const folder = goProgramFolder('go-cert-manager', program);

/** The program; it takes a kubeconfig and a namespace. */
export const certManager = join(folder, 'job');

if (process.argv[1] === fileURLToPath(import.meta.url) && !existsSync(join(folder, 'ready'))) {
  console.log(`provision: building ${CERT_MANAGER} (once, a few minutes): issues certificates on Kubernetes`);
  buildGoProgram(folder, program);
}
