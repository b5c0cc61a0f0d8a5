/** mTLS between nodes and TLS for S3 clients: the modes, and the Secrets with the certificates. The resource never contains a key. */
import { Type } from 'typebox';

const closed = { additionalProperties: false } as const;

const SecretName = Type.String({ minLength: 1, maxLength: 253, expected: 'the name of a Secret in the namespace of the resource' });

const PeerTlsSettings = Type.Object(
  {
    mode: Type.Enum(['Auto', 'Disabled', 'Accept', 'Require'], {
      default: 'Auto',
      description:
        'mTLS between nodes. `Disabled`: links are authenticated but not encrypted. `Accept`: encrypted if both ends support it. ' +
        '`Require`: always encrypted. `Auto`: `Require` if `status.tlsDefault` says so, as for every new cluster; otherwise ' +
        '`Disabled`. The operator applies a change in steps, without restarts.',
    }),
    secretRef: Type.Optional(
      Type.Object(
        { name: SecretName },
        {
          ...closed,
          description:
            "Secret with `tls.crt`, `tls.key` and `ca.crt` (cert-manager's format). All nodes present it. If unset, the operator " +
            'issues a certificate, in the Secret NAME-nodes-tls.',
        },
      ),
    ),
    caSecretRef: Type.Optional(
      Type.Object(
        { name: SecretName, key: Type.String({ minLength: 1, maxLength: 253, default: 'ca.crt' }) },
        { ...closed, description: 'Secret and key with the CA bundle to trust. Overrides the `ca.crt` of `secretRef`.' },
      ),
    ),
    name: Type.Optional(
      Type.String({
        pattern: '^([a-z0-9]|\\{id\\})(([-a-z0-9.]|\\{id\\})*([a-z0-9]|\\{id\\}))?$',
        maxLength: 253,
        expected: 'a lowercase DNS name, optionally with {id} for the node ID',
        description:
          'DNS name that the certificate must be valid for. `{id}` expands to the ID of each node, and the certificate must then ' +
          'cover all nodes. Defaults to NAME-nodes.NAMESPACE.svc.',
      }),
    ),
  },
  { ...closed, default: {} },
);

const S3TlsSettings = Type.Object(
  {
    mode: Type.Enum(['Auto', 'Disabled', 'Accept', 'Require'], {
      default: 'Auto',
      description:
        'TLS for S3 clients. `Accept`: HTTPS and HTTP on the same port. `Require`: HTTP is rejected, except for probes. `Auto`: ' +
        '`Require` if `status.tlsDefault` says so, as for every new cluster; otherwise `Accept` if `secretRef`, `issuerRef` or ' +
        '`status.s3Certificate` is set, and else `Disabled`. Changes are applied without restarts.',
    }),
    endpointScheme: Type.Optional(
      Type.Enum(['Auto', 'HTTPS'], {
        description:
          "Scheme of the endpoint in the status and in users' Secrets. `Auto`, the default: `https://` only if TLS is required. " +
          '`HTTPS`: as soon as all nodes accept TLS. No effect while TLS is disabled.',
      }),
    ),
    secretRef: Type.Optional(
      Type.Object(
        { name: SecretName },
        {
          ...closed,
          description:
            'TLS Secret with `tls.crt` and `tls.key`. The certificate must cover the names that clients connect to. If unset, the ' +
            'operator or `issuerRef` issues a certificate, in the Secret NAME-s3-tls.',
        },
      ),
    ),
    issuerRef: Type.Optional(
      Type.Object(
        {
          name: Type.String({ minLength: 1, maxLength: 253, expected: 'the name of a cert-manager issuer' }),
          kind: Type.String({ minLength: 1, maxLength: 63, default: 'Issuer' }),
          group: Type.String({ minLength: 1, maxLength: 253, default: 'cert-manager.io' }),
        },
        {
          ...closed,
          description: 'cert-manager issuer: `name`, `kind` (`Issuer` or `ClusterIssuer`) and `group`. Defaults to a CA for this cluster.',
        },
      ),
    ),
  },
  { ...closed, default: {} },
);

export const Tls = Type.Object({ peer: PeerTlsSettings, s3: S3TlsSettings }, { ...closed, default: {} });

export type PeerTlsSpec = Type.Static<typeof PeerTlsSettings>;
export type S3TlsSpec = Type.Static<typeof S3TlsSettings>;
