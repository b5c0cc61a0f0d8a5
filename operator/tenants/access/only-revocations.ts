/** The part of a change to a bucket's policy that takes access away. Pure. */
import { covers, intersect, isAllow, type JsonStatement, uncovered, valuesOf } from '../../../node/policy/json-statements.ts';
import { isObject } from '../../../node/text/json.ts';

type Statements = readonly JsonStatement[];

/** Each Deny of both, and each stored Allow as far as `wanted` still has it. It grants nothing that `stored` does not. */
export function onlyRevocations(stored: Statements, wanted: Statements): Statements {
  const allows = wanted.filter(isAllow).flatMap(byPrincipal);
  const isWanted = (part: JsonStatement): boolean => allows.some((allow) => covers(forPrincipalOf(part, allow), part));
  const remainderOf = (statement: JsonStatement): Statements => {
    const parts = byPrincipal(statement);
    if (parts.every(isWanted)) return [statement];
    return parts.flatMap((part) => (isWanted(part) ? [part] : allows.flatMap((allow) => sharedBy(part, allow))));
  };
  const denials = wanted.filter((one) => !isAllow(one));
  // A Sid must be unique, and a stored statement may have it.
  const added = uncovered(denials, stored).map(({ Sid: _sid, ...denial }) => denial);
  return [...stored.flatMap((one) => (isAllow(one) ? remainderOf(one) : [one])), ...added];
}

/** One statement for each principal, so that removing one of them leaves the others. */
function byPrincipal({ Sid: _sid, ...statement }: JsonStatement): Statements {
  const { Principal } = statement;
  if (!isObject(Principal)) return [statement];
  return Object.entries(Principal).flatMap(([kind, names]) =>
    valuesOf(names).map((name) => ({ ...statement, Principal: name === '*' ? name : { [kind]: name } })),
  );
}

/** A statement for everyone applies to the principal of `other` too. */
function forPrincipalOf(other: JsonStatement, statement: JsonStatement): JsonStatement {
  return statement['Principal'] === '*' && 'Principal' in other ? { ...statement, Principal: other['Principal'] } : statement;
}

function sharedBy(stored: JsonStatement, wanted: JsonStatement): Statements {
  const before = forPrincipalOf(wanted, stored);
  const after = forPrincipalOf(stored, wanted);
  const { Principal } = before;
  if (Principal === undefined || JSON.stringify(Principal) !== JSON.stringify(after['Principal'])) return [];
  return intersect(before, after).map((shared) => ({ ...shared, Principal }));
}
