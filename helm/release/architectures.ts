/** The CPU architectures of a release, by their names in images and in Kubernetes. */
export const ARCHITECTURES = ['amd64', 'arm64'] as const;

export type Architecture = (typeof ARCHITECTURES)[number];

/** What `uname -m` and Node.js call them. */
export const NAMES: Readonly<Record<Architecture, { readonly machine: string; readonly node: string }>> = {
  amd64: { machine: 'x86_64', node: 'x64' },
  arm64: { machine: 'aarch64', node: 'arm64' },
};

export const isNative = (architecture: Architecture): boolean => NAMES[architecture].node === process.arch;

export function rustTarget(architecture: Architecture): string {
  return `${NAMES[architecture].machine}-unknown-linux-gnu`;
}
