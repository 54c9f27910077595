import { FsError } from '../base/errno.ts';
import { type Ino, ROOT_INO } from '../base/ids.ts';
import { S_IFDIR } from '../base/posix.ts';
import { move } from '../client/tree/builder.ts';
import { entriesOf, PAGE_ENTRIES } from '../client/tree/entries.ts';
import * as op from '../client/vfs/op.ts';
import { LINK_COUNT_MAX } from '../core/namespace/limits.ts';
import type { Attr } from '../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../ports/meta-service.ts';
import type { Committer } from './committer.ts';
import { setAttributes } from './inode-writer.ts';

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
 * may have got another one. If the root has no room, it is parked in its parent. Those that are
 * still parked in the end are deleted.
 */
export class DirectoryMover {
  readonly #c: DirectoryMoverComponents;
  readonly #parked = new Map<number, Place>();
  /** Parents in which directories were parked, as the source has them. */
  readonly #hosts = new Set<Attr>();
  /** Directories that may still be parked in the root. */
  #room = 0;
  /** The subdirectories of the last parent from which one was taken. */
  #listed = { parent: 0, names: new Map<number, Uint8Array>() };

  constructor(components: DirectoryMoverComponents) {
    this.#c = components;
  }

  /** Takes the root of each side. The standby may have the subdirectories of both at one time. */
  begin(wanted: Attr, found: Attr): void {
    this.#room = LINK_COUNT_MAX - wanted.nlink - found.nlink;
  }

  /** `parent` is as the source has it. */
  park(ino: number, parent: Attr, oldName: Uint8Array): void {
    // A listing finds those that were parked meanwhile.
    if (this.#parked.has(ino)) return;
    const name = Buffer.from(`.ringfs-mirror-${this.#c.token}-${ino}`);
    const isInRoot = parent.ino === ROOT_INO || this.#room-- > 0;
    if (!isInRoot) this.#hosts.add(parent);
    const to = { parent: isInRoot ? ROOT_INO : parent.ino, name };
    this.#parked.set(ino, to);
    this.#rename({ parent: parent.ino, name: oldName }, to);
  }

  /** All ancestors of `to` must have their final places, so no cycle can form. */
  async move(ino: number, to: Place): Promise<void> {
    const from = this.#parked.get(ino);
    this.#parked.delete(ino);
    this.#rename(from ?? (await this.#placeOf(ino)), to);
  }

  async deleteParked(): Promise<void> {
    for (const [ino, place] of this.#parked) await this.#delete(ino, place);
    // Their times have changed with each parked directory that has left.
    for (const attr of this.#hosts) this.#c.committer.add(setAttributes(attr));
    await this.#c.committer.settled();
  }

  #rename(from: Place, to: Place): void {
    this.#c.committer.add(move(from.parent, from.name, to.parent, to.name));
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
