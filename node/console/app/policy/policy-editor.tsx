/** An editor for policy documents, which checks them as the user types. */
import { defaultKeymap, history, historyKeymap } from '@codemirror/commands';
import { json } from '@codemirror/lang-json';
import { bracketMatching, HighlightStyle, indentOnInput, syntaxHighlighting } from '@codemirror/language';
import { lintGutter, setDiagnostics } from '@codemirror/lint';
import { EditorState } from '@codemirror/state';
import { EditorView, keymap, lineNumbers } from '@codemirror/view';
import { tags } from '@lezer/highlight';
import { Button, Group, Menu, Stack, Text } from '@mantine/core';
import { ChevronDown } from 'lucide-react';
import { type JSX, useEffectEvent, useId, useLayoutEffect, useMemo, useRef } from 'react';
import { useConsole } from '../session/context.ts';
import { countOf } from '../ui/format.ts';
import { cspNonce } from '../ui/nonce.ts';
import { UserText } from '../ui/user-text.tsx';
import { locatedWarnings, problemOf } from './check.ts';
import { type PolicyKind, policyOf, templatesOf } from './templates.ts';

const MAX_SHOWN_WARNINGS = 5;
const LABELS = { user: 'Policy document', bucket: 'Bucket policy', trust: 'Trust policy' } as const;

const APPEARANCE = [
  EditorView.theme({
    '&': { border: '1px solid var(--border-strong)', borderRadius: '6px', background: 'var(--surface)', overflow: 'hidden' },
    '&.cm-focused': { outline: '2px solid var(--accent)', outlineOffset: '-1px' },
    '.cm-scroller': { fontFamily: 'var(--mantine-font-family-monospace)', fontSize: '12.5px', lineHeight: '1.55', maxHeight: '48vh' },
    '.cm-content': { minHeight: '160px', color: 'var(--text)', caretColor: 'var(--text)' },
    '.cm-gutters': { background: 'var(--surface-sunken)', color: 'var(--text-secondary)', border: 'none' },
    '.cm-tooltip': { background: 'var(--surface-sunken)', color: 'var(--text)', border: '1px solid var(--border-strong)' },
    '.cm-lintRange-error': { backgroundColor: 'var(--critical-surface)' },
  }),
  syntaxHighlighting(
    HighlightStyle.define([
      { tag: tags.propertyName, color: 'var(--busy-text)' },
      { tag: tags.string, color: 'var(--good-text)' },
      { tag: [tags.number, tags.bool, tags.null], color: 'var(--warning-text)' },
    ]),
  ),
  EditorView.lineWrapping,
  lineNumbers(),
  json(),
];
/** Tab is not bound, so that it leaves the editor. */
const EDITING = [history(), indentOnInput(), bracketMatching(), lintGutter(), keymap.of([...defaultKeymap, ...historyKeymap])];

type Props = {
  readonly kind: PolicyKind;
  readonly bucket?: string;
  readonly value: string;
  readonly onChange?: (value: string) => void;
  /** An empty document is invalid. */
  readonly onValidity?: (isValid: boolean) => void;
  readonly readOnly?: boolean;
};

export function PolicyEditor({ kind, bucket, value, onChange, onValidity, readOnly = false }: Props): JSX.Element {
  const { account } = useConsole().session.identity;
  const parent = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView>(null);
  const statusId = useId();
  const problem = useMemo(() => problemOf(value, { kind, bucket: bucket ?? '', account }), [value, kind, bucket, account]);
  const shown = readOnly || value === '' ? undefined : problem;
  const warnings = useMemo(() => (problem === undefined ? locatedWarnings(value, account) : []), [problem, value, account]);
  const edited = useEffectEvent((text: string) => text !== value && onChange?.(text));
  const report = useEffectEvent((isValid: boolean) => onValidity?.(isValid));
  const currentValue = useEffectEvent(() => value);

  useLayoutEffect(() => {
    if (parent.current === null) return undefined;
    const attributes = { 'aria-label': LABELS[kind], tabindex: '0', ...(readOnly ? {} : { 'aria-describedby': statusId }) };
    const extensions = [
      APPEARANCE,
      readOnly ? EditorState.readOnly.of(true) : EDITING,
      EditorView.cspNonce.of(cspNonce()),
      EditorView.contentAttributes.of(attributes),
      EditorView.updateListener.of(({ docChanged, state }) => docChanged && edited(state.doc.toString())),
    ];
    const created = new EditorView({ parent: parent.current, doc: currentValue(), extensions });
    view.current = created;
    return () => created.destroy();
  }, [kind, readOnly, statusId]);

  // A passive effect could run after the next keystroke, and would overwrite it.
  useLayoutEffect(() => {
    const editor = view.current;
    if (editor === null) return;
    if (editor.state.doc.toString() !== value) editor.dispatch({ changes: { from: 0, to: editor.state.doc.length, insert: value } });
    // The editor normalizes line breaks, which can shorten the text.
    const within = (position: number): number => Math.min(position, editor.state.doc.length);
    const severity = shown === undefined ? 'warning' : 'error';
    const marks = (shown === undefined ? warnings : [shown]).map(
      ({ from, to, message }) => ({ from: within(from), to: within(to), message, severity }) as const,
    );
    editor.dispatch(setDiagnostics(editor.state, marks));
  }, [value, shown, warnings]);

  useLayoutEffect(() => {
    report(problem === undefined);
  }, [problem]);

  const soundness =
    warnings.length === 0 ? 'The policy is well-formed.' : `The policy can be saved, but has ${countOf(warnings.length, 'warning')}.`;
  const verdict = value === '' ? 'Write a policy, or start from a template.' : soundness;
  return (
    <Stack gap={6}>
      {!readOnly && (
        <Group justify="space-between">
          <Text size="sm" fw={500}>
            {LABELS[kind]}
          </Text>
          <Menu position="bottom-end" withInitialFocusPlaceholder={false}>
            <Menu.Target>
              <Button variant="default" size="compact-sm" rightSection={<ChevronDown size={14} aria-hidden />}>
                Templates
              </Button>
            </Menu.Target>
            <Menu.Dropdown>
              {Object.entries(templatesOf(kind, account, bucket)).map(([title, statements]) => (
                <Menu.Item key={title} onClick={() => onChange?.(policyOf(statements))}>
                  {title}
                </Menu.Item>
              ))}
            </Menu.Dropdown>
          </Menu>
        </Group>
      )}
      <div ref={parent} />
      {(!readOnly || warnings.length > 0) && (
        <div id={statusId} role="status">
          {!readOnly && (
            <Text size="sm" mih={20} c={shown === undefined ? 'dimmed' : 'var(--critical-text)'}>
              <UserText>{shown === undefined ? withPlaceholders(verdict, value) : `Line ${shown.line}: ${shown.message}`}</UserText>
            </Text>
          )}
          {[...new Set(warnings.map(({ line, message }) => `Line ${line}: ${message}`))].slice(0, MAX_SHOWN_WARNINGS).map((warning) => (
            <Text key={warning} size="sm" c="var(--warning-text)">
              <UserText>{warning}</UserText>
            </Text>
          ))}
        </div>
      )}
    </Stack>
  );
}

function withPlaceholders(verdict: string, text: string): string {
  const left = new Set(text.match(/\b(BUCKET|PREFIX|NAME|ISSUER|CLIENT_ID|SUBJECT)\b/g));
  return left.size === 0 ? verdict : `${verdict} Replace ${[...left].join(', ')} before you save it.`;
}
