/** Matches subject alternative names against a node, and against the name constraints of a CA. Pure. */
import type { X509Certificate } from 'node:crypto';
import type { GeneralName, GeneralSubtree, NameConstraints } from '@peculiar/asn1-x509';
import ipaddr from 'ipaddr.js';

const LABEL = /^(?!-)[a-z0-9_-]{1,63}(?<!-)$/;
const LONGEST_NAME = 253;

/** Whether this is a valid DNS name for a certificate. A numeric last label would make it an IP address. */
export function isHostName(name: string): boolean {
  const labels = name.toLowerCase().split('.');
  return name.length <= LONGEST_NAME && labels.every((label) => LABEL.test(label)) && !/^\d+$/.test(labels.at(-1) ?? '');
}

/** Whether one of the certificate's alternative names matches `wanted`, exactly or by a wildcard as the first label. */
export function isForName(certificate: X509Certificate, wanted: string): boolean {
  return isHostName(wanted) && certificate.checkHost(wanted, { subject: 'never', partialWildcards: false }) !== undefined;
}

/** Whether a CA with these name constraints may issue a certificate with these names. Constraints that cannot be evaluated reject it. */
export function areNamesAllowed(constraints: NameConstraints | undefined, names: readonly GeneralName[]): boolean {
  return names.every((name) => {
    const verdicts = (subtrees: readonly GeneralSubtree[] = []): (boolean | undefined)[] =>
      [...subtrees].filter(({ base }) => kindOf(base) === kindOf(name)).map((subtree) => covers(subtree, name));
    const permitted = verdicts(constraints?.permittedSubtrees);
    const excluded = verdicts(constraints?.excludedSubtrees);
    return (permitted.length === 0 || permitted.includes(true)) && excluded.every((verdict) => verdict === false);
  });
}

function kindOf(name: GeneralName): string | undefined {
  return Object.entries(name).find(([, value]) => value !== undefined)?.[0];
}

/** Undefined for what the data plane does not evaluate: other kinds of name, and the limits of a subtree. */
function covers({ base, minimum, maximum }: GeneralSubtree, name: GeneralName): boolean | undefined {
  if (minimum !== 0 || maximum !== undefined) return undefined;
  if (base.iPAddress !== undefined && name.iPAddress !== undefined) {
    const [address, range] = [ipaddr.parse(name.iPAddress), ipaddr.parseCIDR(base.iPAddress)];
    return address.kind() === range[0].kind() && address.match(range);
  }
  if (base.dNSName === undefined || name.dNSName === undefined) return undefined;
  const [parent, child] = [base.dNSName.toLowerCase(), name.dNSName.toLowerCase()];
  if (parent === '' || child === parent) return true;
  if (child.endsWith(parent.startsWith('.') ? parent : `.${parent}`)) return true;
  // A wildcard may match a name within the subtree.
  return child.startsWith('*.') && parent.endsWith(child.slice(1)) ? undefined : false;
}
