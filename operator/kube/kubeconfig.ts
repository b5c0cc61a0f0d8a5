/** Reads a kubeconfig file that a user names. */
import path from 'node:path';
import type { KubeConfig } from '@kubernetes/client-node';
import { parse } from 'yaml';
import { readTextFile } from '../../node/text/text-file.ts';
import { refusePastedYaml } from '../api/pasted-yaml.ts';

/** Throws if the file cannot be read. On Windows, `kubectl config view --raw > FILE` writes UTF-16. */
export function readKubeconfig(file: string): string {
  const text = readTextFile(file, { parse });
  refusePastedYaml(text);
  return text;
}

export function loadKubeconfig(config: KubeConfig, file: string): void {
  config.loadFromString(readKubeconfig(file));
  config.makePathsAbsolute(path.dirname(file));
}
