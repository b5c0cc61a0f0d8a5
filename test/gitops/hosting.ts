/** git.example.com and registry.example.com on loopback, with TLS, so that the examples apply verbatim. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import https from 'node:https';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { parseDocument } from 'yaml';
import { version } from '../architecture/version-files.ts';
import { CertificateAuthority, P256, placeCertificate } from '../certificates.ts';
import { operatorChart, root } from '../kube/helm.ts';
import { startRegistry } from '../nodes/registry.ts';
import { PLAINTEXT } from '../operator/sample-cluster.ts';
import { toolPath } from '../provision/kubernetes.mjs';
import { requireOwnNetwork } from '../support/own-network.ts';

const [GIT_ADDRESS, REGISTRY_ADDRESS] = ['127.0.0.2', '127.0.0.3'];

export type Hosting = AsyncDisposable & {
  /** Makes programs trust both servers. */
  readonly env: Readonly<Record<string, string>>;
  /** The work tree of the repository that is served. */
  readonly tree: string;
  /** Returns the output. */
  readonly git: (...words: readonly string[]) => string;
};

export async function startHosting(folder: string): Promise<Hosting> {
  // A job that has its own network also has its own mounts.
  requireOwnNetwork();
  writeFileSync(join(folder, 'hosts'), `127.0.0.1 localhost\n${GIT_ADDRESS} git.example.com\n${REGISTRY_ADDRESS} registry.example.com\n`);
  execFileSync('mount', ['--bind', join(folder, 'hosts'), '/etc/hosts']);
  const authority = new CertificateAuthority(folder, 'hosting');
  const issued = authority.issue({ names: 'DNS:git.example.com,DNS:registry.example.com', key: P256 });
  const files = placeCertificate(folder, { ...issued, ca: authority.pem });
  const env = { SSL_CERT_FILE: authority.file, GIT_SSL_CAINFO: authority.file, HOME: folder };

  await using started = new AsyncDisposableStack();
  started.defer(() => void execFileSync('umount', ['/etc/hosts']));
  const tls = { certificate: files.certificate_file, key: files.key_file };
  const registry = await startRegistry(folder, { address: `${REGISTRY_ADDRESS}:443`, tls });
  started.defer(() => registry.stop('SIGKILL'));
  publishChart(folder, env);

  const tree = join(folder, 'git/storage/openlake.git');
  mkdirSync(tree, { recursive: true });
  cpSync(join(root, 'helm/examples/repository'), tree, { recursive: true });
  // The tests use plain HTTP.
  const lake = parseDocument(readFileSync(join(tree, 'cluster/lake.yaml'), 'utf8'));
  lake.setIn(['spec', 'tls'], PLAINTEXT);
  writeFileSync(join(tree, 'cluster/lake.yaml'), String(lake));
  const identity = ['-c', 'user.name=Test', '-c', 'user.email=test@example.com'];
  const git: Hosting['git'] = (...words) => execFileSync('git', [...identity, ...words], { cwd: tree, encoding: 'utf8' }).trim();
  git('init', '--initial-branch=main');
  git('add', '--all');
  git('commit', '--message=Install OpenLake');
  const server = https.createServer({ cert: issued.certificate, key: issued.key }, (request, response) => {
    serveGit(request, response, join(folder, 'git')).catch(() => response.destroy());
  });
  await once(server.listen(443, GIT_ADDRESS), 'listening');
  started.defer(() => server.close().closeAllConnections());
  const running = started.move();
  return { env, tree, git, [Symbol.asyncDispose]: () => running.disposeAsync() };
}

/** As push.sh does, which also needs the images. */
function publishChart(folder: string, env: Readonly<Record<string, string>>): void {
  const chart = join(folder, 'chart');
  cpSync(operatorChart, chart, { recursive: true });
  const values = readFileSync(join(chart, 'values.yaml'), 'utf8');
  writeFileSync(join(chart, 'values.yaml'), values.replaceAll('your-registry.invalid', 'registry.example.com'));
  const helm = (...words: readonly string[]): unknown => execFileSync(toolPath('helm'), words, { env, stdio: 'pipe' });
  helm('package', chart, '--destination', folder);
  helm('push', join(folder, `openlake-operator-${version}.tgz`), 'oci://registry.example.com/openlake');
}

/** Runs `git http-backend` as a CGI program. */
async function serveGit(request: IncomingMessage, response: ServerResponse, projects: string): Promise<void> {
  const { pathname, search } = new URL(request.url ?? '', 'https://git.example.com');
  const env = {
    PATH: process.env['PATH'],
    GIT_PROJECT_ROOT: projects,
    GIT_HTTP_EXPORT_ALL: '1',
    PATH_INFO: pathname,
    QUERY_STRING: search.slice(1),
    REQUEST_METHOD: request.method,
    CONTENT_TYPE: request.headers['content-type'],
    HTTP_CONTENT_ENCODING: request.headers['content-encoding'],
  };
  const backend = spawn('git', ['http-backend'], { env, stdio: ['pipe', 'pipe', 'inherit'] });
  request.pipe(backend.stdin.on('error', () => undefined));
  const output = await buffer(backend.stdout);
  const end = output.indexOf('\r\n\r\n');
  const lines = output.subarray(0, end).toString().split('\r\n');
  const { Status = '200', ...headers } = Object.fromEntries(lines.map((line) => line.split(': ', 2) as [string, string]));
  response.writeHead(Number.parseInt(Status, 10), headers).end(output.subarray(end + 4));
}
