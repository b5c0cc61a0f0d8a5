/** Images of the previous release without a build: its files replace the application in the images of the present release. */
import { cpSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type ImageName, imageTag } from '../../helm/release/images.ts';
import { version } from '../architecture/version-files.ts';
import { buildah } from '../provision/base-images.mjs';
import { previousFolder } from '../provision/previous-release.mjs';

const manifest = JSON.parse(readFileSync(join(previousFolder, 'package.json'), 'utf8')) as { readonly version: string };
export const previousVersion: string = manifest.version;

/** Below /app. Node.js and the shared libraries stay. */
const FILES: Readonly<Record<ImageName, readonly string[]>> = {
  node: ['package.json', 'node_modules', 'node', 'native/openlake.node'],
  operator: ['package.json', 'node_modules', 'node', 'operator', 'crds'],
};
/** The Dockerfiles leave out the same files, which every node would have to unpack. */
const isNeeded = (path: string): boolean => !/\.(d\.[cm]?ts|map|md)$/.test(path);

/** Writes the image into an OCI layout in `folder`, and returns its name for skopeo. */
export function writePreviousImage(name: ImageName, folder: string): string {
  const container = buildah('from', '--pull-never', imageTag({ name, architecture: 'amd64' }, version));
  try {
    const app = join(buildah('mount', container), 'app');
    for (const path of FILES[name]) {
      rmSync(join(app, path), { recursive: true });
      cpSync(join(previousFolder, path), join(app, path), { recursive: true, verbatimSymlinks: true, filter: isNeeded });
    }
    buildah('umount', container);
    const image = `oci:${folder}:${name}`;
    buildah('commit', '--quiet', container, image);
    return image;
  } finally {
    buildah('rm', container);
  }
}
