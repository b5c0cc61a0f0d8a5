/** Reads and removes single rules of a lifecycle configuration as nodes return it. Pure. */
import { parseResponse } from '../../../node/client/aws-client.ts';

/** `expiresAll`: whether it expires current objects without a filter. */
export type StoredRule = { readonly id: string; readonly prefix: string; readonly expiresAll: boolean };

/** Nodes escape each `<` in a value, so the text of a rule ends at the first end tag. */
const RULE = /<Rule>.*?<\/Rule>/gs;

export function storedRules(document: string): readonly StoredRule[] {
  return (document.match(RULE) ?? []).map(readRule);
}

/** Empty if no rule is left. */
export function withoutRules(document: string, isRemoved: (rule: StoredRule) => boolean): string {
  const rest = document.replace(RULE, (text) => (isRemoved(readRule(text)) ? '' : text));
  return rest.includes('<Rule>') ? rest : '';
}

function readRule(text: string): StoredRule {
  const rule = parseResponse(text);
  const has = (element: string): boolean => rule.texts(element).some((value) => value !== '');
  const hasFilter = ['Prefix', 'Key', 'ObjectSizeLessThan'].some(has) || rule.texts('ObjectSizeGreaterThan').some((size) => size !== '0');
  const expires = rule.texts('Status').includes('Enabled') && ['Days', 'Date'].some(has);
  return { id: rule.texts('ID')[0] ?? '', prefix: rule.texts('Prefix')[0] ?? '', expiresAll: expires && !hasFilter };
}
