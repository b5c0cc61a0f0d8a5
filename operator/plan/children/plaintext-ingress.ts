/** Keeps the console's Ingress from publishing in plaintext what the cluster serves only over TLS. */
import type { OpenLakeCluster } from '../../api/cluster.ts';
import { type ConsoleSpec, publicUrlsOf } from '../../api/console.ts';
import { resolveTls } from '../../desired/tls-mode.ts';
import { no } from '../conditions.ts';
import type { Draft } from '../draft.ts';

/** The resource without such an Ingress. It is only reported, because a console setting must not stop restarts and replacements. */
export function withoutPlaintextIngress({ events, status }: Draft, resource: OpenLakeCluster): OpenLakeCluster {
  const { spec } = resource;
  const urls = plaintextUrls(spec.console);
  if (urls.length === 0 || resolveTls(spec.tls, status).s3.mode !== 'Require') return resource;
  const message =
    `spec.console.ingress.tlsSecretName is unset, which publishes ${urls.join(' and ')} although the cluster requires TLS: ` +
    'expected a Secret, or https URLs in spec.console.url and s3Url if the Ingress controller has the certificate';
  // A cluster from before that default may have clients at these URLs, which an upgrade must not interrupt.
  if (status.tlsDefault === undefined) {
    events.push({ type: 'Warning', reason: 'ConsoleNotEncrypted', message });
    return resource;
  }
  const reason = 'ConsoleNotExposed';
  events.push({ type: 'Warning', reason, message });
  status.unmet = [...status.unmet, no(reason, message)];
  const { ingress: _ingress, ...unpublished } = spec.console;
  status.spec = { ...spec, console: unpublished };
  return { ...resource, spec: status.spec };
}

function plaintextUrls(spec: ConsoleSpec): readonly string[] {
  const { enabled, ingress } = spec;
  if (!enabled || ingress === undefined || ingress.tlsSecretName !== undefined) return [];
  const { url, s3Url } = publicUrlsOf(spec);
  const routed = ingress.s3Host === undefined ? [url] : [url, s3Url];
  return routed.filter((one) => one !== undefined).filter((one) => one.startsWith('http:'));
}
