/** The Allow statements of a bucket's policy that end with the resource that has applied them. Pure. */
import { isAllow, type JsonStatement, keyOf, statementsOf } from '../../../node/policy/json-statements.ts';
import { principalsOf } from '../../../node/policy/missing-principals.ts';
import { wasApplied } from '../bucket/marks.ts';
import type { Ending } from './state.ts';

type Stored = { readonly present: string; readonly previous: readonly JsonStatement[] };

/** Those of `previous`, the statements of the stored document `present`. */
export function endedAllows({ marks, declared, onlyPublic }: Ending, { present, previous }: Stored): readonly JsonStatement[] {
  const isOwn = marks.some((mark) => wasApplied(mark, present));
  // The status may be lost, or a statement may have been added through S3.
  const declaredKeys = new Set(statementsOf(declared).map(keyOf));
  const own = previous.filter((statement) => isAllow(statement) && (isOwn || declaredKeys.has(keyOf(statement))));
  return own.filter((statement) => !onlyPublic || principalsOf(statement).includes('*'));
}
