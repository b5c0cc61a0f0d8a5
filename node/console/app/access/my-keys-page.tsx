/** The signed-in user's own credentials. */
import { Button, Stack } from '@mantine/core';
import { KeyRound } from 'lucide-react';
import { type JSX, useState } from 'react';
import { ownKeysStatement, policyOf } from '../policy/templates.ts';
import { useConsole } from '../session/context.ts';
import { usePermissions } from '../session/permissions.ts';
import { CodeBlock } from '../ui/copy.tsx';
import { formatTime } from '../ui/format.ts';
import { Page, Section } from '../ui/page.tsx';
import { EmptyState, Loading } from '../ui/states.tsx';
import { AccessKeys } from './access-keys.tsx';
import { KeyDetails } from './new-key.tsx';

export function MyKeysPage(): JSX.Element {
  const { identity, sessionToken } = useConsole().session;
  // Temporary credentials of a user cannot call IAM.
  const content = sessionToken === undefined ? identity.kind === 'root' ? <RootKeys /> : <UserKeys /> : <TemporaryKeys />;
  return (
    <Page title="My keys" description="Credentials for S3 clients such as the AWS CLI.">
      {content}
    </Page>
  );
}

function RootKeys(): JSX.Element {
  const place = useConsole().settings.platform === 'kubernetes' ? 'credentials Secret' : 'configuration';
  return (
    <Section isFlush>
      <EmptyState icon={KeyRound} title={`The root user's keys are in the cluster's ${place}`}>
        IAM neither lists nor changes them. For daily work, create a user with only the access that it needs.
      </EmptyState>
    </Section>
  );
}

function UserKeys(): JSX.Element {
  const { identity } = useConsole().session;
  const may = usePermissions({ list: { action: 'iam:ListAccessKeys', resource: identity.arn } });
  if (may.isPending) return <Loading />;
  if (may.list) return <AccessKeys user={identity} />;
  return (
    <Section
      title="You may not manage your own keys"
      description="Ask an administrator to give you this policy. It applies only to your own keys, and lets you create keys that never expire."
    >
      <CodeBlock code={policyOf([ownKeysStatement(identity.account)])} label="policy" />
    </Section>
  );
}

function TemporaryKeys(): JSX.Element {
  const { accessKeyId: id, temporarySecretKey: secret, sessionToken: token, expiresMs, identity } = useConsole().session;
  const [isShown, setShown] = useState(false);
  if (secret === undefined) {
    return (
      <Section isFlush>
        <EmptyState icon={KeyRound} title="You signed in with temporary credentials">
          The console does not keep their secret key. To manage a user's keys, sign in with one of them.
        </EmptyState>
      </Section>
    );
  }
  return (
    <Section
      title="Temporary credentials"
      description={`They have the permissions of the role ${identity.name} and expire at ${formatTime(expiresMs)}. Sign in again for new ones.`}
    >
      <Stack gap="sm">
        <Button variant="default" w="fit-content" onClick={() => setShown(!isShown)}>
          {isShown ? 'Hide credentials' : 'Show credentials'}
        </Button>
        {isShown && <KeyDetails accessKey={{ id, secret, token }} />}
      </Stack>
    </Section>
  );
}
