import type { Login } from '../../gen/ringfs/v1/on_behalf.ts';

/**
 * The work on people and quotas that a gateway does for a login. The answers are those of
 * docs/reference/chores.md. The leader judges the login of each change. Reads use the key of the
 * gateway, so the routes must decide who gets them. Every method throws FsError or GatewayError.
 */
export interface Chores {
  readonly people: PeopleChores;
  readonly quotas: QuotaChores;
  sessions(): Promise<object>;
  alerts(): Promise<object>;
}

export interface PeopleQuery {
  /** A part of a name, or a whole uid. */
  readonly search: string;
  readonly after: string;
  readonly limit: number;
}

export interface NewPerson {
  readonly name: string;
  /** Default: those of the account with her name. */
  readonly uid?: number | undefined;
  readonly gid?: number | undefined;
  readonly home?: string | undefined;
  /** Bytes of her home. */
  readonly quota?: number | undefined;
  /** Accepts a uid that seems to be another person's. */
  readonly force?: boolean | undefined;
}

export interface Revocation {
  /** All names and invitations of her uid end. */
  readonly isOfPerson: boolean;
  readonly dryRun: boolean;
}

export interface PeopleChores {
  list(query: PeopleQuery): Promise<object>;
  show(name: string, signal: AbortSignal): Promise<object>;
  add(login: Login, person: NewPerson): Promise<object>;
  revoke(login: Login, name: string, how: Revocation): Promise<object>;
  /** `login` is undefined at a gateway without logins. */
  credentials(login: Login | undefined, name: string): Promise<object>;
  addToken(login: Login, name: string, label: string): Promise<object>;
  revokeCredential(login: Login, name: string, id: string): Promise<object>;
}

export const QUOTA_TYPES = ['directory', 'user', 'group'] as const;
export type QuotaType = (typeof QUOTA_TYPES)[number];

/** `name` is the path of a directory, or the name or number of a user or a group. */
export type QuotaSubject =
  | { readonly type: 'default' }
  | { readonly type: QuotaType; readonly id: number }
  | { readonly type: QuotaType; readonly name: string };

/** Undefined: the limit stays. Null: there is none. */
export interface QuotaChange {
  readonly bytes?: number | null | undefined;
  readonly files?: number | null | undefined;
  /** Accepts a limit below the usage. */
  readonly force?: boolean | undefined;
}

export interface QuotaChores {
  list(type: QuotaType, afterId: number | undefined, signal: AbortSignal): Promise<object>;
  set(login: Login, subject: QuotaSubject, change: QuotaChange, signal: AbortSignal): Promise<object>;
}
