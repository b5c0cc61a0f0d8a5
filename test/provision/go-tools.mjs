/**
 * Builds tools from their Go modules, at the versions that go.mod pins: kubeconform, and for the tests on real nodes a newer Kubernetes than
 * conda-forge has. Binaries are cached outside the repository by the hash of go.mod and go.sum, so they are rebuilt only when a version changes.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cache } from './cache.mjs';
import { whyNoGo } from './machine.mjs';

const tests = fileURLToPath(new URL('../', import.meta.url));

/** Flags that stamp the release, because kubectl and Helm compare versions. */
const kubernetesVersion = ['k8s.io/component-base/version', 'k8s.io/client-go/pkg/version'].flatMap((path) =>
  ['gitVersion=v1.36.3', 'gitMajor=1', 'gitMinor=36', 'gitTreeState=clean'].map((value) => `-X ${path}.${value}`),
);

/** Kinds of snapshots and traces that no test has; without them a tenth less is compiled. */
const containerdTags = 'no_btrfs,no_devmapper,no_zfs,no_tracing';

/** What is built: binary, package, why it is needed, further linker flags, build tags. */
const GROUPS = {
  kubernetes: [
    { name: 'etcd', from: 'go.etcd.io/etcd/server/v3', why: 'the store behind the API server' },
    { name: 'kubectl', from: 'k8s.io/kubernetes/cmd/kubectl', why: 'applies manifests as users do', flags: kubernetesVersion },
    { name: 'kube-scheduler', from: 'k8s.io/kubernetes/cmd/kube-scheduler', why: 'binds pods to nodes', flags: kubernetesVersion },
    {
      name: 'kube-apiserver',
      from: 'k8s.io/kubernetes/cmd/kube-apiserver',
      why: 'real CEL validation, RBAC and server-side apply',
      flags: kubernetesVersion,
    },
    {
      name: 'kube-controller-manager',
      from: 'k8s.io/kubernetes/cmd/kube-controller-manager',
      why: 'real DaemonSet, disruption and garbage collection controllers',
      flags: kubernetesVersion,
    },
  ],
  kubeconform: [
    {
      name: 'kubeconform',
      from: 'github.com/yannh/kubeconform/cmd/kubeconform',
      why: 'checks rendered manifests against the real schemas',
    },
  ],
  kubelet: [
    { name: 'kubelet', from: 'k8s.io/kubernetes/cmd/kubelet', why: 'runs pods as on a real node', flags: kubernetesVersion },
    {
      name: 'kube-proxy',
      from: 'k8s.io/kubernetes/cmd/kube-proxy',
      why: 'routes Service traffic to pods',
      flags: kubernetesVersion,
    },
  ],
  containerd: [
    {
      name: 'containerd',
      from: 'github.com/containerd/containerd/v2/cmd/containerd',
      why: 'the container runtime of a node',
      flags: ['-X github.com/containerd/containerd/v2/version.Version=v2.2.10'],
      tags: containerdTags,
    },
    {
      name: 'containerd-shim-runc-v2',
      from: 'github.com/containerd/containerd/v2/cmd/containerd-shim-runc-v2',
      why: 'the shim between the runtime and a pod',
      tags: containerdTags,
    },
  ],
};

/** What the tests on real nodes need. */
export const NODE_GROUPS = ['kubernetes', 'kubelet', 'containerd'];

/** Folder of a group's go.mod and go.sum. */
function moduleOf(group) {
  return join(tests, NODE_GROUPS.includes(group) ? 'nodes' : 'kube', 'go', group);
}

/** Folder of a group's binaries: the name changes with go.mod, go.sum and the way of building. */
function folderOf(group) {
  const hash = createHash('sha256');
  for (const name of ['go.mod', 'go.sum']) hash.update(readFileSync(join(moduleOf(group), name)));
  hash.update(
    JSON.stringify(GROUPS[group].map(({ name, from, flags, tags }) => [name, from, flags, ...(tags === undefined ? [] : [tags])])),
  );
  return join(cache, `go-${group}-${hash.digest('hex').slice(0, 12)}`);
}

/**
 * Absolute path of a built tool (it may not be built yet).
 * @param {'etcd'|'kubectl'|'kube-scheduler'|'kube-apiserver'|'kube-controller-manager'|'kubeconform'|'kubelet'|'kube-proxy'|'containerd'|
 *   'containerd-shim-runc-v2'} name
 * @returns {string}
 */
export function goToolPath(name) {
  const group = Object.keys(GROUPS).find((key) => GROUPS[key].some((tool) => tool.name === name));
  if (group === undefined) throw new Error(`no test tool is named ${name}`);
  return join(folderOf(group), name);
}

/**
 * Why the tools of some groups are unavailable; undefined if they are cached or can be built.
 * @param {readonly string[]} groups
 */
export function whyNoTools(groups) {
  return groups.every((group) => GROUPS[group].every(({ name }) => existsSync(join(folderOf(group), name)))) ? undefined : whyNoGo();
}

/**
 * Builds every tool of the given groups that is not in the cache yet, and says what and why.
 * @param {readonly ('kubernetes'|'kubeconform'|'kubelet'|'containerd')[]} groups
 */
export function buildGoTools(groups) {
  const reason = whyNoTools(groups);
  if (reason !== undefined) throw new Error(`Building ${groups.join(', ')} ${reason}`);
  for (const group of groups) {
    const folder = folderOf(group);
    for (const { name, from, why, flags = [], tags = '' } of GROUPS[group]) {
      const target = join(folder, name);
      if (existsSync(target)) continue;
      console.log(`provision: building ${name} from its Go module (once, some minutes): ${why}`);
      mkdirSync(folder, { recursive: true });
      const partial = `${target}.${process.pid}.partial`;
      const started = Date.now();
      const built = spawnSync(
        'nice',
        // Without what only a debugger reads, compiling takes an eighth less. Stack traces keep their lines.
        [
          '-n',
          '10',
          'go',
          'build',
          '-gcflags=all=-dwarf=false',
          `-tags=${tags}`,
          '-ldflags',
          ['-s', '-w', ...flags].join(' '),
          '-o',
          partial,
          from,
        ],
        {
          cwd: moduleOf(group),
          stdio: 'inherit',
          env: { ...process.env, CGO_ENABLED: '0', GOTOOLCHAIN: 'local', GOFLAGS: '-trimpath -mod=readonly -modcacherw -buildvcs=false' },
        },
      );
      if (built.status !== 0) {
        rmSync(partial, { force: true });
        throw new Error(`go build of ${from} in ${moduleOf(group)} failed (status ${built.status ?? built.signal}); see the lines above`);
      }
      renameSync(partial, target);
      console.log(`provision: ${name} built in ${Math.round((Date.now() - started) / 1000)} s`);
    }
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) buildGoTools(process.argv.slice(2));
