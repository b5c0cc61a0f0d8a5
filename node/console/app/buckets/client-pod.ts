/** The manifest of a pod that runs the AWS CLI with the settings of a Secret, with or without a private CA. */
import { CA_VARIABLES, ROOT_FILES } from '../../../text/ca-bundle.ts';

/** A JSON string is also valid in Python and YAML. */
export const quoted = (text: string): string => JSON.stringify(text);

/** Kubernetes expands `$(NAME)` in a container's arguments, and reduces `$$` to `$`. */
const argument = (text: string): string => quoted(text.replaceAll('$', () => '$$'));

/** `url`: what the pod lists. */
export function clientPod({ metadata, secret, url }: Readonly<Record<'metadata' | 'secret' | 'url', string>>): string {
  const caPath = `{ secretKeyRef: { name: ${quoted(secret)}, key: ca.path, optional: true } }`;
  return `apiVersion: v1
kind: Pod
metadata: ${metadata}
spec:
  restartPolicy: Never
  containers:
    - name: aws
      image: amazon/aws-cli
      args: [aws, s3, ls, ${argument(url)}]
      command:    # joins a private CA and the image's roots, then runs args
        - sh
        - -ec
        - |
          if [ -s /etc/openlake-secret/ca.crt ]; then
            { cat /etc/openlake-secret/ca.crt; echo; } > /etc/openlake/ca.crt
            for roots in ${ROOT_FILES.slice(0, 2).join(' ')} \\
                ${ROOT_FILES.slice(2).join(' ')}; do
              if [ -s "$roots" ]; then cat "$roots" >> /etc/openlake/ca.crt; break; fi
            done
          fi
          exec "$@"
        - sh
      envFrom:
        - secretRef: { name: ${quoted(secret)} }
      env:    # set only if the cluster has a private CA
${CA_VARIABLES.map((name) => `        - { name: ${name}, valueFrom: ${caPath} }`).join('\n')}
      volumeMounts:
        - { name: openlake-secret, mountPath: /etc/openlake-secret }
        - { name: openlake-ca, mountPath: /etc/openlake }
  volumes:
    - { name: openlake-secret, secret: { secretName: ${quoted(secret)} } }
    - { name: openlake-ca, emptyDir: {} }`;
}
