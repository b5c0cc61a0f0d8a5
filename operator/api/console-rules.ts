/** Validation rules of `spec.console`, in the two forms that rules.ts describes. */
import type { ClusterSpec } from './cluster.ts';
import type { ConsoleSpec } from './console.ts';
import type { Rule } from './rules.ts';

export const consoleRules: readonly Rule<ConsoleSpec>[] = [
  {
    cel: '!has(self.ingress) || has(self.ingress.s3Host) || has(self.s3Url)',
    expected: 'ingress.s3Host or s3Url, because browsers call the S3 API directly',
    broken: ({ ingress, s3Url }) =>
      ingress !== undefined && ingress.s3Host === undefined && s3Url === undefined
        ? { field: 'ingress.s3Host', value: undefined }
        : undefined,
  },
  {
    cel: '!has(self.ingress) || !has(self.ingress.s3Host) || self.ingress.host != self.ingress.s3Host',
    expected: 'an s3Host other than host: an object could run scripts in the origin of the console',
    broken: ({ ingress }) =>
      ingress !== undefined && ingress.host === ingress.s3Host ? { field: 'ingress.s3Host', value: ingress.s3Host } : undefined,
  },
  {
    cel:
      '(!has(self.url) || !has(self.s3Url) || self.url != self.s3Url) && (!has(self.ingress) || ' +
      "((!has(self.s3Url) || !self.s3Url.endsWith('/' + self.ingress.host)) && " +
      "(!has(self.url) || !has(self.ingress.s3Host) || !self.url.endsWith('/' + self.ingress.s3Host))))",
    expected: 'different URLs for the console and for S3: an object could run scripts in the origin of the console',
    broken: ({ url, s3Url, ingress }) => {
      if (s3Url !== undefined && (s3Url === url || hasHost(s3Url, ingress?.host))) return { field: 's3Url', value: s3Url };
      return url !== undefined && hasHost(url, ingress?.s3Host) ? { field: 'url', value: url } : undefined;
    },
  },
];

/** Rules that compare `spec.console` with other sections. */
export const consoleSpecRules: readonly Rule<ClusterSpec>[] = [
  {
    cel: '!has(self.console.port) || !(self.console.port in [self.network.s3Port, self.network.peerPort, self.network.adminPort])',
    expected: 'a console.port other than the ports in network',
    broken: ({ console: { port }, network: { s3Port, peerPort, adminPort } }) =>
      port !== undefined && [s3Port, peerPort, adminPort].includes(port) ? { field: 'console.port', value: port } : undefined,
  },
  outsideOf('domains'),
  outsideOf('websiteDomains'),
];

function outsideOf(list: 'domains' | 'websiteDomains'): Rule<ClusterSpec> {
  return {
    cel:
      `!has(self.service.${list}) || !self.service.${list}.exists(d, ` +
      "(has(self.console.ingress) && (self.console.ingress.host == d || self.console.ingress.host.endsWith('.' + d))) || " +
      "(has(self.console.url) && (self.console.url.endsWith('/' + d) || self.console.url.endsWith('.' + d))))",
    expected: `a console host that is not in or below service.${list}, where buckets have their hosts`,
    broken: ({ service, console: { url, ingress } }) => {
      const isInside = (address: string): boolean =>
        service[list]?.some((domain) => hasHost(address, domain) || address.endsWith(`.${domain}`)) === true;
      if (ingress !== undefined && isInside(`//${ingress.host}`)) return { field: 'console.ingress.host', value: ingress.host };
      return url !== undefined && isInside(url) ? { field: 'console.url', value: url } : undefined;
    },
  };
}

/** A URL with a port is another origin, so it does not match. */
function hasHost(url: string, host: string | undefined): boolean {
  return host !== undefined && url.endsWith(`/${host}`);
}
