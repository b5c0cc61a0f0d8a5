/** When a policy makes a bucket public, by the rules of S3's user guide ("The meaning of public"). */
import { BlockList } from 'node:net';
import { rangeOf } from './conditions.ts';
import type { Condition, Statement } from './statement.ts';
import { isFixed } from './variables.ts';

/** A condition on one of these keys excludes anonymous clients if it only matches fixed values. */
const KEYS =
  'aws:PrincipalAccount aws:PrincipalArn aws:PrincipalOrgID aws:SourceAccount aws:SourceArn aws:SourceVpc aws:SourceVpce aws:userid';
const OPERATORS = /^(ForAnyValue:)?(StringEquals|StringEqualsIgnoreCase|StringLike|ArnEquals|ArnLike)$/;
/** The account and the user id of an unsigned request. */
const ANONYMOUS = 'anonymous';
/** A range with a shorter prefix is public. */
const SHORTEST_PREFIX = { 4: 8, 6: 32 } as const;
/** Not routed on the internet, so they do not count towards the total. */
const PRIVATE_RANGES = '10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12 192.168.0.0/16 fc00::/7 fe80::/10'.split(' ');

/** Whether a policy allows anything to principals that it does not name. */
export function isPublic(statements: readonly Statement[]): boolean {
  const open = statements.filter(
    ({ effect, who, conditions }) => effect === 'allow' && who?.values.includes('*') === true && !conditions.some(excludesAnonymous),
  );
  const limits = open.map(({ conditions }) => conditions.find(limitsAddresses));
  return limits.includes(undefined) || isBroad(limits.flatMap((condition) => condition?.values ?? []));
}

function isNamed(value: string): boolean {
  return isFixed(value) && value.toLowerCase() !== ANONYMOUS;
}

function excludesAnonymous({ operator, key, values }: Condition): boolean {
  return KEYS.split(' ').includes(key) && OPERATORS.test(operator) && values.every(isNamed);
}

function limitsAddresses({ operator, key, values }: Condition): boolean {
  const isNarrow = values.map(rangeOf).every((range) => range !== undefined && range.prefix >= SHORTEST_PREFIX[range.version]);
  return key === 'aws:SourceIp' && /^(ForAnyValue:)?IpAddress$/.test(operator) && isNarrow && !isBroad(values);
}

/** Whether the ranges together have as many addresses as a single range that counts as public. */
function isBroad(values: readonly string[]): boolean {
  return ([4, 6] as const).some((version) => {
    const ranges = [...PRIVATE_RANGES, ...values].flatMap((value, index) => {
      const range = rangeOf(value);
      const [address = ''] = value.split('/');
      return range?.version === version ? [{ address, prefix: range.prefix, isPrivate: index < PRIVATE_RANGES.length }] : [];
    });
    const counted = new BlockList();
    // In units of the broadest range that is not public.
    let total = 0;
    // Two ranges are disjoint, or the one with the shorter prefix contains the other.
    for (const { address, prefix, isPrivate } of ranges.toSorted((left, right) => left.prefix - right.prefix)) {
      if (counted.check(address, `ipv${version}`)) continue;
      counted.addSubnet(address, prefix, `ipv${version}`);
      if (!isPrivate) total += 2 ** (SHORTEST_PREFIX[version] - prefix);
    }
    return total >= 2;
  });
}
