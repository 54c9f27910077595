import type { Ino } from '../../base/ids.ts';
import type { Identity } from '../../core/access/person.ts';

/** What the owner of a key may do. */
export interface S3Access {
  readonly secret: string;
  /** Each of these is as good as `secret`. */
  readonly furtherSecrets?: readonly string[];
  /** History names it as the author of changes. */
  readonly name?: string;
  mayRead(bucket: string): boolean;
  mayWrite(bucket: string): boolean;
  /** Owner of new files. Undefined: that of the gateway. */
  readonly owner?: { readonly uid: number; readonly gid: number } | undefined;
  /** The user whose permissions it has. Undefined: those of the gateway. */
  readonly identity?: Identity | undefined;
  /** The directory whose subdirectories are the buckets. Undefined: that of the gateway. */
  readonly root?: Ino | undefined;
}

/**
 * Knows the access keys. This is the only place where the S3 interface learns about rights, so that
 * another source of keys can replace it.
 */
export interface S3Keys {
  /** Undefined if there is no such key. */
  find(accessKey: string): Promise<S3Access | undefined>;
  /** Learns of the keys that were made before this call. */
  catchUp?(): Promise<void>;
}

/** The rights of every client of a gateway without keys. */
export const EVERYTHING: Omit<S3Access, 'secret'> = { mayRead: () => true, mayWrite: () => true };
