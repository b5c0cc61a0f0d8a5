/** Notices a public Allow that has lost its Condition, which is also what a merge patch leaves of an unset value. Pure. */
import { covers, isAllow, type JsonStatement } from '../../../node/policy/json-statements.ts';
import { principalsOf } from '../../../node/policy/missing-principals.ts';

const isPublic = (statement: JsonStatement): boolean => isAllow(statement) && principalsOf(statement).includes('*');
const hasCondition = ({ Condition }: JsonStatement): boolean => Object.keys(Condition ?? {}).length > 0;

/** Why the statements `wanted` must not replace the stored ones, if so. */
export function lostCondition(wanted: readonly JsonStatement[], previous: readonly JsonStatement[]): string | undefined {
  const before = previous.filter(isPublic);
  const isOpened = (statement: JsonStatement): boolean =>
    before.some((one) => hasCondition(one) && one['Sid'] === statement['Sid'] && covers({ ...statement, Condition: undefined }, one)) &&
    !before.some((one) => !hasCondition(one) && covers(one, statement));
  const index = wanted.findIndex((statement) => isPublic(statement) && !hasCondition(statement) && isOpened(statement));
  if (index === -1) return undefined;
  return `Statement[${index}] has lost its Condition, so it would allow everyone: restore that, or give the statement a new Sid to mean it`;
}
