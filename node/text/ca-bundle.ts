/** How clients come to trust a private CA. The console and a local cluster's `env` follow the pod of docs/operating/resources.md. */

/** Each client reads only some of these. Most replace the client's roots, so their file must also have the public ones. */
export const CA_VARIABLES: readonly string[] = [
  'AWS_CA_BUNDLE',
  'SSL_CERT_FILE',
  'REQUESTS_CA_BUNDLE',
  'CURL_CA_BUNDLE',
  'NODE_EXTRA_CA_CERTS',
];

/** Where systems keep their roots: Debian, Red Hat (two places), SUSE, and Alpine or macOS. The first that has content counts. */
export const ROOT_FILES: readonly string[] = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  '/etc/ssl/ca-bundle.pem',
  '/etc/ssl/cert.pem',
];
