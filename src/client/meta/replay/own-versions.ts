import { isRegular } from '../../../base/posix.ts';
import type { Attr, CommitOk } from '../../../gen/ringfs/v1/namespace.ts';

type Versions = Pick<Attr, 'version' | 'dataVersion'>;

/** No inode has this version. */
const DIVERGED = -1;

/**
 * For each inode of a replay, the versions that it has in the cluster if no other client has
 * changed it.
 */
export class OwnVersions {
  readonly #versions = new Map<number, Versions>();

  /** The first change that has read an inode saw it as the cluster had it. */
  read(attrs: readonly Attr[]): void {
    for (const attr of attrs) if (!this.#versions.has(attr.ino)) this.set(attr);
  }

  set({ ino, version, dataVersion }: Attr): void {
    this.#versions.set(ino, { version, dataVersion });
  }

  committed({ touched }: CommitOk): void {
    for (const { attr, previousVersion, previousDataVersion } of touched) {
      if (attr === undefined) continue;
      this.changed({ version: previousVersion, dataVersion: previousDataVersion }, attr);
    }
  }

  /** A commit of the replay has changed the inode. Earlier changes of other clients stay known. */
  changed(before: Versions, after: Attr): void {
    const own = this.#versions.get(after.ino);
    if (own === undefined) return;
    this.#versions.set(after.ino, {
      version: before.version === own.version ? after.version : DIVERGED,
      dataVersion: before.dataVersion === own.dataVersion ? after.dataVersion : DIVERGED,
    });
  }

  isUnchanged({ ino, version }: Attr): boolean {
    return this.#versions.get(ino)?.version === version;
  }

  /** Whether the inode has no bytes that another client has written. */
  hasOwnContent(attr: Attr): boolean {
    return !isRegular(attr) || this.#versions.get(attr.ino)?.dataVersion === attr.dataVersion;
  }
}
