/** Compiles the data plane and the Python wheel. Zig links both for an old glibc and any architecture, whatever this machine has. */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { type Architecture, rustTarget } from './architectures.ts';
import { outputOf, run, type Workspace } from './workspace.ts';

/** That of RHEL 8, and the oldest on which Node.js 26 and PyTorch run. */
const GLIBC = '2.28';

const TOOLS = ['ziglang==0.15.2', 'cargo-zigbuild==0.24.0', 'maturin==1.17.3'];

/** Installs the tools from PyPI into the cache, once, and puts them on the path. */
export function withBuildTools(workspace: Workspace): Workspace {
  const folder = join(workspace.cache, 'tools');
  const mark = join(folder, 'installed');
  if (!existsSync(mark) || readFileSync(mark, 'utf8') !== TOOLS.join()) {
    rmSync(folder, { recursive: true, force: true });
    run(workspace, 'python3', '-m', 'venv', folder);
    run(workspace, join(folder, 'bin', 'pip'), 'install', '--quiet', '--disable-pip-version-check', ...TOOLS);
    writeFileSync(mark, TOOLS.join());
  }
  return { ...workspace, env: { ...workspace.env, PATH: [join(folder, 'bin'), workspace.env['PATH']].join(delimiter) } };
}

const cargoOptions = (target: string): readonly string[] => ['--release', '--locked', '--target-dir', target];

/** The machine's `strip` knows one architecture. The objcopy that comes with Rust knows all, but needs the path of Rust's LLVM. */
function stripDebugInformation(workspace: Workspace, { from, to }: { readonly from: string; readonly to: string }): void {
  const folder = (name: string): string => outputOf(workspace, 'rustc', '--print', name);
  const env = { ...workspace.env, LD_LIBRARY_PATH: join(folder('sysroot'), 'lib') };
  run({ ...workspace, env }, join(folder('target-libdir'), '../bin/rust-objcopy'), '--strip-debug', from, to);
}

/** Returns the path of the data plane in the sources. The image and the npm package contain this same file. */
export function buildDataPlane(workspace: Workspace, architecture: Architecture): string {
  const target = join(workspace.cache, 'data-plane');
  const addon = ['--manifest-path', 'native/addon/Cargo.toml', '--target', `${rustTarget(architecture)}.${GLIBC}`];
  // Zig would strip the function names, which profilers need, together with the debug information.
  run(workspace, 'cargo-zigbuild', 'rustc', ...addon, ...cargoOptions(target), '--', '-C', 'strip=none');
  const path = `native/release-${architecture}.node`;
  stripDebugInformation(workspace, { from: join(target, rustTarget(architecture), 'release', 'libopenlake_addon.so'), to: path });
  return path;
}

/** maturin rejects a wheel that needs a newer glibc than its name says. */
export function buildWheel(workspace: Workspace, architecture: Architecture, out: string): void {
  const portable = ['--zig', '--target', rustTarget(architecture), '--compatibility', `manylinux_${GLIBC.replace('.', '_')}`];
  // In a target directory of its own: maturin names another C compiler, so the two builds would invalidate each other.
  const options = [...portable, ...cargoOptions(join(workspace.cache, 'wheel'))];
  run(workspace, 'maturin', 'build', '--manifest-path', 'native/python/Cargo.toml', ...options, '--out', out);
}
