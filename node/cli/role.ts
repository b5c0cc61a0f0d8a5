/** `openlake role`: lists roles, and sets their rate limits, through the IAM API. */
import { parseArgs } from 'node:util';
import { describeLimits, type RateLimit } from '../text/rate-limit.ts';
import { textTable } from '../text/table.ts';
import { ENDPOINT_OPTIONS, mapConcurrently, oneName, runEndpointCommand } from './endpoint-command.ts';
import { IamClient } from './iam-client.ts';
import {
  changePrincipalLimit,
  limitFields,
  parseRateLimit,
  RATE_LIMIT_HELP,
  RATE_LIMIT_OPTIONS,
  readPrincipalLimits,
} from './rate-limit.ts';
import { s3Access } from './s3-request.ts';

const HELP = `Usage: openlake role [NAME] [OPTIONS]

Lists IAM roles with their rate limits, or changes the limit of one. All sessions of a role share its limit.

${RATE_LIMIT_HELP}`;

type Invocation = {
  readonly iam: IamClient;
  readonly name: string | undefined;
  readonly rateLimit: RateLimit | undefined;
  readonly json: boolean;
};

function parse(words: readonly string[]): Invocation {
  const options = { ...RATE_LIMIT_OPTIONS, ...ENDPOINT_OPTIONS };
  const { values, positionals } = parseArgs({ args: [...words], allowPositionals: true, options });
  const [name, rateLimit] = [oneName('role', positionals), parseRateLimit(values)];
  if (name === undefined && rateLimit !== undefined) throw new Error('no role: expected a name');
  return { iam: new IamClient(s3Access(process.env, values)), name, rateLimit, json: values.json };
}

async function run({ iam, name: named, rateLimit, json }: Invocation): Promise<string> {
  if (named !== undefined && rateLimit !== undefined) await changePrincipalLimit(iam, { kind: 'Role', name: named }, rateLimit);
  // Fails for an unknown role.
  else if (named !== undefined) await iam.call('GetRole', { RoleName: named });
  const names = named === undefined ? await iam.names('ListRoles', 'RoleName') : [named];
  const roles = await mapConcurrently(names, async (name) => ({ name, limits: await readPrincipalLimits(iam, { kind: 'Role', name }) }));
  if (json) return JSON.stringify({ roles: roles.map(({ name, limits }) => ({ name, ...limitFields(limits) })) });
  return textTable([['ROLE', 'RATE LIMIT'], ...roles.map(({ name, limits }) => [name, describeLimits(limits) || '-'])]);
}

await runEndpointCommand({ name: 'role', help: HELP, parse, run });
