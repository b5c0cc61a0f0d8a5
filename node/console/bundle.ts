/** Reads the browser code that build.mjs has bundled. A node whose console nobody opens does not load it. */
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { applicationRoot } from '../runtime/installation.ts';

export const BUNDLE_FILE: string = join(applicationRoot, 'node', 'console', '.built', 'bundle.json');

/** The URL paths of what the page loads. */
type Entries = { readonly script: string; readonly style: string; readonly icon: string };

export type Bundle = Entries & { readonly gzipped: ReadonlyMap<string, Buffer> };

/** Returns a function that gives the current bundle, or undefined if none was built. */
export function bundleReader(file: string): () => Promise<Bundle | undefined> {
  let loaded: { readonly modifiedMs: number; readonly bundle: Promise<Bundle> } | undefined;
  return async () => {
    const found = await stat(file).catch(() => undefined);
    if (found !== undefined && found.mtimeMs !== loaded?.modifiedMs) loaded = { modifiedMs: found.mtimeMs, bundle: readBundle(file) };
    return await loaded?.bundle.catch((error: unknown) => {
      loaded = undefined;
      throw error;
    });
  };
}

async function readBundle(file: string): Promise<Bundle> {
  const { script, style, icon, gzipped } = JSON.parse(await readFile(file, 'utf8')) as Entries & { gzipped: Record<string, string> };
  return { script, style, icon, gzipped: new Map(Object.entries(gzipped).map(([path, text]) => [path, Buffer.from(text, 'base64')])) };
}
