/** Finds what IAM accepts in a policy although it can never match. In a Deny, such a slip leaves the access open. */
import { STATUS_ACTION } from '../../../cluster-api/contract.ts';
import { bucketNameProblem } from '../../../names/bucket-name.ts';
import { actionsOf, S3_ACTION_NAMES } from '../../../policy/actions.ts';
import { findKey } from '../../../policy/condition-keys.ts';
import { type Field, type RawStatement, readDocument, textsOf } from '../../../policy/document.ts';
import { IDENTITY_ACTION_NAMES } from '../../../policy/identity-actions.ts';
import { fits, S3_ARN_START } from '../../../policy/wildcards.ts';
import { isObject } from '../../../text/json.ts';

export const ACTION_NAMES = [...S3_ACTION_NAMES, ...IDENTITY_ACTION_NAMES, 'kms:Decrypt', 'kms:GenerateDataKey', STATUS_ACTION];
const S3_ARN = 'arn:aws:s3:::';

/** Operations of the S3 API, by the action that authorizes them. */
const OPERATIONS: Readonly<Record<string, RegExp>> = {
  's3:DeleteObject': /^s3:DeleteObjects$/i,
  's3:GetObject': /^s3:HeadObject$/i,
  's3:PutObject': /^s3:(CopyObject|(Create|Complete)MultipartUpload|UploadPart(Copy)?)$/i,
  's3:ListBucket': /^s3:(ListObjects(V2)?|HeadBucket)$/i,
  's3:ListBucketVersions': /^s3:ListObjectVersions$/i,
  's3:ListAllMyBuckets': /^s3:ListBuckets$/i,
};

/** A sentence, if no request has this action or one that fits this pattern. */
export function actionWarning(action: string): string | undefined {
  if (ACTION_NAMES.some((name) => fits(action.toLowerCase(), name.toLowerCase()))) return undefined;
  const [meant] = Object.entries(OPERATIONS).find(([, operations]) => operations.test(action)) ?? [];
  return `${JSON.stringify(action)} is not an action of OpenLake, so it matches no request.${meant === undefined ? '' : ` Use ${meant}.`}`;
}

const valuesOf = (field: Field | undefined): readonly string[] => (field === undefined ? [] : (textsOf(field.value) ?? []));

const SERVICES = ['s3', 'iam', 'sts', 'kms'];
const IAM_TYPES = ['user', 'group', 'role', 'policy', 'oidc-provider'];

/** Policies that are copied from AWS name another account. */
function iamArnProblem(resource: string, account: string): string | undefined {
  const [, , , region = '', owner = '', path = ''] = resource.replace(/\$\{[^}]*\}/g, '*').split(':');
  if (!fits(region, '') || ![account, 'aws'].some((known) => fits(owner, known)))
    return `is not in this account, expected arn:aws:iam::${account}:TYPE/NAME.`;
  const [type = '', ...names] = path.split('/');
  const isKnown = type === 'root' || (IAM_TYPES.some((known) => fits(type, known)) && (names.length > 0 || type.endsWith('*')));
  return isKnown ? undefined : `names nothing in IAM, expected TYPE/NAME with one of the types ${IAM_TYPES.join(', ')}.`;
}

function resourceWarning(resource: string, account: string): string | undefined {
  const never = (reason: string): string => `${JSON.stringify(resource)} ${reason}`;
  if (resource !== resource.trim()) return never('begins or ends with a space.');
  const [, , service = '*'] = resource.split(':');
  if (!SERVICES.some((known) => fits(service, known)))
    return never(`names no service of OpenLake, expected one of ${SERVICES.join(', ')}.`);
  const ofIam = service === 'iam' ? iamArnProblem(resource, account) : undefined;
  if (service !== 's3') return ofIam && never(ofIam);
  if (!S3_ARN_START.test(resource)) return never(`has a region or an account, expected ${S3_ARN}BUCKET.`);
  const [bucket = '', ...path] = resource
    .replace(/\$\{[^}]*\}/g, '?')
    .split(':')
    .slice(5)
    .join(':')
    .split('/');
  const isPattern = /[*?]/.test(bucket);
  const rule = bucketNameProblem(isPattern ? bucket.replace(/[*?]/g, 'x').padEnd(3, 'x') : bucket);
  // The editor names the placeholder of its templates separately.
  if (rule !== undefined && bucket !== 'BUCKET') return never(`names no bucket: ${rule}.`);
  if (path.slice(0, -1).includes('')) return never('has a doubled slash, which only keys with that slash match.');
  return path.at(-1) === '' ? never('matches nothing inside the folder. Add * to it.') : undefined;
}

/** The one resource of the actions that apply to no bucket, in lower case. */
const FIXED_RESOURCES = new Map([
  ['s3:listallmybuckets', `${S3_ARN}*`],
  [STATUS_ACTION.toLowerCase(), '*'],
]);

/** An action on objects needs a resource with a key, and one on a bucket a resource without. */
function targetWarnings({ action, resource }: RawStatement): readonly string[] {
  if (action?.isNot !== false || resource?.isNot !== false) return [];
  const resources = valuesOf(resource).filter((arn) => arn === '*' || /^arn:aws:(s3:|\*)/.test(arn));
  const has = {
    bucket: resources.some((arn) => !arn.replace(/\$\{[^}]*\}/g, '').includes('/')),
    object: resources.some((arn) => /[/*]/.test(arn)),
  };
  return valuesOf(action).flatMap((pattern) => {
    const fixed = FIXED_RESOURCES.get(pattern.toLowerCase());
    if (fixed !== undefined && !valuesOf(resource).some((arn) => fits(arn, fixed)))
      return [`${JSON.stringify(pattern)} applies to the whole cluster, but no resource is *.`];
    const [first, ...others] = pattern === '*' ? [] : actionsOf(pattern);
    if (first === undefined || [first, ...others].some(({ target }) => has[target])) return [];
    const [noun, expected] = first.target === 'object' ? ['objects', 'BUCKET/*'] : ['buckets', 'BUCKET'];
    return [`${JSON.stringify(pattern)} applies to ${noun}, but no resource is like ${S3_ARN}${expected}.`];
  });
}

function conditionWarnings({ action, condition }: RawStatement): readonly string[] {
  const tests = Object.entries(condition).flatMap(([operator, keys]) =>
    Object.entries(isObject(keys) ? keys : {}).map(([key, values]) => ({ operator, key, values: textsOf(values ?? []) ?? [] })),
  );
  return tests.flatMap(({ operator, key, values }) => {
    const pattern = /String(Not)?Equals/.test(operator) ? values.find((value) => /(?<!\$\{)\*/.test(value)) : undefined;
    const like = operator.includes('Not') ? 'StringNotLike' : 'StringLike';
    const rooted = key.toLowerCase() === 's3:prefix' ? values.find((value) => /^(\/.|s3:\/\/)/.test(value)) : undefined;
    // Other operators hold for an absent key.
    const needsKey = action?.isNot === false && !/Not|IfExists|Null|ForAllValues/.test(operator) && /^s3:/i.test(key);
    const isOf = needsKey ? findKey(key)?.isOf : undefined;
    const without = valuesOf(action).find((name) => isOf !== undefined && actionsOf(name).length > 0 && !actionsOf(name).some(isOf));
    return [
      ...(pattern === undefined ? [] : [`${JSON.stringify(pattern)} is compared literally by ${operator}. For wildcards, use ${like}.`]),
      ...(rooted === undefined
        ? []
        : [`${JSON.stringify(rooted)} is not the beginning of a usual key. Omit the bucket and the first slash.`]),
      ...(without === undefined ? [] : [`${JSON.stringify(without)} has no condition key ${key}, so the statement never applies to it.`]),
    ];
  });
}

/** Sentences that begin with the statement and quote the value. `text` must be a valid policy. */
export function warningsOf(text: string, account: string): readonly string[] {
  const { statements, hasVariables } = readDocument(text);
  return statements.flatMap((statement) => {
    const resources = valuesOf(statement.resource);
    const [variable] = hasVariables ? [] : (/"[^"]*\$\{[^"]*"/.exec(JSON.stringify([resources, statement.condition])) ?? []);
    return [
      ...valuesOf(statement.action).flatMap((action) => actionWarning(action) ?? []),
      ...resources.flatMap((resource) => resourceWarning(resource, account) ?? []),
      ...targetWarnings(statement),
      ...conditionWarnings(statement),
      ...(variable === undefined ? [] : [`${variable} is literal text, because variables need the Version 2012-10-17.`]),
    ].map((warning) => `${statement.place}: ${warning}`);
  });
}
