import type { Identity } from '../../../core/access/person.ts';
import type { LinkState, NewLink } from '../../../gen/ringfs/v1/admin.ts';
import type { SharedLink } from '../../../gen/ringfs/v1/namespace.ts';
import type { Login } from '../../../gen/ringfs/v1/on_behalf.ts';

export interface OpenLink extends LinkState {
  /** The present identity of its maker. Undefined: root. */
  readonly identity: Identity | undefined;
}

/** The links of a cluster. The methods that wait throw FsError, EAGAIN without a leader. */
export interface LinkRecords {
  make(login: Login, wanted: Omit<NewLink, 'id'>): Promise<SharedLink>;
  /** The open links of a person, oldest first, also those that have lost their files. */
  list(login: Login): Promise<readonly SharedLink[]>;
  /** Throws ENOENT unless the link is one of this person. */
  revoke(login: Login, id: string): Promise<void>;
  /**
   * Undefined if the secret is wrong, or the link has ended. The record may be two seconds old,
   * unless the caller has found that one to be outdated.
   */
  open(secret: string, options?: { readonly isOutdated: boolean }): Promise<OpenLink | undefined>;
  secretOf(id: string): string;
}
