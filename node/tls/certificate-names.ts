/** Matches subject alternative names against a node, and against the name constraints of a CA. Pure. */
import type { CertificateFields } from './certificate-fields.ts';
import { type DerElement, notDer, readDer } from './der.ts';

const DNS = 0x82;
const ADDRESS = 0x87;
/** The subject itself counts as such a name. */
const DIRECTORY = 0xa4;
const LABEL = /^(?!-)[a-z0-9_-]{1,63}(?<!-)$/;
const LONGEST_NAME = 253;

/** Whether this is a valid DNS name for a certificate. A numeric last label would make it an IP address. */
export function isHostName(name: string): boolean {
  const labels = name.toLowerCase().split('.');
  return name.length <= LONGEST_NAME && labels.every((label) => LABEL.test(label)) && !/^\d+$/.test(labels.at(-1) ?? '');
}

/** Whether one of the certificate's names matches `wanted`, exactly or by a wildcard in the first label. */
export function isForName({ names }: CertificateFields, wanted: string): boolean {
  if (!isHostName(wanted)) return false;
  const [, ...parents] = wanted.toLowerCase().split('.');
  const accepted = parents.length >= 2 ? [wanted.toLowerCase(), `*.${parents.join('.')}`] : [wanted.toLowerCase()];
  return names.some(({ tag, content }) => tag === DNS && accepted.includes(content.toString('latin1').toLowerCase()));
}

/** Whether a CA with these name constraints may issue this certificate. Constraints that cannot be evaluated reject it. */
export function areNamesAllowed(constraints: Buffer | undefined, certificate: CertificateFields): boolean {
  if (constraints === undefined) return true;
  try {
    return validateNames(readDer(constraints), [...certificate.names, { tag: DIRECTORY, content: certificate.subject }]);
  } catch {
    return false;
  }
}

function validateNames(subtrees: readonly DerElement[], names: readonly DerElement[]): boolean {
  const [permitted, excluded] = [0xa0, 0xa1].map((tag) => subtrees.filter((subtree) => subtree.tag === tag).flatMap(readSubtrees));
  return names.every((name) => {
    const sameKind = (bases: readonly DerElement[] | undefined): readonly DerElement[] =>
      (bases ?? []).filter(({ tag }) => tag === name.tag);
    const allowed = sameKind(permitted);
    if (allowed.length > 0 && !allowed.some((base) => covers(base, name) === true)) return false;
    return !sameKind(excluded).some((base) => covers(base, name) !== false);
  });
}

/** The `minimum` and `maximum` fields of a subtree are unused. */
function readSubtrees({ content }: DerElement): DerElement[] {
  return readDer(content).map((subtree) => {
    const [base, ...limits] = readDer(subtree.content);
    if (base === undefined || limits.length > 0) throw notDer();
    return base;
  });
}

/** Undefined for unsupported kinds of name. */
function covers(base: DerElement, name: DerElement): boolean | undefined {
  if (name.tag === ADDRESS) {
    const { length } = name.content;
    if (base.content.length !== length * 2) return false;
    return name.content.every((byte, index) => {
      const mask = base.content[length + index] ?? 0;
      return (byte & mask) === ((base.content[index] ?? 0) & mask);
    });
  }
  if (name.tag !== DNS) return undefined;
  const [parent, child] = [base, name].map(({ content }) => content.toString('latin1').toLowerCase()) as [string, string];
  if (parent === '' || child === parent) return true;
  if (child.endsWith(parent.startsWith('.') ? parent : `.${parent}`)) return true;
  // A wildcard may match a name within the subtree.
  return child.startsWith('*.') && parent.endsWith(child.slice(1)) ? undefined : false;
}
