/** Reads a Secret in a cluster's file as the API server does: `data` is base64, and `stringData` takes precedence. */
import { type Problem, Unshown } from '../../../node/config/check.ts';
import { shownKey } from '../../../node/config/nearest-key.ts';
import { isObject } from '../../../node/text/json.ts';
import type { ObservedSecret } from '../../plan/snapshot.ts';
import { fieldsOf } from './read-resource.ts';

/** The rules of Kubernetes. They also make names and keys safe as file names. */
const NAME = /^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$/;
const KEY = /^(?!\.$|\.\.)[-._A-Za-z0-9]{1,253}$/;
const BASE64 = /^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;

/** No problem shows a value. */
export function readSecretDocument(name: string, document: unknown): { readonly secret: ObservedSecret; readonly problems: Problem[] } {
  const data = new Map<string, string>();
  const problems: Problem[] = NAME.test(name) ? [] : [{ path: 'metadata.name', value: name, expected: 'a lower-case DNS name' }];
  const refuse = (path: string, expected: string): number => problems.push({ path, value: new Unshown(' = (hidden)'), expected });
  for (const field of ['data', 'stringData']) {
    const table = fieldsOf(document)[field] ?? {};
    if (!isObject(table)) refuse(field, 'a map of keys to values');
    for (const [key, value] of Object.entries(isObject(table) ? table : {})) {
      const path = `${field}.${shownKey(key)}`;
      if (!KEY.test(key)) refuse(path, 'a key of letters, digits, "-", "_" and "."');
      else if (typeof value !== 'string') refuse(path, 'a string; enclose the value in quotes');
      else if (field === 'stringData') data.set(key, value);
      else if (BASE64.test(value.replace(/[\r\n]/g, ''))) data.set(key, Buffer.from(value, 'base64').toString('utf8'));
      else refuse(path, 'base64; plain text belongs in stringData');
    }
  }
  return { secret: { name, labels: {}, data: Object.fromEntries(data) }, problems };
}
