/** Parses and validates the form parameters of IAM operations. */

import type { Tag } from '../identity/identities.ts';
import { readInteger } from '../text/number.ts';
import { IamError, invalidValue } from './errors.ts';

export type Form = ReadonlyMap<string, string>;

/** Reads a parameter of this name, or of its own one. Throws IamError for a value that it can't have. */
export type Parameter<Value> = ((form: Form, name: string) => Value) & { readonly ownName?: string };

/** Throws IamError for a value that is none of its kind. `field`: what errors call the parameter. */
type Check = (value: string, field: string) => void;

export function required(check: Check): Parameter<string> {
  return (form, name) => {
    const value = form.get(name);
    if (value === undefined) throw invalidValue(fieldOf(name), 'Member must not be null');
    check(value, fieldOf(name));
    // Here-documents and Python's triple quotes begin with a line feed, and a policy must begin with its brace.
    return check === document ? value.trimStart() : value;
  };
}

/** The same, for operations where IAM has a different message for a missing parameter. */
export function demanded(check: Check): Parameter<string> {
  return (form, name) => {
    const isThere = (form.get(name) ?? '') !== '';
    if (!isThere) throw new IamError('MissingParameter', `The request must contain the parameter ${name}.`);
    return required(check)(form, name);
  };
}

/** Undefined where it is empty, too. */
export function optional(check: Check): Parameter<string | undefined> {
  return (form, name) => ((form.get(name) ?? '') === '' ? undefined : required(check)(form, name));
}

export function withDefault(check: Check, value: string): Parameter<string> {
  return (form, name) => optional(check)(form, name) ?? value;
}

/** Only an absent parameter is optional: an empty string is invalid. */
export function unlessAbsent(check: Check): Parameter<string | undefined> {
  return (form, name) => (form.has(name) ? required(check)(form, name) : undefined);
}

function fieldOf(name: string): string {
  return name.slice(0, 1).toLowerCase() + name.slice(1);
}

function checkLength(value: string, field: string, { least = 0, most }: { readonly least?: number; readonly most: number }): void {
  if (value.length > most) throw invalidValue(field, `Member must have length less than or equal to ${most}`);
  if (value.length < least) throw invalidValue(field, `Member must have length greater than or equal to ${least}`);
}

/** Names of all kinds of things. */
export function nameUpTo(most: number): Check {
  return (value, field) => {
    checkLength(value, field, { most });
    if (/^[\w+=,.@-]+$/.test(value)) return;
    const expected = 'It must contain only alphanumeric characters and/or the following: +=,.@_-';
    throw new IamError('ValidationError', `The specified value for ${field} is invalid. ${expected}`);
  };
}

/** Most names, also those of things that are there, which may be longer than new ones. */
export const anyName = nameUpTo(128);
export const roleName = nameUpTo(64);

/** The name of a user, a group or a role, where operations on them are alike. */
export function holderName(word: 'User' | 'Group' | 'Role'): Parameter<string> {
  return Object.assign(required(word === 'Role' ? roleName : anyName), { ownName: `${word}Name` });
}

export const path: Check = (value, field) => {
  checkLength(value, field, { most: 512 });
  if (/^\/([!-~]+\/)?$/.test(value)) return;
  const expected = 'It must begin and end with / and contain only alphanumeric characters and/or / characters.';
  throw new IamError('ValidationError', `The specified value for ${field} is invalid. ${expected}`);
};

export const pathPrefix: Check = (value, field) => {
  if (value.length <= 512 && /^\/[!-\u007f]*$/.test(value)) return;
  const expected = 'It must begin with the / character and contain only alphanumeric characters and/or / characters.';
  throw new IamError('ValidationError', `The specified value for ${field} is invalid. ${expected}`);
};

export const policyPath: Check = (value, field) => {
  checkLength(value, field, { most: 512 });
  checkPattern(value, field, '((/[A-Za-z0-9\\.,\\+@=_-]+)*)/');
};

export const document: Check = (value, field) => {
  checkLength(value, field, { most: 131_072 });
  if (/^[\t\n\r -\u00ff]+$/.test(value)) return;
  const message = `The specified value for ${field} is invalid. It must contain only printable ASCII characters.`;
  throw new IamError('ValidationError', message, 'Write characters beyond U+00FF as JSON escapes, such as \\u65e5.');
};

export const description: Check = (value, field) => {
  checkLength(value, field, { most: 1000 });
  checkPattern(value, field, '[\\u0009\\u000A\\u000D\\u0020-\\u007E\\u00A1-\\u00FF]*');
};

export const accessKeyId: Check = (value, field) => {
  checkLength(value, field, { least: 16, most: 128 });
  if (/^\w+$/.test(value)) return;
  throw new IamError('ValidationError', `The specified value for ${field} is invalid. It must contain only alphanumeric characters.`);
};

export const arn: Check = (value, field) => {
  checkLength(value, field, { least: 20, most: 2048 });
  if (!value.startsWith('arn:')) throw new IamError('ValidationError', `ARN ${value} is not valid.`);
};

export const versionId: Check = (value, field) => checkPattern(value, field, 'v[1-9][0-9]*(\\.[A-Za-z0-9-]*)?');

/** The name of a role session. */
export const sessionName: Check = (value, field) => {
  checkLength(value, field, { least: 2, most: 64 });
  checkPattern(value, field, '[\\w+=,.@-]*');
};

export const externalId: Check = (value, field) => {
  checkLength(value, field, { least: 2, most: 1224 });
  checkPattern(value, field, '[\\w+=,.@:\\/-]*');
};

export const webToken: Check = (value, field) => checkLength(value, field, { least: 4, most: 20_000 });

export const clientId: Check = (value, field) => checkLength(value, field, { least: 1, most: 255 });

/** Of a certificate: 40 digits. */
export const thumbprint: Check = (value, field) => checkLength(value, field, { least: 40, most: 40 });

export const providerUrl: Check = (value, field) => {
  checkLength(value, field, { least: 1, most: 255 });
  const url = URL.canParse(value) ? new URL(value) : undefined;
  const isPlain = url?.protocol === 'https:' && value.toLowerCase().startsWith(`https://${url.host}`) && !/[?#@\s]/.test(value);
  if (!isPlain)
    throw new IamError('ValidationError', 'Invalid Open ID Connect Provider URL', `${field} is "${value}", expected https://HOST/PATH.`);
};

function checkPattern(value: string, field: string, pattern: string): void {
  if (!new RegExp(`^${pattern}$`).test(value)) throw invalidValue(field, `Member must satisfy regular expression pattern: ${pattern}`);
}

/** `Names.member.1` and so on; `end` is the suffix after the index. */
export function listOf(check: Check, { most, end = '' }: { readonly most: number; readonly end?: string }): Parameter<readonly string[]> {
  return (form, name) => {
    const found: string[] = [];
    for (
      let value = form.get(`${name}.member.1${end}`);
      value !== undefined;
      value = form.get(`${name}.member.${found.length + 1}${end}`)
    ) {
      if (found.length === most) throw invalidValue(fieldOf(name), `Member must have length less than or equal to ${most}`);
      check(value, `${fieldOf(name)}.${found.length + 1}.member`);
      found.push(value);
    }
    return found;
  };
}

export function oneOf(...values: readonly string[]): Check {
  return (value, field) => {
    if (!values.includes(value)) throw invalidValue(field, `Member must satisfy enum value set: [${values.join(', ')}]`, value);
  };
}

export const flag: Parameter<boolean> = (form, name) => optional(oneOf('true', 'false'))(form, name) === 'true';

export function numberFrom(least: number, most: number, value: number): Parameter<number> {
  return (form, name) => {
    const text = form.get(name) ?? '';
    if (text === '') return value;
    const number = readInteger(text);
    if (number === undefined) throw new IamError('MalformedInput', '', `${name} is "${text}", expected a whole number.`);
    if (number < least) throw invalidValue(fieldOf(name), `Member must have value greater than or equal to ${least}`);
    if (number > most) throw invalidValue(fieldOf(name), `Member must have value less than or equal to ${most}`);
    return number;
  };
}

const MAX_TAGS = 50;
const LETTERS = '[\\p{L}\\p{Z}\\p{N}_.:/=+\\-@]';

const tagText =
  (least: number, most: number): Check =>
  (value, field) => {
    checkLength(value, field, { least, most });
    const pattern = LETTERS + (least > 0 ? '+' : '*');
    if (!new RegExp(`^${pattern}$`, 'u').test(value))
      throw invalidValue(field, `Member must satisfy regular expression pattern: ${pattern}`);
  };

/** `Tags.member.1.Key` and so on. */
export const tags: Parameter<readonly Tag[]> = (form) => {
  const found: Tag[] = [];
  for (let number = 1; form.has(`Tags.member.${number}.Key`) || form.has(`Tags.member.${number}.Value`); number += 1) {
    if (number > MAX_TAGS) throw invalidValue('tags', `Member must have length less than or equal to ${MAX_TAGS}`);
    const read = (part: 'Key' | 'Value', check: Check): string => {
      const value = form.get(`Tags.member.${number}.${part}`);
      const field = `tags.${number}.member.${part.toLowerCase()}`;
      if (value === undefined) throw invalidValue(field, 'Member must not be null');
      check(value, field);
      return value;
    };
    found.push({ key: read('Key', tagText(1, 128)), value: read('Value', tagText(0, 256)) });
  }
  const keys = new Set(found.map(({ key }) => key.toLowerCase()));
  if (keys.size === found.length) return found;
  throw new IamError('InvalidInput', 'Duplicate tag keys found. Please note that Tag keys are case insensitive.');
};

/** The same where an operation is about nothing else. */
export const someTags: Parameter<readonly Tag[]> = (form, name) => {
  const found = tags(form, name);
  if (found.length === 0) throw invalidValue('tags', 'Member must not be null');
  return found;
};

export const tagKeys: Parameter<readonly string[]> = (form) => {
  const found: string[] = [];
  for (let value = form.get('TagKeys.member.1'); value !== undefined; value = form.get(`TagKeys.member.${found.length + 1}`))
    found.push(value);
  if (found.length === 0) throw invalidValue('tagKeys', 'Member must not be null');
  if (found.length > MAX_TAGS) throw invalidValue('tagKeys', `Member must have length less than or equal to ${MAX_TAGS}`);
  if (found.every((key) => key.length <= 128 && new RegExp(`^${LETTERS}+$`, 'u').test(key))) return found;
  const constraints = [
    'Member must have length less than or equal to 128',
    'Member must have length greater than or equal to 1',
    `Member must satisfy regular expression pattern: ${LETTERS}+`,
    'Member must not be null',
  ];
  throw invalidValue('tagKeys', `Member must satisfy constraint: [${constraints.join(', ')}]`);
};
