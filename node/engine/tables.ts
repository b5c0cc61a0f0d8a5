/**
 * Packs what the data plane has to know into one buffer that it swaps whole.
 *
 * The reader is `native/addon/src/tables.rs`; test/fixtures/tables.bin and tables.json hold both to the same bytes. All
 * numbers are little-endian; a text is its length in bytes (u32) and UTF-8.
 *
 *     magic "OLTB" | format u16 = 10 | reserved u16 = 0 | version u64
 *     limits: connections u32 | head_timeout_ms u32 | idle_timeout_ms u32 | body_timeout_ms u32
 *         control_body_bytes u32 | object_bytes u64 | slow_request_ms u32 | access_log u32 = 0 off, 1 changes, 2 all
 *         log_delivery_seconds u32
 *     access_log_bucket text | access_log_prefix text
 *     region text
 *     owner text
 *     account text
 *     domains: count u32, then each: text
 *     website_domains: count u32, then each: text
 *     rdma_client_networks: count u32, then each: text
 *     identities: count u32, then each: access_key text | secret_key text
 *     errors: count u32, then each: code text | status u16 | varies u16 = 0 or 1 | message text
 *     error_template text
 *     header_rules: count u32, then each: name text | harmless: count u32, then each: text | code text | reason text
 *     end "BTLO"
 */

const ACCESS_LOGS = ['off', 'changes', 'all'] as const;
export type AccessLog = (typeof ACCESS_LOGS)[number];

/** What one version of the tables says. */
export type Tables = {
  /** Rises with each push. */
  readonly version: number;
  readonly region: string;
  /** The owner's canonical id. */
  readonly owner: string;
  /** The number by which ARNs name the owner. */
  readonly account: string;
  /** In front of each of these names a bucket's name may stand in `Host`. */
  readonly domains: readonly string[];
  /** In front of each of these, a bucket's name means its website. */
  readonly websiteDomains: readonly string[];
  /** CIDR ranges in which the memory of RDMA clients may be. Absent: anywhere. */
  readonly rdmaClientNetworks?: readonly string[] | undefined;
  readonly limits: {
    readonly connections: number;
    readonly headTimeoutMs: number;
    readonly idleTimeoutMs: number;
    /** For a piece of a body, either way. */
    readonly bodyTimeoutMs: number;
    /** Largest body of a control request. */
    readonly controlBodyBytes: number;
    /** Largest single PUT or part. */
    readonly objectBytes: number;
    /** From when on a request counts as slow; 0: none does. */
    readonly slowRequestMs: number;
    /** Which requests get a line in the access log. */
    readonly accessLog: AccessLog;
    /** How long lines wait for others that are delivered into the same bucket with them. */
    readonly logDeliverySeconds: number;
  };
  /** Where the access log is delivered too: a bucket, and what names of objects begin with. Empty: nowhere. */
  readonly accessLogPlace: { readonly bucket: string; readonly prefix: string };
  readonly identities: readonly { readonly accessKey: string; readonly secretKey: string }[];
  readonly errors: readonly {
    readonly code: string;
    readonly status: number;
    readonly message: string;
    /** A text of the case replaces the message; with all others it is the element `Detail`. */
    readonly varies: boolean;
  }[];
  /** Holds {code}, {message}, {elements}, {resource} and {request_id}. */
  readonly errorTemplate: string;
  /** Headers that are refused, but for harmless values; `*` at the end of a name: all that begin so. */
  readonly headerRules: readonly {
    readonly name: string;
    readonly harmless: readonly string[];
    readonly code: string;
    readonly reason: string;
  }[];
};

const FORMAT = 10;

/** The packed form. */
export function packTables(tables: Tables): Buffer {
  const { limits } = tables;
  return Buffer.concat([
    Buffer.from('OLTB'),
    number16(FORMAT),
    number16(0),
    number64(tables.version),
    number32(limits.connections),
    number32(limits.headTimeoutMs),
    number32(limits.idleTimeoutMs),
    number32(limits.bodyTimeoutMs),
    number32(limits.controlBodyBytes),
    number64(limits.objectBytes),
    number32(limits.slowRequestMs),
    number32(ACCESS_LOGS.indexOf(limits.accessLog)),
    number32(limits.logDeliverySeconds),
    text(tables.accessLogPlace.bucket),
    text(tables.accessLogPlace.prefix),
    text(tables.region),
    text(tables.owner),
    text(tables.account),
    ...texts(tables.domains),
    ...texts(tables.websiteDomains),
    ...texts(tables.rdmaClientNetworks ?? []),
    number32(tables.identities.length),
    ...tables.identities.flatMap((identity) => [text(identity.accessKey), text(identity.secretKey)]),
    number32(tables.errors.length),
    ...tables.errors.flatMap(packError),
    text(tables.errorTemplate),
    number32(tables.headerRules.length),
    ...tables.headerRules.flatMap(packRule),
    Buffer.from('BTLO'),
  ]);
}

function number16(value: number): Buffer {
  const bytes = Buffer.alloc(2);
  bytes.writeUInt16LE(value);
  return bytes;
}

function number32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return bytes;
}

function number64(value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64LE(BigInt(value));
  return bytes;
}

function text(value: string): Buffer {
  const bytes = Buffer.from(value);
  return Buffer.concat([number32(bytes.length), bytes]);
}

function texts(values: readonly string[]): readonly Buffer[] {
  return [number32(values.length), ...values.map(text)];
}

function packError({ code, status, varies, message }: Tables['errors'][number]): readonly Buffer[] {
  return [text(code), number16(status), number16(varies ? 1 : 0), text(message)];
}

function packRule({ name, harmless, code, reason }: Tables['headerRules'][number]): readonly Buffer[] {
  return [text(name), ...texts(harmless), text(code), text(reason)];
}
