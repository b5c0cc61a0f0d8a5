/** Builds an image with buildah, and writes it as an OCI archive. */
import { PLACEHOLDER_REGISTRY } from './kubernetes-files.ts';
import { outputOf, run, type Workspace } from './workspace.ts';

export type ImageName = 'node' | 'operator';

/** The name of an image in buildah's store, and in its archive. */
export function imageTag(name: ImageName, version: string): string {
  return `${PLACEHOLDER_REGISTRY}/${name}:${version}`;
}

/** `buildArguments` have the form NAME=VALUE. */
export function buildImage(workspace: Workspace, name: ImageName, buildArguments: readonly string[]): void {
  const { files, version, revision } = workspace;
  const tag = imageTag(name, version);
  const given = [`REVISION=${revision}`, ...buildArguments].flatMap((argument) => ['--build-arg', argument]);
  // Only Docker's format has HEALTHCHECK. The archive loses it, and Kubernetes does not use it.
  run(
    workspace,
    'buildah',
    'build',
    '--format',
    'docker',
    '--layers=false',
    '--force-rm',
    '--tag',
    tag,
    ...given,
    '--file',
    `Dockerfile.${name}`,
    '.',
  );
  // A colon would end the path in the destination, so the path is relative.
  run({ ...workspace, source: files }, 'buildah', 'push', '--quiet', tag, `oci-archive:openlake-${name}-${version}.oci.tar:${tag}`);
}

/** Returns what a shell script prints in an image. */
export function readImage(workspace: Workspace, name: ImageName, script: string): string {
  const container = outputOf(workspace, 'buildah', 'from', '--pull-never', imageTag(name, workspace.version));
  try {
    return outputOf(workspace, 'buildah', 'run', container, '--', 'sh', '-ec', script);
  } finally {
    outputOf(workspace, 'buildah', 'rm', container);
  }
}
