/** Whether the nodes use the newest configuration, by the hashes that they report. */
import { createHash } from 'node:crypto';
import type { ConfigView } from '../../../node/admin/schemas.ts';
import type { MemberStatus } from '../../api/status.ts';
import type { LaterPart } from '../../desired/config.ts';
import { type Finding, no } from '../conditions.ts';
import type { ObservedMember } from './members.ts';

/** What nodes report when they use the newest configuration. */
export type NewestConfig = { readonly configHashes: ReadonlyMap<string, string>; readonly laterConfig: LaterPart };

/** Whether a node uses the newest configuration. */
export function usesNewest({ nodeName }: Pick<MemberStatus, 'nodeName'>, config: ConfigView, newest: NewestConfig): boolean {
  const isLaterRead = config.later === undefined || config.later.hash === newest.laterConfig.hash;
  return config.hash === newest.configHashes.get(nodeName) && isLaterRead;
}

/** Nodes that reject the latest configuration, have not loaded it yet, or do not support all of its keys. */
export function checkConfig(members: readonly ObservedMember[], newest: NewestConfig): Finding | undefined {
  const refusals: string[] = [];
  const waiting: string[] = [];
  const older: string[] = [];
  const ignored = new Set<string>();
  for (const { member, answer } of members) {
    if (answer?.config === undefined) continue;
    const name = `${member.id} (${member.nodeName})`;
    const unknown = answer.config.later?.ignored ?? [];
    if (answer.config.refusal !== '') refusals.push(`member ${name}: ${answer.config.refusal}`);
    else if (!usesNewest(member, answer.config, newest)) waiting.push(name);
    else if (unknown.length > 0) {
      older.push(name);
      for (const key of unknown) ignored.add(key);
    }
  }
  if (refusals.length > 0) return no('ConfigRefused', refusals.join('; '));
  if (waiting.length > 0) return no('ConfigPending', `members that have not applied the latest configuration yet: ${waiting.join(', ')}`);
  if (older.length === 0) return undefined;
  return no('ConfigNotUnderstood', `members whose release does not support ${[...ignored].join(', ')}: ${older.join(', ')}`);
}

/** One hash for the configurations of all members, in the order of members. */
export function sumOfHashes(hashes: readonly string[]): string {
  return createHash('sha256').update(hashes.join('\n')).digest('hex');
}
