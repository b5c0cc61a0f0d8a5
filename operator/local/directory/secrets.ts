/** The secrets of a local cluster: generated at the first start, and kept in files that only the owner can read. */
import { isDeepStrictEqual } from 'node:util';
import { Type } from 'typebox';
import { check } from '../../../node/config/check.ts';
import { makeMasterKey } from '../../../node/config/master-keys.ts';
import { CA_VARIABLES } from '../../../node/text/ca-bundle.ts';
import type { ClusterSecrets } from '../../desired/config.ts';
import { type GeneratedSecrets, generateMasterKey, generateSecrets } from '../../observe/generate-secrets.ts';
import { shellWord } from '../terminal-text.ts';
import { readJsonFile, replaceFile, type Stored, storedOrRebuilt } from './files.ts';
import type { DataPaths } from './paths.ts';
import { rebuildSecrets } from './rebuild.ts';

export type LocalSecrets = GeneratedSecrets;

const SecretsSchema = Type.Object({
  clusterId: Type.String({ pattern: '^[0-9a-f]{32}$', expected: '32 hex digits' }),
  peerSecrets: Type.Array(Type.String({ pattern: '^[0-9a-f]{32,128}$', expected: '32 to 128 hex digits' }), { minItems: 1, maxItems: 2 }),
  adminToken: Type.String({ minLength: 16, maxLength: 128 }),
  credentials: Type.Array(Type.Object({ accessKey: Type.String({ minLength: 1 }), secretKey: Type.String({ minLength: 1 }) }), {
    minItems: 1,
  }),
  /** Absent in directories of older releases. */
  masterKeys: Type.Optional(Type.Array(Type.String({ maxLength: 256 }), { minItems: 1 })),
});

/**
 * The secrets of a directory. What is missing is generated and written.
 *
 * `masterKey`: the id of the key for new objects. All nodes start together, so a new one needs no steps. The others stay, as objects need them.
 */
export function ensureSecrets(paths: DataPaths, masterKey?: string): LocalSecrets {
  const stored = readStored(paths);
  const known = stored.kind === 'ok' ? stored.value : (rebuildSecrets(paths) ?? generateSecrets());
  const secrets = { ...known, masterKeys: withKeyInFront(known.masterKeys ?? [generateMasterKey()], masterKey) };
  if (stored.kind !== 'ok' || !isDeepStrictEqual(secrets, known))
    replaceFile(paths.secrets, { text: `${JSON.stringify(secrets, null, 2)}\n`, mode: 0o600 });
  return secrets;
}

function withKeyInFront(keys: readonly string[], id: string | undefined): readonly string[] {
  if (id === undefined) return keys;
  const isNamed = (key: string): boolean => key.startsWith(`${id}:`);
  return [keys.find(isNamed) ?? makeMasterKey(id), ...keys.filter((key) => !isNamed(key))];
}

/**
 * The secrets of a directory; undefined before its first start. If the file is lost or damaged, they are read from the configuration of a
 * node, and `report` gets a message.
 */
export function readSecrets(paths: DataPaths, report: (line: string) => void = () => undefined): LocalSecrets | undefined {
  return storedOrRebuilt(paths.secrets, readStored(paths), {
    rebuild: () => rebuildSecrets(paths),
    rebuilt: 'IDs and keys are recovered from the node configurations',
    nothingLeft: 'no node has any, so new ones are generated',
    report,
  });
}

function readStored(paths: DataPaths): Stored<LocalSecrets> {
  const file = readJsonFile(paths.secrets);
  if (file.kind !== 'ok') return file;
  const { value, problems } = check(SecretsSchema, file.value);
  const [problem] = problems;
  // Names only the field, as its value is a secret.
  if (problem !== undefined) return { kind: 'damaged', reason: `${problem.path} is not ${problem.expected}` };
  return { kind: 'ok', value: value as LocalSecrets };
}

/** Writes DIR/env, so that `. DIR/env && aws s3 ls` works. */
export function writeEnv(
  paths: DataPaths,
  values: {
    readonly secrets: ClusterSecrets;
    readonly endpoint: string;
    readonly consoleUrl?: string | undefined;
    readonly region: string;
    /** Whether clients must trust DIR/ca-bundle.crt. */
    readonly hasPrivateCa: boolean;
  },
): void {
  const root = values.secrets.credentials[0];
  if (root === undefined) throw new Error(`Cannot write ${paths.env}: there are no root credentials`);
  const lines = [
    `export AWS_ACCESS_KEY_ID=${root.accessKey}`,
    `export AWS_SECRET_ACCESS_KEY=${root.secretKey}`,
    `export AWS_ENDPOINT_URL=${values.endpoint}`,
    `export AWS_REGION=${values.region}`,
    ...(values.hasPrivateCa ? CA_VARIABLES.map((name) => `export ${name}=${shellWord(paths.caBundle)}`) : []),
    // Older tools read this name.
    `export AWS_DEFAULT_REGION=${values.region}`,
    // Clients in Rust, as in Polars and delta-rs, refuse plain HTTP without it.
    ...(values.endpoint.startsWith('http:') ? ['export AWS_ALLOW_HTTP=true'] : []),
    ...(values.consoleUrl === undefined ? [] : [`export OPENLAKE_CONSOLE_URL=${values.consoleUrl}`]),
    '',
  ];
  replaceFile(paths.env, { text: lines.join('\n'), mode: 0o600 });
}
