/** Snippets that use a bucket from the AWS CLI, Python and a pod. They contain no credentials. */
import { Alert, Anchor, Stack } from '@mantine/core';
import { Info } from 'lucide-react';
import type { JSX } from 'react';
import { Link } from 'react-router';
import type { BucketUsage } from '../../../cluster-api/contract.ts';
import { shellQuote } from '../../../text/escape.ts';
import { useConsole } from '../session/context.ts';
import { bucketArn, objectArn, usePermissions } from '../session/permissions.ts';
import { CodeBlock } from '../ui/copy.tsx';
import { Section } from '../ui/page.tsx';
import { Loading } from '../ui/states.tsx';
import { hasInvisible } from '../ui/typed-paths.ts';
import { clientPod, quoted } from './client-pod.ts';

type Target = {
  readonly bucket: string;
  readonly prefix: string;
  readonly key: string;
  readonly mayWrite: boolean;
  readonly endpoint: string;
  readonly region: string;
};

const SECRET = 'openlake-client';
const PRIVATE_CA = '\n# With a private CA, add: --from-file=ca.crt --from-literal=ca.path=/etc/openlake/ca.crt';
const LOOPBACK = /^https?:\/\/(localhost|127\.[\d.]+|\[::1\])(:|$)/;

function awsCli({ bucket, prefix, key, mayWrite, endpoint, region }: Target): string {
  const object = shellQuote(`s3://${bucket}/${key}`);
  return `export AWS_ENDPOINT_URL=${shellQuote(endpoint)} AWS_REGION=${shellQuote(region)}
${mayWrite ? `echo hello | aws s3 cp - ${object}` : `aws s3 cp ${object} .`}
aws s3 ls ${shellQuote(`s3://${bucket}/${prefix}`)}`;
}

function boto3({ bucket, key, mayWrite, endpoint, region }: Target): string {
  const object = `Bucket=${quoted(bucket)}, Key=${quoted(key)}`;
  return `import boto3

s3 = boto3.client("s3", endpoint_url=${quoted(endpoint)}, region_name=${quoted(region)})
${mayWrite ? `s3.put_object(${object}, Body=b"hello")\n` : ''}print(s3.get_object(${object})["Body"].read())`;
}

function openlake({ bucket, key, mayWrite, endpoint, region }: Target): string {
  const object = quoted(`s3://${bucket}/${key}`);
  return `import openlake

client = openlake.Client(endpoint_url=${quoted(endpoint)}, region=${quoted(region)})
${mayWrite ? `client.put_from(${object}, b"hello")\n` : ''}print(client.get(${object}))`;
}

const secretCommand = ({ endpoint, region }: Target): string => `kubectl create secret generic ${SECRET} \\
  --from-literal=AWS_ACCESS_KEY_ID="$AWS_ACCESS_KEY_ID" \\
  --from-literal=AWS_SECRET_ACCESS_KEY="$AWS_SECRET_ACCESS_KEY" \\
  --from-literal=${shellQuote(`AWS_ENDPOINT_URL=${endpoint}`)} \\
  --from-literal=${shellQuote(`AWS_REGION=${region}`)}${endpoint.startsWith('https:') ? PRIVATE_CA : ''}`;

const pod = ({ bucket, prefix }: Target, secret: string, metadata: string): string =>
  clientPod({ metadata, secret, url: `s3://${bucket}/${prefix}` });

function userAndPod(target: Target, namespace: string, cluster: { readonly name: string; readonly namespace: string }): string {
  const { bucket, mayWrite } = target;
  const user = `${bucket.replaceAll('.', '-').slice(0, 40)}-client`;
  const metadata = `{ name: ${quoted(user)}, namespace: ${quoted(namespace)} }`;
  return `apiVersion: openlake.dev/v1alpha2
kind: OpenLakeUser
metadata: ${metadata}
spec:
  clusterRef: { name: ${quoted(cluster.name)}, namespace: ${quoted(cluster.namespace)} }
  buckets:
    - { name: ${quoted(bucket)}, access: ${mayWrite ? 'ReadWrite' : 'ReadOnly'} }
---
${pod(target, user, metadata)}`;
}

/** `folder`: the one that is open in the object browser. */
type Props = { readonly bucket: BucketUsage; readonly folder: string };

export function ConnectTab({ bucket: { name, namespace }, folder }: Props): JSX.Element {
  const { s3Url, settings } = useConsole();
  // A link can name any folder.
  const prefix = hasInvisible(folder) ? '' : folder;
  const may = usePermissions({
    put: { action: 's3:PutObject', resource: objectArn(name, `${prefix}hello.txt`) },
    get: { action: 's3:GetObject', resource: objectArn(name, `${prefix}*`), hasWildcards: true },
    list: { action: 's3:ListBucket', resource: bucketArn(name), context: { 's3:prefix': prefix, 's3:delimiter': '/' } },
  });
  const denied = [...(may.get ? [] : ['read objects']), ...(may.list ? [] : ['list'])];
  if (may.isPending) return <Loading />;
  const target = {
    bucket: name,
    prefix,
    key: prefix + (may.put ? 'hello.txt' : 'KEY'),
    mayWrite: may.put,
    endpoint: s3Url,
    region: settings.region,
  };
  const reach = LOOPBACK.test(s3Url) ? ' This endpoint is a loopback address: replace it with one that the pod can reach.' : '';
  return (
    <Stack gap="md">
      <Alert color="gray" role="note" icon={<Info size={18} aria-hidden />}>
        The snippets read an{' '}
        <Anchor component={Link} to="/access/keys" inherit underline="always">
          access key
        </Anchor>{' '}
        from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
        {prefix !== folder && ' They do not use the open folder, because its name has characters that are unsafe to paste.'}
        {denied.length > 0 && ` Your own policies do not allow you to ${denied.join(' or ')} here, so those lines fail with your key.`}
        {!may.put && ' Replace KEY with the name of an object.'}
        {s3Url.startsWith('https:') &&
          ' If the certificate is from a private CA, set AWS_CA_BUNDLE and SSL_CERT_FILE to a file with that CA and the public roots. The pod does that itself.'}
      </Alert>
      <Section title="AWS CLI">
        <CodeBlock label="AWS CLI commands" code={awsCli(target)} />
      </Section>
      <Section title="Python with boto3">
        <CodeBlock label="boto3 code" code={boto3(target)} />
      </Section>
      <Section title="Python with the OpenLake client" description="It reads into buffers and tensors, and uses RDMA where it can.">
        <CodeBlock label="OpenLake client code" code={openlake(target)} />
      </Section>
      {namespace !== null && settings.namespace !== null ? (
        <Section
          title="Pod"
          description="The operator writes the user's key, the endpoint and the region to a Secret with the user's name."
        >
          <CodeBlock
            label="manifests"
            code={userAndPod(target, namespace, { name: settings.clusterName, namespace: settings.namespace })}
          />
        </Section>
      ) : (
        <Section title="Pod" description={`Store the key and the endpoint in a Secret, and apply the manifest.${reach}`}>
          <Stack gap="xs">
            <CodeBlock label="kubectl command" code={secretCommand(target)} />
            <CodeBlock label="pod manifest" code={pod(target, SECRET, `{ name: ${SECRET} }`)} />
          </Stack>
        </Section>
      )}
    </Stack>
  );
}
