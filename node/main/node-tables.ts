/** The settings that the data plane receives as JSON: `Tables` in native/http and `NodeSettings` in native/node. Pure. */
import { isIPv6 } from 'node:net';
import { withinOpenFiles } from '../config/connections.ts';
import type { ConsoleTable } from '../config/console.ts';
import type { NodeConfig } from '../config/schema.ts';
import { settingsOf } from '../config/settings.ts';
import { isLoopback } from '../console/settings.ts';
import { accountIdOf } from '../policy/account-id.ts';
import { ERROR_TEMPLATE, s3ErrorTable } from '../s3/errors.ts';
import { headerRules } from '../s3/request/header-rules.ts';

/** A batch delete of 1,000 keys of 1,024 bytes, each written as a reference like `&quot;`, has 6 MiB of XML. */
const CONTROL_BODY_BYTES = 8 * 1024 * 1024;
/** S3's limit for a single PUT and for a part. */
const OBJECT_BYTES = 5 * 1024 ** 3;

/** The part of a configuration that any S3 server has. `cluster.id` is the root user's canonical ID. */
type ServerConfig = Parameters<typeof settingsOf>[0] &
  Pick<NodeConfig, 'credentials' | 's3'> & {
    readonly cluster: Pick<NodeConfig['cluster'], 'id' | 'region'>;
    readonly node: Pick<NodeConfig['node'], 'address'>;
    readonly log?: Partial<NodeConfig['log']>;
    readonly console?: ConsoleTable | undefined;
    /** Absent without a cluster, and then there is no console. */
    readonly nodes?: readonly { readonly address: string }[];
  };

/** The configuration's settings as `table.key`, and the values that are derived from it or fixed. */
export function nodeTables(config: ServerConfig) {
  const { id: owner, region } = config.cluster;
  const [accessLogBucket = '', ...prefix] = config.log?.access_log_bucket?.split('/') ?? [];
  const settings = settingsOf(config);
  return {
    ...settings,
    'limits.max_connections': withinOpenFiles(settings['limits.max_connections'] as number),
    region,
    owner,
    account: accountIdOf(owner),
    // Local clients resolve `BUCKET.localhost` without DNS.
    domains: [...(config.s3?.domains ?? []), ...(isLoopback(config.node.address) ? ['localhost'] : [])],
    consoleHosts: consoleHosts(config),
    controlBodyBytes: CONTROL_BODY_BYTES,
    objectBytes: OBJECT_BYTES,
    accessLogBucket,
    accessLogPrefix: prefix.join('/'),
    identities: config.credentials,
    errors: Object.entries(s3ErrorTable).map(([code, { status, message, varies }]) => ({ code, status, message, varies: varies === true })),
    errorTemplate: ERROR_TEMPLATE,
    headerRules: headerRules(owner),
  };
}

/** The hosts from which a browser may have loaded the console, as it writes them in `Origin`. Null if there is no console. */
function consoleHosts({ console: table, nodes }: ServerConfig): readonly string[] | null {
  if (nodes === undefined || table?.enabled === false) return null;
  const addresses = nodes.map(({ address }) => address);
  const hosts = [...addresses, ...(addresses.some(isLoopback) ? ['localhost', '127.0.0.1'] : [])];
  const urls = [...hosts.map((host) => `http://${isIPv6(host) ? `[${host}]` : host}`), table?.url ?? ''];
  return [...new Set(urls.filter((url) => URL.canParse(url)).map((url) => new URL(url).hostname))].toSorted();
}
