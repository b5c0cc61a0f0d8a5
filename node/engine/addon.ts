/** Loads the native addon, which no other file does. Its types are generated from the declarations in `native/addon`. */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dataPlaneFile, instructionsToLeaveOut } from '../runtime/installation.ts';
import { messageOf } from '../text/message-of.ts';
import type { NativeModule } from './addon.generated.ts';

export type * from './addon.generated.ts';

/** Condition keys and their values: key, value, key, value, ... */
export type ContextEntries = readonly string[];

/** Loads the data plane. Throws an Error whose message lists the remedies. */
export function loadAddon(file: string = dataPlaneFile()): NativeModule {
  const addon = load(file);
  addon.leaveOutInstructions(instructionsToLeaveOut());
  return addon;
}

function load(file: string): NativeModule {
  if (!existsSync(file)) {
    throw new Error(
      `The data plane is not built: ${file} is missing.\n` +
        '  1. Run `npm run build` in a checkout, which compiles it; an installed package does that automatically in `openlake up`.\n' +
        '  2. In a container, use an image that was built for this version: the file is part of it.',
    );
  }
  try {
    return createRequire(import.meta.url)(file) as NativeModule;
  } catch (error) {
    throw new Error(
      `The data plane cannot be loaded from ${file}: ${messageOf(error)}\n` +
        '  1. If it was built on another machine or for another system, run `npm run build` again here.\n' +
        '  2. If the message names a missing library or version, this system is older than the one it was built on.',
      { cause: error },
    );
  }
}
