import { isRegular } from '../../../base/posix.ts';
import { isSameFile } from '../../../core/rules/same-file.ts';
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
  /** The last attributes that are known to include no change of another client. */
  readonly #attrs = new Map<number, Attr>();

  /** The first change that has read an inode saw it as the cluster had it. */
  read(attrs: readonly Attr[]): void {
    for (const attr of attrs) if (!this.#versions.has(attr.ino)) this.#adopt(attr);
  }

  /** A compaction by another client raises the versions. No other change keeps the times. */
  found(now: Attr): void {
    const own = this.#attrs.get(now.ino);
    if (own !== undefined && isSameFile(own, now)) this.#adopt(now);
  }

  /** A step is in doubt. Steps can share a time, so it could pass for a compaction. */
  doubted(): void {
    this.#attrs.clear();
  }

  #adopt(attr: Attr): void {
    this.set(attr);
    this.#attrs.set(attr.ino, attr);
  }

  set({ ino, version, dataVersion }: Attr): void {
    this.#versions.set(ino, { version, dataVersion });
    this.#attrs.delete(ino);
  }

  committed({ touched }: CommitOk): void {
    for (const { attr, previousVersion, previousDataVersion } of touched) {
      if (attr === undefined) continue;
      this.changed({ version: previousVersion, dataVersion: previousDataVersion }, attr);
      if (this.isUnchanged(attr)) this.#adopt(attr);
    }
  }

  /** A commit of the replay has changed the inode. Earlier changes of other clients stay known. */
  changed(before: Versions, after: Attr): void {
    const own = this.#versions.get(after.ino);
    if (own === undefined) return;
    this.#attrs.delete(after.ino);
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
