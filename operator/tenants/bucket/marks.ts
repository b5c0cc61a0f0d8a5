/**
 * The marks in `status.settings`, by which a resource knows the settings that it has applied. Pure.
 *
 * The cluster normalizes a setting, so the desired and the stored document cannot be compared directly. A mark has three hashes instead,
 * as of the last write:
 *
 *     desired and stored document . outline of the stored one . stored one
 *
 * If the first is unchanged, there is nothing to do. The others show whether the setting is still the resource's after the spec has changed.
 * Release 0.6.0 stored no outline, and 0.4.0 only the first hash.
 */
import { statementsOf } from '../../../node/policy/json-statements.ts';
import { principalsOf } from '../../../node/policy/missing-principals.ts';
import { hashOf } from '../../desired/hash.ts';

const driftHash = (document: string, found: string): string => hashOf([document, found]).slice(0, 16);

/** Of a policy, without the names of its principals: GetBucketPolicy shows a unique ID in place of one that has been deleted. */
function outlineHash(found: string): string {
  const statements = statementsOf(found).map((statement) => {
    const { Principal: _principal, NotPrincipal: _notPrincipal, ...body } = statement;
    return [body, principalsOf(statement).map((principal) => principal === '*')];
  });
  return hashOf(statements).slice(0, 16);
}

/** Whether the policy shows a unique ID. */
export function namesDeletedPrincipal(policy: string): boolean {
  return statementsOf(policy).some((statement) => principalsOf(statement).some((principal) => /^(AIDA|AROA)/.test(principal)));
}

export function markOf(document: string, found: string): string {
  return [driftHash(document, found), outlineHash(found), driftHash('', found)].join('.');
}

/** With an empty `document`: whether the mark is that of a deletion, and the setting has not changed since. */
export function isMarkOf(mark: string | undefined, document: string, found: string): boolean {
  return mark?.startsWith(driftHash(document, found)) === true;
}

export const hasOutline = (mark: string | undefined): boolean => mark?.split('.').length === 3;

/** Whether the resource has applied a value, whatever has become of it. */
export const recordsValue = (mark: string | undefined): boolean => mark !== undefined && !isMarkOf(mark, '', '');

/** Whether the stored document is the one that the resource has applied. False if the mark cannot tell. */
export function wasApplied(mark: string | undefined, found: string): boolean {
  if (mark === undefined || found === '') return false;
  return mark.endsWith(`.${driftHash('', found)}`) || (namesDeletedPrincipal(found) && mark.includes(`.${outlineHash(found)}.`));
}
