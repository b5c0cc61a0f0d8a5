/** Where the programs and libraries of a run are: in the unpacked archives of `npm run pack:gpu`, or in a checkout, which builds them. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { dataPlaneFile } from '../../node/runtime/installation.ts';
import { root } from '../architecture/sources.ts';
import { isPeerInstalled, minioPath } from '../provision/bench-peer.mjs';
import { librariesFolder, streamerFolder } from '../provision/gpu-libraries.mjs';
import { isInstalled } from '../provision/machine.mjs';
import type { NeedName } from '../provision/needs.mjs';
import { packageFolder } from '../provision/python-package.mjs';

export type Installation = {
  /** The first three are folders for PYTHONPATH. */
  readonly package: string;
  readonly libraries: string;
  readonly streamer: string;
  readonly minio: string;
};

/** Relative to the root of the archives, which also have the needed files of the checkout at their usual paths. */
export const PACKED: Installation = { package: 'python', libraries: 'libraries', streamer: 'peers/python', minio: 'peers/minio' };

export const isPacked: boolean = existsSync(join(root, PACKED.libraries));

export function provision(...needs: readonly NeedName[]): boolean {
  return spawnSync(process.execPath, [join(root, 'test/provision/provision.mjs'), ...needs], { cwd: root, stdio: 'inherit' }).status === 0;
}

/** Accepts the package itself too. */
function importRoot(folder: string): string {
  const found = [resolve(folder), dirname(resolve(folder))].find((each) => existsSync(join(each, 'openlake', '__init__.py')));
  if (found === undefined) throw new Error(`--package is '${folder}': expected a folder that contains the built package openlake`);
  return found;
}

/** With a compiler, an existing build is brought up to date too. */
const mustBuild = (file: string): boolean => isInstalled('cargo') || !existsSync(file);

/** Builds what is missing. The peers are optional, and may be absent. */
export function install(wish: { readonly package: string | undefined; readonly withPeers: boolean }): Installation {
  const given = wish.package === undefined ? undefined : importRoot(wish.package);
  if (isPacked) {
    const path = (name: keyof Installation): string => join(root, PACKED[name]);
    return { package: given ?? path('package'), libraries: path('libraries'), streamer: path('streamer'), minio: path('minio') };
  }
  const needs: NeedName[] = [];
  if (process.env['OPENLAKE_DATA_PLANE'] === undefined && mustBuild(dataPlaneFile())) needs.push('data plane');
  if (given === undefined && mustBuild(join(packageFolder, 'openlake'))) needs.push('python package');
  if (!existsSync(join(librariesFolder, 'ready'))) needs.push('gpu libraries');
  if (needs.length > 0 && !provision(...needs)) throw new Error(`cannot provide: ${needs.join(', ')}`);
  if (wish.withPeers && !existsSync(join(streamerFolder, 'ready'))) provision('gpu libraries');
  if (wish.withPeers && !isPeerInstalled()) provision('minio');
  return { package: given ?? packageFolder, libraries: librariesFolder, streamer: streamerFolder, minio: minioPath };
}
