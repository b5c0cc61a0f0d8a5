/** Names and their values, either of which a user may have chosen. */
import { Title } from '@mantine/core';
import { Fragment, type JSX } from 'react';
import { UserText } from '../ui/user-text.tsx';

type Props = { readonly title?: string; readonly facts: readonly (readonly [string, string | undefined])[] };

/** Leaves out what has no value. */
export function Facts({ title, facts }: Props): JSX.Element | null {
  if (facts.length === 0) return null;
  return (
    <div>
      {title !== undefined && (
        <Title order={3} mb={6}>
          {title}
        </Title>
      )}
      <dl className="object-facts">
        {facts.map(
          ([name, value]) =>
            value !== undefined && (
              <Fragment key={name}>
                <dt>
                  <UserText>{name}</UserText>
                </dt>
                <dd>
                  <UserText>{value}</UserText>
                </dd>
              </Fragment>
            ),
        )}
      </dl>
    </div>
  );
}
