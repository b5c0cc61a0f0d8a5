/**
 * Reads and writes DIR/state.json.
 *
 * The supervisor writes it. `status` and `down` read it, so they work without a supervisor.
 */
import { describeProblem } from '../../../node/config/check.ts';
import { validateCluster } from '../../api/validate.ts';
import { LocalError } from '../local-error.ts';
import { readJsonFile, replaceFile, type Stored, storedOrRebuilt } from './files.ts';
import type { LocalState } from './local-state.ts';
import type { DataPaths } from './paths.ts';
import { rebuildState } from './rebuild.ts';

/**
 * The state of a directory; undefined if nothing ever ran there. If the file is lost or damaged, it is rebuilt from the configurations of
 * the nodes, and `report` gets a message. Throws LocalError if another release wrote it in another format.
 */
export function readState(paths: DataPaths, report: (line: string) => void = () => undefined): LocalState | undefined {
  return storedOrRebuilt(paths.state, readStored(paths), {
    rebuild: () => rebuildState(paths),
    rebuilt: 'nodes, sets and ports are recovered from the node configurations',
    nothingLeft: 'no cluster was ever in service here, so this counts as a first start',
    report,
  });
}

/** The state in the file; undefined if it is lost or damaged. */
export function readStoredState(paths: DataPaths): LocalState | undefined {
  const stored = readStored(paths);
  return stored.kind === 'ok' ? stored.value : undefined;
}

/** The error for a directory without a usable state. */
export function noCluster(paths: DataPaths): LocalError {
  const stored = readStored(paths);
  const damage = stored.kind === 'damaged' ? `its state.json is damaged (${stored.reason})` : 'its secrets are lost';
  const reason = stored.kind === 'absent' ? 'it has no state.json' : `${damage}, and there is no node configuration to rebuild from`;
  return new LocalError(`There is no cluster in ${paths.root}: ${reason}`);
}

function readStored(paths: DataPaths): Stored<LocalState> {
  const file = readJsonFile(paths.state);
  if (file.kind !== 'ok') return file;
  const { format, clusterId, bootstrapped, members, layout, pods } = file.value;
  if (format !== 1 && format !== undefined)
    throw new LocalError(`Cannot use ${paths.state}: its format is ${JSON.stringify(format)}, expected 1: another release wrote it`);
  if (format === undefined || clusterId === undefined || members === undefined || !Array.isArray(pods))
    return { kind: 'damaged', reason: 'format, clusterId, members or pods is missing' };
  // An earlier release knew fewer fields of the resource. The check fills in their defaults.
  const document = { ...(file.value['cluster'] as object | undefined), status: { clusterId, bootstrapped, members, layout } };
  const result = validateCluster(document);
  if (result.kind === 'invalid') return { kind: 'damaged', reason: result.problems.slice(0, 1).map(describeProblem).join('') };
  const { status: _, ...cluster } = result.cluster;
  const state = { ...(file.value as unknown as LocalState), cluster };
  const lastReady = state.lastReady === undefined ? undefined : validateCluster(state.lastReady);
  return { kind: 'ok', value: lastReady?.kind === 'ok' ? { ...state, lastReady: lastReady.cluster } : state };
}

export function writeState(paths: DataPaths, state: LocalState): void {
  replaceFile(paths.state, { text: `${JSON.stringify(state, null, 2)}\n`, mode: 0o600 });
}
