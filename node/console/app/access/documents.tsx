/** The policy documents that belong to a user, group or role: inline policies, and a role's trust policy. */
import { Button, Text } from '@mantine/core';
import { type JSX, type ReactNode, useState } from 'react';
import { RESOURCE_POLICY_PREFIX } from '../../../names/namespace-protocol.ts';
import { PolicyEditor } from '../policy/policy-editor.tsx';
import { useConsole } from '../session/context.ts';
import { StatusBadge } from '../ui/badges.tsx';
import { confirmDeletion, notifyError, openDialog } from '../ui/dialogs.tsx';
import { Section } from '../ui/page.tsx';
import { UserText } from '../ui/user-text.tsx';
import { decodeDocument, type Entity, fieldOf, KINDS, named, readAll, readOne, useListing, useMay, useRefresh } from './iam.ts';
import { DialogForm, isName, Listed, NameInput, Row, Rows, SMALL_BUTTON } from './parts.tsx';

const NAME_IN_USE = 'This name is in use.';
const CHANGED = 'Someone else has changed this policy. Copy your text, cancel, and edit the policy again to see their changes.';

type FormProps = {
  readonly kind: 'user' | 'trust';
  readonly initial?: string;
  /** Reads the stored document again. If it is no longer `initial`, nothing is saved. */
  readonly read?: () => Promise<string>;
  /** Asks for a name, which must not be one of these. */
  readonly takenNames?: readonly string[];
  readonly label?: string;
  readonly isReady?: boolean;
  readonly save: (document: string, name: string) => Promise<unknown>;
  readonly close: () => void;
  readonly children?: ReactNode;
};

export function DocumentForm({
  kind,
  initial = '',
  read,
  takenNames,
  label = 'Save',
  isReady = true,
  save,
  close,
  children,
}: FormProps): JSX.Element {
  const [text, setText] = useState(initial);
  const [name, setName] = useState('');
  const [isValid, setValid] = useState(false);
  const isTaken = takenNames?.some((taken) => taken.toLowerCase() === name.toLowerCase()) === true;
  const isNamed = takenNames === undefined || (isName(name) && !isTaken);
  const run = async (): Promise<void> => {
    // A write replaces the whole document, and IAM has no condition for it.
    if (read !== undefined && (await read()) !== initial) throw new Error(CHANGED);
    await save(text, name);
  };
  return (
    <DialogForm label={label} isReady={isReady && isValid && isNamed} run={run} close={close}>
      {takenNames !== undefined && <NameInput value={name} onChange={setName} error={isTaken && NAME_IN_USE} />}
      <PolicyEditor kind={kind} value={text} onChange={setText} onValidity={setValid} />
      {children}
    </DialogForm>
  );
}

export function showDocument(title: string, document: string): void {
  openDialog(title, () => <PolicyEditor kind="user" value={document} readOnly />, 'xl');
}

function falseIfMissing(error: unknown): false {
  if (error instanceof Error && error.name === 'NoSuchEntity') return false;
  throw error;
}

/** `isManaged`: an OpenLakeUser manages the owner. */
export function InlinePolicies({ owner, isManaged }: { readonly owner: Entity; readonly isManaged: boolean }): JSX.Element {
  const { api } = useConsole();
  const refresh = useRefresh();
  const { word } = KINDS[owner.kind];
  const list = [`List${word}Policies`, named(owner)] as const;
  const listing = useListing(list, owner.arn);
  const mayGet = useMay(`Get${word}Policy`, owner.arn);
  const mayPut = useMay(`Put${word}Policy`, owner.arn);
  const mayDelete = useMay(`Delete${word}Policy`, owner.arn);
  const names = listing.items.map(({ textContent }) => textContent ?? '');
  const isOperators = (name: string): boolean => isManaged && name.startsWith(RESOURCE_POLICY_PREFIX);
  const put = (PolicyDocument: string, PolicyName: string): Promise<unknown> =>
    api.iamQuery(`Put${word}Policy`, { ...named(owner), PolicyName, PolicyDocument });
  const read = async (PolicyName: string): Promise<string> =>
    decodeDocument((await readOne(api, [`Get${word}Policy`, { ...named(owner), PolicyName }], 'PolicyDocument')).textContent ?? '');
  const exists = async (name: string): Promise<boolean> => {
    if (listing.isAllowed) return (await readAll(api, list)).some(({ textContent }) => textContent?.toLowerCase() === name.toLowerCase());
    return mayGet && (await read(name).then(() => true, falseIfMissing));
  };
  // IAM would replace a policy that was added after the list was loaded.
  const create = async (text: string, name: string): Promise<void> => {
    if (await exists(name)) throw new Error(NAME_IN_USE);
    await put(text, name);
  };
  const add = (): void =>
    openDialog('Add inline policy', (close) => <DocumentForm kind="user" takenNames={names} save={create} close={close} />, 'xl');
  const open = async (PolicyName: string): Promise<void> => {
    const initial = await read(PolicyName);
    if (!mayPut || isOperators(PolicyName)) return showDocument(PolicyName, initial);
    openDialog(
      `Edit ${PolicyName}`,
      (close) => (
        <DocumentForm kind="user" initial={initial} read={() => read(PolicyName)} save={(text) => put(text, PolicyName)} close={close} />
      ),
      'xl',
    );
  };
  const remove = (PolicyName: string): void =>
    confirmDeletion({
      title: 'Delete this inline policy?',
      names: [PolicyName],
      description: `Its statements no longer apply to ${owner.name}. You cannot undo this.`,
      run: () => api.iamQuery(`Delete${word}Policy`, { ...named(owner), PolicyName }).then(() => void refresh()),
    });
  const actions = (name: string, verb = mayPut && !isOperators(name) ? 'Edit' : 'View'): JSX.Element => (
    <>
      {mayGet && (
        <Button
          {...SMALL_BUTTON}
          aria-label={`${verb} ${name}`}
          onClick={() => void open(name).catch((error: unknown) => notifyError('The policy was not loaded', error))}
        >
          {verb}
        </Button>
      )}
      {mayDelete && !isOperators(name) && (
        <Button {...SMALL_BUTTON} aria-label={`Delete ${name}`} onClick={() => remove(name)}>
          Delete
        </Button>
      )}
    </>
  );
  return (
    <Section
      title="Inline policies"
      isFlush
      actions={
        mayPut && (
          <Button {...SMALL_BUTTON} onClick={add}>
            Add inline policy
          </Button>
        )
      }
    >
      <Listed listing={listing} empty={`The ${owner.kind} has no inline policy.`}>
        <Rows>
          {names.map((name) => (
            <Row key={name} actions={actions(name)}>
              <Text size="sm" fw={500}>
                <UserText>{name}</UserText>
              </Text>
              {isOperators(name) && <StatusBadge tone="busy">Written by the operator</StatusBadge>}
            </Row>
          ))}
        </Rows>
      </Listed>
    </Section>
  );
}

export function TrustPolicy({ role }: { readonly role: Entity }): JSX.Element {
  const { api } = useConsole();
  const may = useMay('UpdateAssumeRolePolicy', role.arn);
  const text = decodeDocument(role.field('AssumeRolePolicyDocument'));
  const save = (PolicyDocument: string): Promise<unknown> => api.iamQuery('UpdateAssumeRolePolicy', { ...named(role), PolicyDocument });
  const read = async (): Promise<string> =>
    decodeDocument(fieldOf(await readOne(api, ['GetRole', named(role)], 'Role'), 'AssumeRolePolicyDocument'));
  const edit = (): void =>
    openDialog('Edit trust policy', (close) => <DocumentForm kind="trust" initial={text} read={read} save={save} close={close} />, 'xl');
  return (
    <Section
      title="Who can assume this role"
      actions={
        may && (
          <Button {...SMALL_BUTTON} onClick={edit}>
            Edit trust policy
          </Button>
        )
      }
    >
      <PolicyEditor kind="trust" value={text} readOnly />
    </Section>
  );
}
