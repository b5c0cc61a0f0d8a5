/**
 * A host's record of its cluster: a small state file that is written when the cluster is formed.
 *
 * The short form describes the desired cluster, but not whether it already exists. Without the record, disks that all failed to mount would
 * look like a new cluster, and an edited file like a new layout. It must be readable when the disks are not, so it is stored in systemd's
 * StateDirectory=, or else next to the configuration.
 */
import { closeSync, existsSync, fsyncSync, openSync, renameSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { Type } from 'typebox';
import { messageOf } from '../../text/message-of.ts';
import { readTextFile } from '../../text/text-file.ts';
import { check, describeProblem, type Problem } from '../check.ts';
import type { NodeConfig } from '../schema.ts';
import { stateFile } from '../state-file.ts';
import { compareSettings, fixedSettings, hostSettings } from './settings.ts';

const MAXIMUM_BYTES = 1024 * 1024;

const HostRecordSchema = Type.Object({
  /** 32 hex digits. Derived from the initial addresses and credentials, and unchanged when those change. */
  cluster: Type.String({ pattern: '^[0-9a-f]{32}$' }),
  /** Every disk of every host has served at least once, so a blank disk on any host is a lost one. */
  whole: Type.Boolean(),
  /** The same, for the disks of this host. */
  served: Type.Boolean({ default: false }),
  /** What can never change (fixedSettings). */
  settings: Type.Unsafe<Readonly<Record<string, string>>>({ type: 'object', additionalProperties: { type: 'string' } }),
});

export type HostRecord = Type.Static<typeof HostRecordSchema>;

/** The path of the record for a configuration file. */
export function hostRecordPath(file: string): string {
  return stateFile(file, 'cluster');
}

/** Undefined where there is none; throws where there is one that cannot be read. */
export function readHostRecord(file: string): HostRecord | undefined {
  const place = hostRecordPath(file);
  if (!existsSync(place)) return undefined;
  const { value, problems } = check(HostRecordSchema, JSON.parse(readTextFile(place, { maximumBytes: MAXIMUM_BYTES, onlyFiles: true })));
  if (problems.length > 0) throw new Error(problems.map(describeProblem).join('; '));
  return value as HostRecord;
}

/** The differences between a configuration and the cluster that was formed. */
export function changedSettings(config: NodeConfig, record: HostRecord): Problem[] {
  const problems = compareSettings(fixedSettings(hostSettings(config)), record.settings).map(({ key, here, there }): Problem => {
    if (there === undefined) return { path: key, value: here, expected: 'no such node: hosts cannot be added to an existing cluster' };
    return { path: key, value: here, expected: `${there}, with which the cluster was formed` };
  });
  const { id } = config.cluster;
  if (id !== record.cluster)
    problems.push({ path: 'cluster.id', value: id, expected: `${record.cluster}, the id of the cluster that was formed` });
  return problems;
}

/** Replaces the record; it is durable when this returns. */
export function writeHostRecord(file: string, record: HostRecord): void {
  const place = hostRecordPath(file);
  const temporary = `${place}.new`;
  try {
    writeFileSync(temporary, `${JSON.stringify(record, null, 2)}\n`, { mode: 0o600, flush: true });
    renameSync(temporary, place);
    const folder = openSync(path.dirname(place), 'r');
    fsyncSync(folder);
    closeSync(folder);
  } catch (error) {
    const reason = messageOf(error);
    throw new Error(
      `Cannot write ${place}, this host's record of its cluster (${reason}); make its folder writable, or set another one ` +
        'in STATE_DIRECTORY, as StateDirectory= of a systemd unit does',
      { cause: error },
    );
  }
}
