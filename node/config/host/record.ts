/**
 * A host's record of its cluster: a small state file that is written when the cluster is formed, and with each later layout.
 *
 * The short form describes the desired cluster, but not whether it already exists. Without the record, disks that all failed to mount would
 * look like a new cluster, and an edited file like a new layout. It must be readable when the disks are not, so it is stored in systemd's
 * StateDirectory=, or else next to the configuration.
 */
import { closeSync, existsSync, fsyncSync, openSync, renameSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { Type } from 'typebox';
import type { Layout } from '../../layout/succession.ts';
import { messageOf } from '../../text/message-of.ts';
import { readTextFile } from '../../text/text-file.ts';
import { check, describeProblem, type Problem } from '../check.ts';
import { layoutFields, storable } from '../layout-record.ts';
import type { NodeConfig } from '../schema.ts';
import { stateFile } from '../state-file.ts';
import { membersOf } from './pools.ts';
import { compareSettings, fixedSettings, hostSettings } from './settings.ts';

const MAX_BYTES = 8 * 1024 * 1024;

const Member = Type.Object({
  id: Type.Integer(),
  address: Type.String(),
  s3_port: Type.Integer(),
  peer_port: Type.Integer(),
  admin_port: Type.Integer(),
  incarnation: Type.Optional(Type.Integer()),
});

export const HostRecordSchema = Type.Object({
  /** 32 hex digits. Derived from the initial addresses and credentials, and unchanged when those change. */
  cluster: Type.String({ pattern: '^[0-9a-f]{32}$' }),
  /** Every disk of every host has served at least once, so a blank disk on any host is a lost one. */
  whole: Type.Boolean(),
  /** The same, for the disks of this host. */
  served: Type.Boolean({ default: false }),
  /** Whether a file without `network.rdma_client_networks` serves only local RDMA clients. Absent: it serves any. */
  restrictsRdmaClients: Type.Optional(Type.Boolean()),
  /** It was formed with explicit choices of TLS and secrets (choices.ts), so no file may omit them. */
  explicit: Type.Optional(Type.Boolean()),
  /** What can never change (fixedSettings). */
  settings: Type.Unsafe<Readonly<Record<string, string>>>({ type: 'object', additionalProperties: { type: 'string' } }),
  /** The current layout, unless it is still the first. It then replaces all of `settings` but the region. */
  layout: Type.Optional(Type.Object({ ...layoutFields, members: Type.Array(Member) })),
});

export type HostRecord = Type.Static<typeof HostRecordSchema>;

/** The record with a later layout, which only a fully formed cluster has. `hosts` includes its members. */
export function withLayout(record: HostRecord, layout: Layout, hosts: NodeConfig['nodes']): HostRecord {
  const members = membersOf(layout.sets);
  return { ...record, whole: true, layout: { ...storable(layout), members: hosts.filter(({ id }) => members.has(id)) } };
}

/** The path of the record for a configuration file. */
export function hostRecordPath(file: string): string {
  return stateFile(file, 'cluster');
}

/** Undefined where there is none; throws where there is one that cannot be read. */
export function readHostRecord(file: string): HostRecord | undefined {
  const place = hostRecordPath(file);
  if (!existsSync(place)) return undefined;
  const { value, problems } = check(HostRecordSchema, JSON.parse(readTextFile(place, { maximumBytes: MAX_BYTES, onlyFiles: true })));
  if (problems.length > 0) throw new Error(problems.map(describeProblem).join('; '));
  return value as HostRecord;
}

/** The differences between a configuration and the cluster that was formed. */
export function changedSettings(config: NodeConfig, record: HostRecord): Problem[] {
  const differences = compareSettings(fixedSettings(hostSettings(config)), record.settings);
  const problems = differences
    .filter(({ key }) => record.layout === undefined || key === 'region')
    .map(({ key, here, there }): Problem => {
      if (key === 'write_quorum')
        return { path: key, value: here ?? 'default', expected: `${there ?? 'default'}, with which the cluster was formed` };
      if (there === undefined) return { path: key, value: here, expected: 'no such node: hosts can only be added as a new pool' };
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
