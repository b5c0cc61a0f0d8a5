/** Scanners read from the SBOM what they look up advisories by. Their databases of advisories need the internet, so none is looked up. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { runProgram } from '../cluster/cluster.ts';
import { releaseFolder } from '../kube/images.ts';
import { temporaryFolder } from '../node/engine/node-process.ts';
import { scanners } from '../provision/release-tools.mjs';

const sbom = join(releaseFolder, 'sbom.cdx.json');
const { components } = JSON.parse(readFileSync(sbom, 'utf8')) as { readonly components: readonly { readonly purl?: string }[] };
const purls = components.flatMap(({ purl }) => purl ?? []);

async function scan(program: string, ...args: readonly string[]): Promise<unknown> {
  using home = temporaryFolder();
  const env = { HOME: home.path, SYFT_CHECK_FOR_APP_UPDATE: 'false', TRIVY_DISABLE_TELEMETRY: 'true', TRIVY_SKIP_VERSION_CHECK: 'true' };
  const { code, stdout, stderr } = await runProgram(join(scanners.bin, program), { args, env });
  assert.equal(code, 0, stderr);
  return JSON.parse(stdout);
}

type TrivyReport = {
  readonly Metadata: { readonly OS?: { readonly Family: string; readonly Name: string } };
  readonly Results: readonly {
    readonly Packages?: readonly {
      readonly Name: string;
      readonly SrcName?: string;
      readonly Identifier: { readonly BOMRef: string };
    }[];
  }[];
};

/** Trivy lists a package once for all architectures. */
const withoutArchitecture = (purl: string): string => purl.replace(/arch=\w+&/, '');

test('Trivy finds the crates, the npm packages, and the Debian packages with their sources', async () => {
  const report = (await scan('trivy', 'sbom', '--scanners', 'license', '--list-all-pkgs', '--format', 'json', sbom)) as TrivyReport;
  assert.match(`${report.Metadata.OS?.Family} ${report.Metadata.OS?.Name}`, /^debian \d+$/);
  const packages = report.Results.flatMap(({ Packages = [] }) => Packages);
  const found = new Set(packages.map(({ Identifier }) => withoutArchitecture(Identifier.BOMRef)));
  // Trivy has no advisories for these two.
  assert.deepEqual(
    purls.filter((purl) => !found.has(withoutArchitecture(purl))).map((purl) => purl.split('@')[0]),
    ['pkg:generic/node', 'pkg:generic/rust-std'],
  );
  assert.equal(packages.find(({ Name }) => Name === 'libc6')?.SrcName, 'glibc');
});

type SyftReport = {
  readonly distro: { readonly id?: string };
  readonly artifacts: readonly { readonly name: string; readonly purl: string; readonly cpes: readonly { readonly cpe: string }[] }[];
};

test('Syft, with which Grype reads an SBOM, finds every package, and Node.js by its CPE', async () => {
  const { distro, artifacts } = (await scan('syft', 'convert', sbom, '--output', 'syft-json')) as SyftReport;
  assert.equal(distro.id, 'debian');
  assert.deepEqual(
    purls.filter((purl) => !artifacts.some((found) => found.purl === purl)),
    [],
  );
  assert.match(artifacts.find(({ name }) => name === 'node')?.cpes[0]?.cpe ?? '', /^cpe:2\.3:a:nodejs:node\.js:\d/);
  assert.match(artifacts.find(({ name }) => name === 'libc6')?.purl ?? '', /&upstream=glibc%40\d/);
});
