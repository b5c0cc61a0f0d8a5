/**
 * What the tests need of the machine and cannot install: root, namespaces, compilers. Each `whyNo` function returns the reason why its
 * subject is unavailable, or undefined.
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';

/**
 * Whether a command is on the path, or a file exists.
 * @param {string} command
 */
export function isInstalled(command) {
  return command.startsWith('/') ? existsSync(command) : spawnSync('sh', ['-c', `command -v ${command}`]).status === 0;
}

export function isRoot() {
  return process.getuid?.() === 0;
}

/**
 * @param {string} command
 * @returns {string | undefined}
 */
export function whyNoCommand(command) {
  return isInstalled(command) ? undefined : `needs ${command}, which is not installed`;
}

/** @returns {string | undefined} */
export function whyNoGo() {
  const answer = spawnSync('go', ['env', 'GOVERSION'], { encoding: 'utf8', env: { ...process.env, GOTOOLCHAIN: 'local' } });
  if (Number(/go1\.(\d+)/.exec(answer.stdout ?? '')?.[1]) >= 27) return undefined;
  return `needs Go 1.27 or newer (found ${answer.status === 0 ? answer.stdout.trim() : 'none'})`;
}

/**
 * Debian's python3 cannot create environments without a further package, which only root can install.
 * @returns {string | undefined}
 */
export function whyNoPython() {
  return isRoot() || spawnSync('python3', ['-c', 'import ensurepip']).status === 0 ? undefined : 'needs Python 3 with venv (python3-venv)';
}

/**
 * @param {readonly string[]} words Arguments of `unshare`.
 * @returns {string | undefined}
 */
function whyNoNamespaces(words) {
  if (process.platform !== 'linux') return `needs Linux (this is ${process.platform})`;
  if (!isRoot()) return 'needs root';
  const tried = spawnSync('unshare', words, { encoding: 'utf8' });
  const output = `${tried.stdout ?? ''}${tried.stderr ?? ''}${tried.error?.message ?? ''}`.trim().replaceAll('\n', '; ');
  return tried.status === 0 ? undefined : `needs privileges that this machine denies: ${output}`;
}

/** Root in an unprivileged container is not enough. */
export function whyNoRoot() {
  return whyNoNamespaces(['--net', '--mount', '--pid', '--fork', '--mount-proc', 'true']);
}

/** Tries what a node's first process does: namespaces, mounts shared below, an overlay, a cgroup. */
const TRIAL = `
mount --make-rshared / || { echo 'cannot change mounts, even in a new mount namespace'; exit 1; }
mount -t tmpfs tmpfs /mnt && cd /mnt && mkdir lower upper work all
mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work overlay all || { echo 'cannot mount an overlayfs'; exit 1; }
! command -v ip >/dev/null || ip link add trial type bridge || { echo 'cannot create a bridge in a new network namespace'; exit 1; }
for controller in /sys/fs/cgroup/memory /sys/fs/cgroup; do [ -d "$controller" ] && break; done
mkdir "$controller/openlake-trial-$$" && rmdir "$controller/openlake-trial-$$" || { echo "cannot create a cgroup in $controller"; exit 1; }
`;

export function whyNoNodes() {
  return whyNoNamespaces(['--net', '--mount', '--uts', '--ipc', '--pid', '--fork', '--mount-proc', 'sh', '-c', TRIAL]);
}
