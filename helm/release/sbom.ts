/** Renders the components of a release as a CycloneDX SBOM, and as a file of license texts. */
import { randomUUID } from 'node:crypto';
import type { Component, Origin } from './components.ts';
import type { Workspace } from './workspace.ts';

/** A file of the release, and the software of others in it. */
export type Artifact = {
  readonly file: string;
  readonly type: 'container' | 'application' | 'library';
  readonly sha256: string;
  readonly components: readonly Component[];
};

function distinct(components: readonly Component[]): readonly Component[] {
  const byPurl = new Map(components.map((component) => [component.purl, component]));
  return [...byPurl.values()].toSorted((one, other) => one.purl.localeCompare(other.purl, 'en'));
}

/** Trivy reads the source package from these. Grype reads it from the package URL. */
function sourceProperties({ source, sourceVersion }: Origin): readonly { readonly name: string; readonly value: string }[] {
  const [, epoch, version, revision] = /^(?:(\d+):)?(.*?)(?:-([^-]*))?$/.exec(sourceVersion) ?? [];
  return Object.entries({ SrcName: source, SrcEpoch: epoch, SrcVersion: version, SrcRelease: revision }).flatMap(([name, value]) =>
    value === undefined ? [] : [{ name: `aquasecurity:trivy:${name}`, value }],
  );
}

/** The dependency graph says which file contains which component. */
export function renderSbom({ version, revision }: Workspace, artifacts: readonly Artifact[], time: Date): string {
  const own = { version, licenses: [{ expression: 'Apache-2.0' }] };
  const all = distinct(artifacts.flatMap(({ components }) => components));
  const packages = all.filter(({ origin }) => origin !== undefined);
  // Scanners accept one operating system, and all images have the same base.
  const systems = packages.slice(0, 1).flatMap(({ origin }) => origin ?? []);
  const document = {
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    serialNumber: `urn:uuid:${randomUUID()}`,
    version: 1,
    metadata: {
      timestamp: time.toISOString(),
      component: {
        'bom-ref': 'openlake',
        type: 'application',
        name: 'openlake',
        ...own,
        properties: [{ name: 'revision', value: revision }],
      },
    },
    components: [
      ...artifacts.map(({ file, type, sha256 }) => ({
        'bom-ref': file,
        type,
        name: file,
        ...own,
        hashes: [{ alg: 'SHA-256', content: sha256 }],
      })),
      ...systems.map(({ distribution, release }) => ({
        'bom-ref': distribution,
        type: 'operating-system',
        name: distribution,
        version: release,
      })),
      ...all.map(({ license, origin, ...component }) => ({
        'bom-ref': component.purl,
        type: 'library',
        name: component.name,
        version: component.version,
        purl: component.purl,
        cpe: component.cpe,
        properties: origin && sourceProperties(origin),
        ...(license === undefined ? {} : { licenses: [{ expression: license }] }),
      })),
    ],
    dependencies: [
      { ref: 'openlake', dependsOn: [...artifacts.map(({ file }) => file), ...systems.map(({ distribution }) => distribution)] },
      ...systems.map(({ distribution }) => ({ ref: distribution, dependsOn: packages.map(({ purl }) => purl) })),
      ...artifacts.map(({ file, components }) => ({ ref: file, dependsOn: distinct(components).map(({ purl }) => purl) })),
    ],
  };
  return `${JSON.stringify(document, undefined, 2)}\n`;
}

const sourceUrl = ({ source, sourceVersion }: Origin): string =>
  `https://snapshot.debian.org/package/${source}/${encodeURIComponent(sourceVersion)}/`;

/** Components with the same texts share a section. */
export function renderLicenses(components: readonly Component[]): string {
  const sections = [...Map.groupBy(distinct(components), ({ texts }) => texts.join('\n\n'))].map(([text, group]) => {
    const names = group.map(({ name, version, license }) => `${name} ${version}${license === undefined ? '' : ` (${license})`}`);
    return `${[...new Set(names)].join('\n')}\n\n${text || 'These were obtained without a license file. Their source distributions have the terms.'}`;
  });
  const urls = [...new Set(components.flatMap(({ origin }) => (origin?.distribution === 'debian' ? [sourceUrl(origin)] : [])))].toSorted();
  const sources =
    urls.length === 0 ? [] : [`The Debian packages were built from these sources. SOURCES.md has the written offer.\n\n${urls.join('\n')}`];
  return `${['OpenLake contains the following software.', ...sources, ...sections].join(`\n\n${'='.repeat(80)}\n\n`)}\n`;
}
