/** Removes single rules from a lifecycle configuration as nodes return it. Pure. */
import { parseResponse } from '../../../node/client/aws-client.ts';

/** `expiresAll`: whether it expires current objects without a filter. */
export type StoredRule = { readonly id: string; readonly expiresAll: boolean };

/** Empty if no rule is left. */
export function withoutRules(document: string, isRemoved: (rule: StoredRule) => boolean): string {
  // Nodes escape each `<` in a value, so the text of a rule ends at the first end tag.
  const rest = document.replace(/<Rule>.*?<\/Rule>/gs, (text) => (isRemoved(readRule(text)) ? '' : text));
  return rest.includes('<Rule>') ? rest : '';
}

function readRule(text: string): StoredRule {
  const rule = parseResponse(text);
  const has = (element: string): boolean => rule.texts(element).some((value) => value !== '');
  const hasFilter = ['Prefix', 'Key', 'ObjectSizeLessThan'].some(has) || rule.texts('ObjectSizeGreaterThan').some((size) => size !== '0');
  const expires = rule.texts('Status').includes('Enabled') && ['Days', 'Date'].some(has);
  return { id: rule.texts('ID')[0] ?? '', expiresAll: expires && !hasFilter };
}
