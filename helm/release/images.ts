/** Builds an image for each architecture with buildah, and writes their index as an OCI archive. */
import { randomUUID } from 'node:crypto';
import { ARCHITECTURES, type Architecture, isNative, NAMES } from './architectures.ts';
import { PLACEHOLDER_REGISTRY } from './kubernetes-files.ts';
import { outputOf, ReleaseError, run, type Workspace } from './workspace.ts';

export type ImageName = 'node' | 'operator';

export type Image = { readonly name: ImageName; readonly architecture: Architecture };

const indexTag = (name: ImageName, version: string): string => `${PLACEHOLDER_REGISTRY}/${name}:${version}`;

/** The name of an image in buildah's store. */
export function imageTag({ name, architecture }: Image, version: string): string {
  return `${indexTag(name, version)}-${architecture}`;
}

/** `buildArguments` have the form NAME=VALUE. */
export function buildImage(workspace: Workspace, image: Image, buildArguments: readonly string[]): void {
  const { name, architecture } = image;
  // buildah 1.28 does not define them for FROM.
  const platforms = [`BUILDPLATFORM=linux/${ARCHITECTURES.find(isNative) ?? architecture}`, `TARGETPLATFORM=linux/${architecture}`];
  const given = [`REVISION=${workspace.revision}`, ...platforms, ...buildArguments].flatMap((argument) => ['--build-arg', argument]);
  // Only Docker's format has HEALTHCHECK. The archive loses it, and Kubernetes does not use it.
  const options = ['--format', 'docker', '--layers=false', '--force-rm', '--platform', `linux/${architecture}`, ...given];
  run(workspace, 'buildah', 'build', ...options, '--tag', imageTag(image, workspace.version), '--file', `Dockerfile.${name}`, '.');
  // If a base image lacks the architecture, buildah takes another one, and still labels the result as requested.
  const found = readImage(workspace, image, 'node --print process.arch');
  if (found !== NAMES[architecture].node) {
    throw new ReleaseError(
      `the ${name} image for ${architecture} has programs for ${found}: expected base images for ${architecture}; see --arch`,
    );
  }
}

export function writeImageArchive(workspace: Workspace, name: ImageName, architectures: readonly Architecture[]): void {
  const { files, version } = workspace;
  // An interrupted build may have left its index behind.
  const index = `localhost/openlake-index:${randomUUID()}`;
  const images = architectures.map((architecture) => `containers-storage:${imageTag({ name, architecture }, version)}`);
  outputOf(workspace, 'buildah', 'manifest', 'create', index, ...images);
  // A colon would end the path in the destination, so the path is relative.
  const archive = `oci-archive:openlake-${name}-${version}.oci.tar:${indexTag(name, version)}`;
  run({ ...workspace, source: files }, 'buildah', 'manifest', 'push', '--quiet', '--all', '--rm', '--format', 'oci', index, archive);
}

/** Returns what a shell script prints in an image. */
export function readImage(workspace: Workspace, image: Image, script: string): string {
  const container = outputOf(workspace, 'buildah', 'from', '--pull-never', imageTag(image, workspace.version));
  try {
    return outputOf(workspace, 'buildah', 'run', container, '--', 'sh', '-ec', script);
  } finally {
    outputOf(workspace, 'buildah', 'rm', container);
  }
}
