/**
 * The tables that the data plane gets, out of the configuration and the S3 error table. Pure.
 */
import { DEFAULT_LOG_DELIVERY_SECONDS, DEFAULT_SLOW_REQUEST_MS } from '../config/defaults.ts';
import type { NodeConfig } from '../config/schema.ts';
import type { Tables } from '../engine/tables.ts';
import { accountIdOf } from '../policy/account-id.ts';
import { ERROR_TEMPLATE, s3ErrorTable } from '../s3/errors.ts';
import { headerRules } from '../s3/request/header-rules.ts';

/** A batch delete of 1,000 keys of 1,024 bytes, each written as a reference like `&quot;`, has 6 MiB of XML. */
const CONTROL_BODY_BYTES = 8 * 1024 * 1024;
/** S3's limit for a single PUT and for a part. */
const OBJECT_BYTES = 5 * 1024 ** 3;

/** Of a cluster on one machine, whose clients find `BUCKET.localhost` without any DNS. */
function isLoopback(address: string): boolean {
  return address.startsWith('127.') || address === '::1';
}

/** One version of the tables. */
export function nodeTables(config: NodeConfig, version: number): Tables {
  const { limits } = config;
  return s3Tables({
    version,
    region: config.cluster.region,
    address: config.node.address,
    domains: config.s3?.domains ?? [],
    websiteDomains: config.s3?.website_domains ?? [],
    rdmaClientNetworks: config.network?.rdma_client_networks,
    limits: {
      connections: limits.max_connections,
      headTimeoutMs: limits.head_timeout_ms,
      idleTimeoutMs: limits.idle_timeout_ms,
      bodyTimeoutMs: limits.body_timeout_ms,
      slowRequestMs: config.log.slow_request_ms ?? DEFAULT_SLOW_REQUEST_MS,
      accessLog: config.log.access_log ?? 'off',
      logDeliverySeconds: config.log.delivery_seconds ?? DEFAULT_LOG_DELIVERY_SECONDS,
    },
    accessLogPlace: placeOf(config.log.access_log_bucket ?? ''),
    identities: config.credentials.map((credential) => ({ accessKey: credential.access_key, secretKey: credential.secret_key })),
    owner: config.cluster.id,
  });
}

/** `BUCKET/PREFIX`, taken apart. */
function placeOf(text: string): Tables['accessLogPlace'] {
  const [bucket = ''] = text.split('/', 1);
  return { bucket, prefix: text.slice(bucket.length + 1) };
}

/** The tables of any S3 port; `owner` is the id that lists show. */
export function s3Tables(
  port: Pick<Tables, 'version' | 'region' | 'domains' | 'websiteDomains' | 'rdmaClientNetworks' | 'identities' | 'accessLogPlace'> & {
    readonly address: string;
    readonly limits: Omit<Tables['limits'], 'controlBodyBytes' | 'objectBytes'>;
    readonly owner: string;
  },
): Tables {
  return {
    version: port.version,
    region: port.region,
    owner: port.owner,
    account: accountIdOf(port.owner),
    domains: [...port.domains, ...(isLoopback(port.address) ? ['localhost'] : [])],
    websiteDomains: port.websiteDomains,
    rdmaClientNetworks: port.rdmaClientNetworks,
    limits: { ...port.limits, controlBodyBytes: CONTROL_BODY_BYTES, objectBytes: OBJECT_BYTES },
    accessLogPlace: port.accessLogPlace,
    identities: port.identities,
    errors: Object.entries(s3ErrorTable).map(([code, { status, message, varies }]) => ({ code, status, message, varies: varies === true })),
    errorTemplate: ERROR_TEMPLATE,
    headerRules: headerRules(port.owner),
  };
}
