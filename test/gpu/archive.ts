/**
 * Writes a .tar.xz in layers that are compressed separately, so that an unchanged layer comes from the cache. Concatenated xz streams
 * are a valid xz file, and tar files without their end markers concatenate too.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempDisposableSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { cache, cachedFolder } from '../provision/cache.mjs';

const END_MARKER_BYTES = 1024;

export type Layer = {
  /** Copies the layer's files into an empty folder. */
  readonly fill: (folder: string) => void;
  /** The layer is cached until `inputs` changes. Without this, it is compressed each time, with a fast preset. */
  readonly cached?: { readonly name: string; readonly inputs: string };
};

function xz(input: Buffer, ...options: readonly string[]): Buffer {
  return execFileSync('xz', ['--threads=0', ...options], { input, maxBuffer: Number.POSITIVE_INFINITY });
}

function tarOf({ fill }: Layer): Buffer {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'openlake-pack-'));
  const content = join(folder.path, 'content');
  mkdirSync(content);
  fill(content);
  const words = ['--create', '--blocking-factor=1', '--owner=0', '--group=0', '--directory', content, '.'];
  return execFileSync('tar', words, { maxBuffer: Number.POSITIVE_INFINITY }).subarray(0, -END_MARKER_BYTES);
}

function compressed(layer: Layer): Buffer {
  if (layer.cached === undefined) return xz(tarOf(layer), '-1');
  const { name, inputs } = layer.cached;
  const file = cachedFolder(`gpu-archive/${name}/layer`, `${inputs}${layer.fill.toString()}`);
  if (!existsSync(file)) {
    console.log(`pack:gpu: compressing ${name} into ${cache}`);
    rmSync(dirname(file), { recursive: true, force: true });
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(`${file}.new`, xz(tarOf(layer), ...(process.arch === 'x64' ? ['--x86'] : []), '--lzma2=preset=6'));
    renameSync(`${file}.new`, file);
  }
  return readFileSync(file);
}

/** Returns the size in bytes. */
export function writeArchive(file: string, layers: readonly Layer[]): number {
  const content = Buffer.concat([...layers.map(compressed), xz(Buffer.alloc(END_MARKER_BYTES))]);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, content);
  return content.length;
}
