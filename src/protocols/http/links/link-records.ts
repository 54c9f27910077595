import type { Identity } from '../../../core/access/person.ts';
import type { LinkState, NewLink } from '../../../gen/ringfs/v1/admin.ts';
import type { SharedLink } from '../../../gen/ringfs/v1/namespace.ts';
import type { Login } from '../../../gen/ringfs/v1/on_behalf.ts';

export interface OpenLink extends LinkState {
  /** The present identity of its maker. Undefined: root. */
  readonly identity: Identity | undefined;
}

/** A link as its maker sees it. */
export interface OwnLink extends Pick<LinkState, 'isOld' | 'isDead'> {
  readonly link: SharedLink;
}

/** The links of a cluster. The methods that wait throw FsError, EAGAIN without a leader. */
export interface LinkRecords {
  make(login: Login, wanted: Omit<NewLink, 'id' | 'issuer'>): Promise<OwnLink>;
  /**
   * The open links of a person, oldest first, also those that have lost their files or their
   * cluster key.
   */
  list(login: Login): Promise<readonly OwnLink[]>;
  /** Throws ENOENT unless the link is one of this person. */
  revoke(login: Login, id: string): Promise<void>;
  /**
   * Undefined if the secret is wrong, or the link has ended. The record may be two seconds old,
   * unless the caller has found that one to be outdated.
   */
  open(secret: string, options?: { readonly isOutdated: boolean }): Promise<OpenLink | undefined>;
  secretOf(link: SharedLink): string;
}
