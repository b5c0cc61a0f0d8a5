/**
 * Finds the running storage nodes of a data directory, by the configuration file that their command line names.
 *
 * The state file names them too. But it can be lost, or the supervisor was killed before it wrote that it had started a node.
 */
import path from 'node:path';
import { commandLines, identifyProcess, isAlive, type ProcessIdentity } from '../process/identity.ts';
import type { PodState } from './local-state.ts';
import type { DataPaths } from './paths.ts';

export type RunningNode = { readonly name: string; readonly process: ProcessIdentity };

/** All nodes that run without a supervisor: those in the state file, and any others. */
export function leftoverNodes(paths: DataPaths, pods: readonly PodState[]): RunningNode[] {
  const known = pods.flatMap(({ name, process }) => (process !== undefined && isAlive(process) ? [{ name, process }] : []));
  const others = runningNodes(paths).filter(({ process }) => known.every((node) => node.process.pid !== process.pid));
  return [...known, ...others];
}

export function runningNodes(paths: DataPaths): RunningNode[] {
  return commandLines().flatMap(([pid, command]) => {
    const [, file, name = ''] = / --config (.*\/([^/]+)\.toml)(?: |$)/.exec(command) ?? [];
    const process = file === path.join(paths.node(name).config, `${name}.toml`) ? identifyProcess(pid) : undefined;
    return process === undefined ? [] : [{ name, process }];
  });
}
