/** A local cluster that requires TLS, with a certificate from a private CA. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../architecture/sources.ts';
import { type CertificateAuthority, P256, placeCertificate } from '../certificates.ts';
import { startClusterIn, type TestCluster } from './cluster.ts';

/** Local clusters have addresses in 127.0.0.0/24. */
const ADDRESSES = Array.from({ length: 254 }, (_, index) => `IP:127.0.0.${index + 1}`);

/** Its data directory is FOLDER/data. `hosts`: further names for the certificate. */
export function startTlsCluster(
  folder: string,
  { ca, hosts = [] }: { readonly ca: CertificateAuthority; readonly hosts?: readonly string[] },
): Promise<TestCluster> {
  const [data, resource] = [join(folder, 'data'), join(folder, 'cluster.yaml')];
  const names = [...ADDRESSES, ...hosts.map((host) => `DNS:${host}`)].join();
  placeCertificate(join(data, 'secrets/lake-s3'), { ...ca.issue({ names, key: P256 }), ca: ca.pem });
  const minimal = readFileSync(join(root, 'crds/examples/minimal.yaml'), 'utf8');
  writeFileSync(resource, `${minimal}  tls: {s3: {mode: Require, secretRef: {name: lake-s3}}}\n`);
  return startClusterIn(data, resource);
}
