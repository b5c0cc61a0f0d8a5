/** The definition of an IAM operation. Its handler is a pure function of the identities, which calls.ts reads and stores. */
import type { AccessTerms } from '../engine/addon.ts';
import type { Identities } from '../identity/identities.ts';
import type { LastUse } from '../identity/key-uses.ts';
import type { Session, TemporaryKeys } from '../identity/session-token.ts';
import type { WebToken } from '../identity/web-tokens.ts';
import type { XmlContent } from '../xml/writer.ts';
import type { Form, Parameter } from './parameters.ts';

export type Caller =
  | { readonly kind: 'root' }
  | { readonly kind: 'user'; readonly name: string }
  /** `session`: the role session name. */
  | { readonly kind: 'role'; readonly name: string; readonly session?: string | undefined }
  /** A web identity, authenticated by an OpenID provider. */
  | { readonly kind: 'bearer'; readonly token: WebToken };

/** What an operation works with. */
export type Context = {
  readonly identities: Identities;
  /** The cluster's number in ARNs. */
  readonly account: string;
  readonly caller: Caller;
  /** The access key that the request is signed with, and whether it is a temporary one. */
  readonly accessKey: string;
  readonly isSession: boolean;
  /** The id of the user who makes the call, directly or through a chain of roles. */
  readonly sourceUser?: string | undefined;
  /** The input for policy evaluation; absent for the root user. */
  readonly terms: AccessTerms | undefined;
  readonly nowMs: number;
  /** When keys and roles were last used, by access key or id; only for operations that show it. */
  readonly uses: ReadonlyMap<string, LastUse>;
  /** Random, for something new. The same if the operation has to run again. */
  readonly fresh: { readonly letters: string; readonly accessKey: string; readonly secretKey: string };
  readonly makeKeys: (session: Session) => TemporaryKeys;
};

/** `identities`: as they are from now on; absent if nothing changes. */
export type Outcome = { readonly identities?: Identities; readonly result?: XmlContent };

/**
 * The resource that policies must allow: the ARN that its parameters name, or any with `list`. An operation on `anything` is open to every
 * caller. `bearer`: the request is unsigned, and carries the token of an OpenID provider.
 */
export type Subject = 'user' | 'group' | 'role' | 'policy' | 'provider' | 'owner of a key' | 'list' | 'anything' | 'bearer';

type Definition<Input> = {
  readonly name: string;
  readonly subject: Subject;
  readonly showsUse?: boolean;
  readonly showsKeys?: boolean;
  readonly parameters: { readonly [Name in keyof Input]: Parameter<Input[Name]> };
  readonly run: (input: Input, context: Context) => Outcome;
};

export type Operation = {
  readonly name: string;
  readonly subject: Subject;
  /** Whether it shows when keys or roles were last used. */
  readonly showsUse: boolean;
  /** Whether it shows the state of access keys, which includes revocations that are not complete. */
  readonly showsKeys: boolean;
  /** All that it knows. */
  readonly parameters: readonly string[];
  /** Reads the parameters. Throws IamError for the first that is wrong. */
  readonly read: (form: Form) => (context: Context) => Outcome;
};

export function operation<Input>({ name, subject, showsUse = false, showsKeys = false, parameters, run }: Definition<Input>): Operation {
  const fields = Object.keys(parameters) as (keyof Input & string)[];
  const nameOf = (field: keyof Input & string): string => parameters[field].ownName ?? field;
  return {
    name,
    subject,
    showsUse,
    showsKeys,
    parameters: fields.map(nameOf),
    read: (form) => {
      const input = Object.fromEntries(fields.map((field) => [field, parameters[field](form, nameOf(field))])) as Input;
      return (context) => run(input, context);
    },
  };
}
