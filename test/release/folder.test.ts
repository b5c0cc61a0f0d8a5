/** The release folder describes itself truthfully, and push.sh publishes it to a real registry. */
import assert from 'node:assert/strict';
import { appendFileSync, cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { ARCHITECTURES } from '../../helm/release/architectures.ts';
import { filesIn } from '../../helm/release/folder.ts';
import { version } from '../architecture/version-files.ts';
import { type Finished, runProgram } from '../cluster/cluster.ts';
import { releaseFolder } from '../kube/images.ts';
import { startRegistry } from '../nodes/registry.ts';
import { toolPath } from '../provision/kubernetes.mjs';
import { validatorPython } from '../provision/release-tools.mjs';
import { reservePort } from '../support/ports.ts';

const base = mkdtempSync(join(tmpdir(), 'openlake release '));
const folder = join(base, 'files');
cpSync(releaseFolder, folder, { recursive: true });
after(() => rmSync(base, { recursive: true, force: true }));

const read = (name: string): string => readFileSync(join(folder, name), 'utf8');
const env = { HOME: base, PATH: `${dirname(toolPath('helm'))}:${process.env['PATH']}` };
const attempt = (script: string): Promise<Finished> => runProgram('bash', { args: ['-euo', 'pipefail', '-c', script], cwd: folder, env });

async function shell(script: string): Promise<string> {
  const { code, stdout, stderr } = await attempt(script);
  assert.equal(code, 0, `${script}\n${stdout}\n${stderr}`);
  return stdout;
}

type Sbom = {
  readonly components: readonly {
    readonly name: string;
    readonly purl?: string;
    readonly hashes?: readonly { readonly content: string }[];
  }[];
  readonly dependencies: readonly { readonly ref: string; readonly dependsOn: readonly string[] }[];
};

const described = (name: string): string => name.replace(version, 'VERSION').replace(/-cp\d+-abi3-manylinux_2_28_\w+/, '-*');

test('every file has a checksum, and a row in the README', async () => {
  const names = filesIn(folder).filter((name) => name !== 'SHA256SUMS');
  assert.deepEqual(
    (await shell('sha256sum --check SHA256SUMS')).trim().split('\n').toSorted(),
    names.map((name) => `${name}: OK`).toSorted(),
  );
  assert.deepEqual(
    names.filter((name) => name !== 'README.md' && !read('README.md').includes(`\`${described(name)}\``)),
    [],
  );
});

test('the SBOM is valid CycloneDX, and says what is in which file', async () => {
  const validate = `from cyclonedx.schema import SchemaVersion; from cyclonedx.validation.json import JsonStrictValidator
print(JsonStrictValidator(SchemaVersion.V1_6).validate_str(open("sbom.cdx.json").read()))`;
  assert.equal(await shell(`'${validatorPython}' -c '${validate}'`), 'None\n');
  const { components, dependencies } = JSON.parse(read('sbom.cdx.json')) as Sbom;
  const files = components.filter(({ hashes }) => hashes !== undefined);
  for (const { name, hashes } of files) assert.ok(read('SHA256SUMS').includes(`${hashes?.[0]?.content}  ${name}\n`), name);
  const samples = ['cargo/rustls', 'cargo/mimalloc', 'cargo/pyo3', 'cargo/proptest', 'npm/react', 'npm/fastify', 'npm/typescript'];
  const more = ['npm/%40kubernetes/client-node', 'deb/debian/libfabric1', 'deb/debian/libc6', 'generic/node'];
  const found = files.map(({ name }) => {
    const { dependsOn = [] } = dependencies.find(({ ref }) => ref === name) ?? {};
    const has = [...samples, ...more].filter((sample) => dependsOn.some((purl) => purl.startsWith(`pkg:${sample}@`)));
    return has.map((sample) => sample.replace(/^.*\//, '')).join(' ');
  });
  assert.deepEqual(found, [
    'rustls mimalloc react fastify libfabric1 libc6 node',
    'client-node libc6 node',
    'rustls mimalloc react',
    'rustls pyo3',
    'rustls pyo3',
  ]);
});

test('the folder, the npm package and the wheel have the license texts of what they contain', async () => {
  const { components } = JSON.parse(read('sbom.cdx.json')) as Sbom;
  const licenses = read('LICENSE-THIRD-PARTY.txt');
  assert.deepEqual(
    components.filter(({ name, purl }) => purl !== undefined && !licenses.includes(`\n${name} `)),
    [],
  );
  for (const holder of [/Microsoft Corporation, Daan Leijen/, /Meta Platforms/, /Upstream-Name: libfabric/i]) {
    assert.match(licenses, holder);
  }
  for (const source of ['glibc', 'iproute2']) assert.match(licenses, new RegExp(`^https://snapshot.debian.org/package/${source}/\\d`, 'm'));
  assert.match(await shell(`tar -xOzf openlake-${version}.tgz package/LICENSE-THIRD-PARTY.txt`), /Daan Leijen/);
  await shell(`'${validatorPython}' -m zipfile --extract arm64/*.whl ../wheel`);
  assert.match(await shell('cat ../wheel/*.dist-info/licenses/*'), /Apache License[^]*^pyo3 /m);
});

test('push.sh publishes charts that name the pushed images, also for a folder that was published before', async (context) => {
  const address = `127.0.0.1:${await reservePort()}`;
  const registry = await startRegistry(base, { address });
  context.after(() => registry.stop());
  const before = read('SHA256SUMS');
  const withTls = await attempt(`sh push.sh ${address}`);
  assert.match(withTls.stderr, /cannot push to .* a registry without TLS needs http:\/\//);
  assert.equal(read('SHA256SUMS'), before);

  appendFileSync(join(folder, 'trial.yaml'), '# edited\n');
  for (const [typed, name] of [
    [`http://${address}/Team/open.lake/`, `${address}/team/open.lake`],
    [`http://${address}`, address],
  ] as const) {
    await shell(`cd / && sh '${folder}/push.sh' ${typed}`);
    await shell('sha256sum --check SHA256SUMS');
    const imagesOf = async (command: string): Promise<readonly string[]> => {
      const images = (await shell(command)).match(/(?<=^ *(image|repository|default): )\S+\/(node|operator)\b.*$/gm);
      return [...new Set(images)].toSorted();
    };
    const both = [`${name}/node`, `${name}/operator:${version}`];
    const pulled = (chart: string): string => `helm template --plain-http oci://${name}/${chart} --version ${version}`;
    for (const command of [pulled('openlake-operator'), `helm template openlake-operator-${version}.tgz`, 'cat install.yaml']) {
      assert.deepEqual(await imagesOf(command), both, command);
    }
    for (const command of [
      pulled('openlake-cluster'),
      `helm template openlake-cluster-${version}.tgz`,
      'cat trial.yaml',
      'cat one-node.yaml',
    ]) {
      assert.deepEqual(await imagesOf(command), [`${name}/node`], command);
    }
    for (const image of ['node', 'operator']) {
      for (const architecture of ARCHITECTURES) {
        const inspect = `skopeo --override-arch ${architecture} inspect --tls-verify=false --format '{{.Architecture}} {{.Labels}}'`;
        const found = await shell(`${inspect} docker://${name}/${image}:${version}`);
        assert.ok(found.startsWith(`${architecture} `) && found.includes(`org.opencontainers.image.version:${version}`), found);
      }
    }
  }
  assert.match(read('trial.yaml'), /# edited/);

  appendFileSync(join(folder, `openlake-node-${version}.oci.tar`), 'damage');
  assert.match((await attempt(`sh push.sh http://${address}/damaged`)).stderr, /openlake-node-.* does not match SHA256SUMS/);
  assert.doesNotMatch(readFileSync(registry.logFile, 'utf8'), /damaged/);
});
