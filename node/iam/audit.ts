/** What the access log tells of a request of IAM or STS: whom and what it was about. Names alone, so never a secret, a token or a document. */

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
] as const;
/** No value that is valid is longer by much. */
const MOST_CHARACTERS = 256;

/** A line with name and value for each. With the id of a new key, later requests lead back to whoever got it. */
export function aboutLines(form: Form, result: XmlContent = {}): string {
  const keys = (result['AccessKey'] ?? result['Credentials'] ?? {}) as XmlContent;
  const about: Readonly<Record<string, XmlValue>> = {
    ...Object.fromEntries(PARAMETERS.map((name) => [name, form.get(name)])),
    ...(keys['AccessKeyId'] === undefined ? {} : { AccessKeyId: keys['AccessKeyId'], Expiration: keys['Expiration'] }),
    Provider: result['Provider'],
    Subject: result['SubjectFromWebIdentityToken'],
  };
  const lines = Object.entries(about).map(([name, value]) =>
    typeof value === 'string' ? escapedLines.encode([name, value.slice(0, MOST_CHARACTERS)]) : '',
  );
  return lines.join('');
}
