/** The access log fields of an IAM or STS request: the entities that it concerns. Only names, never a secret, token or document. */

import { escapedLines } from '../text/lines.ts';
import type { XmlContent, XmlValue } from '../xml/writer.ts';
import type { Form } from './parameters.ts';

const PARAMETERS = [
  'UserName',
  'NewUserName',
  'GroupName',
  'NewGroupName',
  'RoleName',
  'RoleArn',
  'RoleSessionName',
  'PolicyName',
  'PolicyArn',
  'VersionId',
  'AccessKeyId',
  'Status',
  'Expiration',
  'Url',
  'OpenIDConnectProviderArn',
  'ClientID',
  'Source',
  'RequestsPerSecond',
  'BytesPerSecond',
] as const;
/** No value that is valid is longer by much. */
const MAX_CHARACTERS = 256;

/** One line per field. The ID of a new access key links later requests to the caller who received it. */
export function aboutLines(form: Form, result: XmlContent = {}): string {
  const keys = (result['AccessKey'] ?? result['Credentials'] ?? {}) as XmlContent;
  const about: Readonly<Record<string, XmlValue>> = {
    ...Object.fromEntries(PARAMETERS.map((name) => [name, form.get(name)])),
    ...(keys['AccessKeyId'] === undefined ? {} : { AccessKeyId: keys['AccessKeyId'], Expiration: keys['Expiration'] }),
    Provider: result['Provider'],
    Subject: result['SubjectFromWebIdentityToken'],
  };
  const lines = Object.entries(about).map(([name, value]) =>
    typeof value === 'string' ? escapedLines.encode([name, value.slice(0, MAX_CHARACTERS)]) : '',
  );
  return lines.join('');
}
