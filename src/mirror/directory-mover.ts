import { FsError } from '../base/errno.ts';
import { type Ino, ROOT_INO } from '../base/ids.ts';
import { RENAME_NOREPLACE, S_IFDIR } from '../base/posix.ts';
import * as op from '../client/vfs/op.ts';
import { entriesOf } from '../client/vfs/restore/entries.ts';
import { PAGE_ENTRIES } from '../client/vfs/restore/source-tree.ts';
import type { MetaService } from '../ports/meta-service.ts';
import type { Committer } from './committer.ts';

export interface DirectoryMoverComponents {
  readonly target: MetaService;
  readonly committer: Committer;
  /** Random, so that no name of a user is like those of parked directories. */
  readonly token: string;
  readonly signal: AbortSignal;
}

export interface Place {
  readonly parent: number;
  readonly name: Uint8Array;
}

/**
 * Moves the directories of a standby. One that has lost its name is parked in the root, because it
 * may have got another one. Those that are still parked in the end are deleted.
 */
export class DirectoryMover {
  readonly #c: DirectoryMoverComponents;
  readonly #parked = new Map<number, Uint8Array>();
  /** The subdirectories of the last parent from which one was taken. */
  #listed = { parent: 0, names: new Map<number, Uint8Array>() };

  constructor(components: DirectoryMoverComponents) {
    this.#c = components;
  }

  park(ino: number, from: Place): void {
    // The listing of the root finds those that were parked meanwhile.
    if (this.#parked.has(ino)) return;
    const name = Buffer.from(`.ringfs-mirror-${this.#c.token}-${ino}`);
    this.#parked.set(ino, name);
    this.#rename(from, { parent: ROOT_INO, name });
  }

  /** All ancestors of `to` must have their final places, so no cycle can form. */
  async move(ino: number, to: Place): Promise<void> {
    const name = this.#parked.get(ino);
    this.#parked.delete(ino);
    this.#rename(name === undefined ? await this.#placeOf(ino) : { parent: ROOT_INO, name }, to);
  }

  async deleteParked(): Promise<void> {
    for (const [ino, name] of this.#parked) await this.#delete(ino, { parent: ROOT_INO, name });
    await this.#c.committer.settled();
  }

  #rename(from: Place, { parent: newParent, name: newName }: Place): void {
    this.#c.committer.add(op.rename({ ...from, newParent, newName, flags: RENAME_NOREPLACE }));
  }

  async #placeOf(ino: number): Promise<Place> {
    const { target: tree, signal } = this.#c;
    const { parent } = await tree.getattr(ino as Ino, signal);
    if (this.#listed.parent !== parent) {
      this.#listed = { parent, names: new Map() };
      for await (const entry of entriesOf({ tree, ino: parent }, signal)) {
        if (entry.type === S_IFDIR) this.#listed.names.set(entry.ino, entry.name);
      }
    }
    const name = this.#listed.names.get(ino);
    if (name === undefined) throw new FsError('EIO', `the directory ${ino} is not in its parent`);
    return { parent, name };
  }

  async #delete(ino: number, { parent, name }: Place): Promise<void> {
    const { target: tree, committer, signal } = this.#c;
    let count = 0;
    for await (const entry of entriesOf({ tree, ino }, signal)) {
      if (entry.type === S_IFDIR) await this.#delete(entry.ino, { parent: ino, name: entry.name });
      else committer.add(op.unlink(ino, entry.name));
      if (++count % PAGE_ENTRIES === 0) await committer.settled();
    }
    committer.add(op.removeDir(parent, name));
  }
}
