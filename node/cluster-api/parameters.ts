/** Validates the parameters of cluster API requests. */
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { IamError } from '../iam/errors.ts';
import type { Form } from '../iam/parameters.ts';
import { parseJson } from '../text/json.ts';
import { type ClusterApi, MAX_PERMISSIONS } from './contract.ts';

const Permissions = Type.Array(
  Type.Object(
    {
      action: Type.String({ pattern: '^[\\w-]+:\\w+$', maxLength: 128 }),
      resource: Type.String({ pattern: '^(\\*$|arn:)', maxLength: 2048 }),
      context: Type.Optional(Type.Record(Type.String(), Type.String({ maxLength: 2048 }), { maxProperties: 32 })),
      hasWildcards: Type.Optional(Type.Boolean()),
    },
    { additionalProperties: false },
  ),
  { maxItems: MAX_PERMISSIONS },
);

export function refuseOthers(form: Form, known: readonly string[]): void {
  const unknown = [...form.keys()].find((name) => !['Action', 'Version', ...known].includes(name));
  if (unknown === undefined) return;
  throw invalid(`${form.get('Action')} has no parameter ${unknown}, expected ${known.join(', ') || 'none'}.`);
}

export function bucketName(form: Form): string | undefined {
  const name = form.get('BucketName');
  if (name === undefined || (name !== '' && name.length <= 255)) return name;
  throw invalid(`BucketName has ${name.length} characters, expected 1 to 255.`);
}

export function permissionsInput(form: Form): ClusterApi['GetPermissions']['input'] {
  const [arn, explain = 'false'] = [form.get('PrincipalArn'), form.get('Explain')];
  if (explain !== 'true' && explain !== 'false') throw invalid(`Explain is "${explain}", expected true or false.`);
  const expected = `expected a JSON list of up to ${MAX_PERMISSIONS} objects like {"action": "s3:GetObject", "resource": "arn:aws:s3:::bucket/key"}`;
  const list = parseJson(form.get('Permissions') ?? '');
  if (list === undefined) throw invalid(`Permissions is missing or not JSON, ${expected}.`);
  if (!Value.Check(Permissions, list)) {
    const [error] = Value.Errors(Permissions, list);
    throw invalid(`Permissions${error?.instancePath} ${error?.message}; ${expected}.`);
  }
  return { Permissions: list, Explain: explain === 'true', ...(arn === undefined ? {} : { PrincipalArn: arn }) };
}

function invalid(message: string): IamError {
  return new IamError('ValidationError', message);
}
