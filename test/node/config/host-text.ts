/** Short files of hosts for tests: what an administrator writes by hand for a cluster without an operator. */

export type HostText = {
  readonly self?: number;
  readonly disks?: readonly number[];
  /** Lines before the first table, in place of those with the same keys. */
  readonly top?: Readonly<Record<string, string>>;
  readonly credentials?: readonly (readonly [string, string])[];
  /** Order of `[[nodes]]`, by id. */
  readonly order?: readonly number[];
  readonly address?: (id: number) => string;
  /** By id. */
  readonly incarnations?: Readonly<Record<number, number>>;
  /** By id. */
  readonly pools?: Readonly<Record<number, string>>;
  /** Whatever follows. */
  readonly tables?: string;
};

/** The file of node `self` of a cluster with these numbers of disks. */
export function hostText({
  self = 0,
  disks = [2, 2, 2, 2],
  top = {},
  credentials = [['openlake', 'secret-of-the-hosts']],
  order = disks.map((_, id) => id),
  address = (id) => `10.0.0.${id + 1}:9100`,
  incarnations = {},
  pools = {},
  tables = '',
}: HostText = {}): string {
  const folders = Array.from({ length: disks[self] ?? 1 }, (_, disk) => `"/data/disk${disk}"`);
  const lines = {
    self_id: String(self),
    data_dirs: `[${folders.join(', ')}]`,
    s3_addr: `"${address(self).replace(/\d+$/, '9000')}"`,
    rpc_addr: `"${address(self)}"`,
    set_drive_count: '4',
    default_parity_count: '2',
    region: '"us-east-1"',
    ...top,
  };
  const pairs = credentials.map(([access, secret]) => `[[credentials]]\naccess_key = "${access}"\nsecret_key = "${secret}"\n`);
  const incarnation = (id: number): string => (id in incarnations ? `incarnation = ${incarnations[id]}\n` : '');
  const pool = (id: number): string => (id in pools ? `pool = "${pools[id]}"\n` : '');
  const nodes = order.map(
    (id) => `[[nodes]]\nid = ${id}\nrpc_addr = "${address(id)}"\ndisk_count = ${disks[id]}\n${incarnation(id)}${pool(id)}`,
  );
  const first = Object.entries(lines).flatMap(([key, value]) => (value === '' ? [] : [`${key} = ${value}\n`]));
  return [...first, ...pairs, ...nodes, tables].join('');
}
