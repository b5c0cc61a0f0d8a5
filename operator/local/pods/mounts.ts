/** Creates the folders and files that are volumes of a pod on Kubernetes: its drives, and the Secret with its configuration. */
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import path from 'node:path';
import type { V1Secret } from '@kubernetes/client-node';
import { joinParts, SHARED_FILE } from '../../../node/config/file.ts';
import { LATER_FILE } from '../../../node/config/later-keys.ts';
import { parseNodeConfig } from '../../../node/config/load.ts';
import { appendLaterKeys } from '../../../node/config/toml.ts';
import { PEER_TLS_FILES } from '../../desired/peer-tls.ts';
import { readIfPresent, replaceFile } from '../directory/files.ts';
import { isOnDiskOf } from './disk.ts';
import { type LocalPod, mapConfig } from './pod.ts';

/**
 * Creates the pod's folders, and writes its configuration as one file if it changed.
 *
 * The folders of drives are created at the first start only. If one is missing later, the drive is lost, and a new folder would be a blank
 * drive. Spares may be added at any time.
 */
export function mountPod(pod: LocalPod, source: { readonly config: V1Secret; readonly firstStart: boolean }): void {
  mkdirSync(path.dirname(pod.logFile), { recursive: true });
  for (const mount of pod.mounts) {
    mkdirSync(mount.outside, { recursive: true, mode: 0o700 });
    if (mount.secret === undefined) continue;
    if (mount.secret !== source.config.metadata?.name)
      throw new Error(`Cannot mount Secret ${mount.secret}: it is not one of the cluster's`);
    const mapped = configOf(pod, source.config);
    const file = path.join(mount.outside, `${pod.name}.toml`);
    const further = Object.entries(source.config.stringData ?? {}).filter(([name]) => !name.endsWith('.toml'));
    for (const [name, text] of further) writeIfNew(path.join(mount.outside, name), text);
    writeIfNew(file, mapped);
    const known = new Set(further.map(([name]) => name));
    const old = readdirSync(mount.outside).filter((name) => name.startsWith(PEER_TLS_FILES) && !known.has(name));
    for (const name of old) rmSync(path.join(mount.outside, name));
    makeDrives(mapped, source);
  }
}

/** The configuration of a pod, with paths of this machine. Throws if the Secret has none, or an invalid one. */
export function configOf(pod: LocalPod, config: V1Secret): string {
  const key = `${pod.name}.toml`;
  const own = config.stringData?.[key];
  const shared = config.stringData?.[SHARED_FILE];
  if (own === undefined || shared === undefined)
    throw new Error(`Cannot use Secret ${config.metadata?.name}: it has no key ${key} or ${SHARED_FILE}`);
  const limitOf = (folder: string): number | undefined =>
    isOnDiskOf(path.resolve(pod.logFile, '../..'), folder) ? pod.driveBytes : undefined;
  const later = config.stringData?.[LATER_FILE];
  const text = joinParts(own, shared);
  return mapConfig(later === undefined ? text : appendLaterKeys(text, later), { mounts: pod.mounts, limitOf });
}

function writeIfNew(file: string, text: string): void {
  if (readIfPresent(file) !== text) replaceFile(file, { text, mode: 0o600 });
}

function makeDrives(text: string, { firstStart }: { readonly firstStart: boolean }): void {
  const result = parseNodeConfig(text);
  if (result.kind === 'invalid') return;
  for (const drive of result.config.drives) {
    if (drive.path !== undefined && (firstStart || drive.spare === true)) mkdirSync(drive.path, { recursive: true, mode: 0o700 });
  }
}
