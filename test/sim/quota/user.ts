import { type ErrnoName, FsError } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { O_RDWR, RENAME_NOREPLACE } from '../../../src/base/posix.ts';
import type { Random } from '../../../src/base/random.ts';
import type { FileHandle, OpContext } from '../../../src/ports/file-system.ts';
import type { SceneMount } from '../../support/meta/mount-scene.ts';
import { bytes } from '../../support/namespace/namespace-ops.ts';
import { Violation } from '../harness/world.ts';

export const WRITE_BYTES_MAX = 600;
/** Far more than any quota of a run takes. */
const FILL_WRITES_MAX = 1_000;
export const UIDS = [1, 2] as const;

export interface Named {
  readonly ino: Ino;
  parent: Ino;
  readonly name: Uint8Array;
}

/** Another user has moved or removed a directory meanwhile. */
const RACES: ReadonlySet<ErrnoName> = new Set(['ENOENT', 'ESTALE', 'EINVAL', 'ENOTEMPTY', 'EEXIST']);

/** What the users of all mounts share. */
export interface Shared {
  /** These stay where they are. */
  readonly tops: readonly Ino[];
  readonly directories: Named[];
  readonly counts: { changes: number; refusals: number };
}

/** A program on one mount. It changes its own files, and moves the directories of all. */
export class User {
  readonly mount: SceneMount;
  readonly #name: string;
  readonly #shared: Shared;
  readonly #random: Random;
  readonly #files: Named[] = [];
  #ctx: OpContext = { caller: { uid: 0, gid: 0, pid: 1 } };
  #names = 0;

  constructor(name: string, mount: SceneMount, shared: Shared, random: Random) {
    this.#name = name;
    this.mount = mount;
    this.#shared = shared;
    this.#random = random;
  }

  async step(): Promise<void> {
    this.#ctx = { caller: { uid: this.#pick(UIDS), gid: 5, pid: 1 } };
    const steps = [this.#create, this.#create, this.#create, this.#mkdir, this.#moveDirectory, this.#rmdir];
    const ofFiles = [
      this.#rewrite,
      this.#rewrite,
      this.#remove,
      this.#move,
      this.#chown,
      this.#link,
      this.#copy,
    ];
    try {
      await this.#pick(this.#files.length === 0 ? steps : [...steps, ...ofFiles]).call(this);
      this.#shared.counts.changes++;
    } catch (error) {
      if (isQuota(error)) this.#shared.counts.refusals++;
      else if (!(error instanceof FsError && RACES.has(error.code))) throw error;
    }
  }

  /** Appends to a new file in `directory` until a write is refused. */
  async fill(directory: Ino, uid = 0): Promise<void> {
    this.#ctx = { caller: { uid, gid: 0, pid: 1 } };
    await this.#create(directory, FILL_WRITES_MAX).catch((error: unknown) => {
      if (!isQuota(error)) throw error;
    });
  }

  async #create(parent = this.#directory(), writes = this.#random.below(6)): Promise<void> {
    const name = this.#newName();
    const { attr, handle } = await this.mount.vfs.create(this.#ctx, parent, name, 0o644, O_RDWR);
    this.#files.push({ ino: attr.ino as Ino, parent, name });
    await this.#write(attr.ino as Ino, handle, writes, (i) => i * WRITE_BYTES_MAX);
  }

  async #rewrite(): Promise<void> {
    const { ino } = this.#pick(this.#files);
    if (this.#random.below(3) === 0) {
      await this.mount.vfs.setattr(this.#ctx, ino, { size: this.#random.below(2000) });
    }
    const { handle } = await this.mount.vfs.open(this.#ctx, ino, O_RDWR);
    await this.#write(ino, handle, 3, () => this.#random.below(5000));
  }

  async #write(ino: Ino, handle: FileHandle, writes: number, offsetOf: (i: number) => number): Promise<void> {
    const { vfs } = this.mount;
    let refusal: unknown;
    for (let i = 0; i < writes && refusal === undefined; i++) {
      const data = this.#random.bytes(1 + this.#random.below(WRITE_BYTES_MAX));
      await vfs.write(this.#ctx, ino, handle, offsetOf(i), data).catch((error: unknown) => {
        refusal = error;
      });
      if (this.#random.below(8) === 0) await this.mount.pause(this.#random.below(100));
    }
    try {
      await vfs.flush(this.#ctx, ino, handle);
    } catch (error) {
      if (isQuota(error)) throw new Violation('answered', `close of ${ino} got EDQUOT`);
      throw error;
    } finally {
      await vfs.release(ino, handle);
    }
    if (refusal !== undefined) throw refusal;
  }

  async #copy(): Promise<void> {
    const { vfs } = this.mount;
    const [source, target] = [this.#pick(this.#files).ino, this.#pick(this.#files).ino];
    const from = { ino: source, offset: 0, handle: (await vfs.open(this.#ctx, source, O_RDWR)).handle };
    const to = { ino: target, offset: 5000, handle: (await vfs.open(this.#ctx, target, O_RDWR)).handle };
    try {
      await vfs.copyFileRange(this.#ctx, from, to, 3000);
    } catch (error) {
      // The kernel would copy the bytes, which is a write like the others.
      if (!(error instanceof FsError && error.code === 'EOPNOTSUPP')) throw error;
    } finally {
      for (const { ino, handle } of [from, to]) await vfs.release(ino, handle);
    }
  }

  async #remove(): Promise<void> {
    const [{ parent, name }] = this.#files.splice(this.#random.below(this.#files.length), 1) as [Named];
    await this.mount.vfs.unlink(this.#ctx, parent, name).catch((error: unknown) => {
      throw isQuota(error) ? new Violation('removal', 'unlink got EDQUOT') : error;
    });
  }

  /** A file with names in two quotas can bring its bytes into a full one, so those do not move. */
  async #move(): Promise<void> {
    const file = this.#pick(this.#files);
    if (this.#files.filter(({ ino }) => ino === file.ino).length === 1) await this.#rename(file);
  }

  async #link(): Promise<void> {
    const file = { ...this.#pick(this.#files), name: this.#newName() };
    await this.mount.vfs.link(this.#ctx, file.ino, file.parent, file.name);
    this.#files.push(file);
  }

  async #chown(): Promise<void> {
    await this.mount.vfs.setattr(this.#ctx, this.#pick(this.#files).ino, { uid: this.#pick(UIDS) });
  }

  async #mkdir(): Promise<void> {
    const [parent, name] = [this.#directory(), this.#newName()];
    const { ino } = await this.mount.vfs.mkdir(this.#ctx, parent, name, 0o755);
    this.#shared.directories.push({ ino: ino as Ino, parent, name });
    // The cluster may not know the directory yet.
    if (this.#random.below(2) === 0) await this.#create(ino as Ino);
  }

  async #moveDirectory(): Promise<void> {
    if (this.#shared.directories.length > 0) await this.#rename(this.#pick(this.#shared.directories));
  }

  async #rmdir(): Promise<void> {
    const { directories } = this.#shared;
    if (directories.length === 0) return;
    const directory = this.#pick(directories);
    await this.mount.vfs.rmdir(this.#ctx, directory.parent, directory.name);
    directories.splice(directories.indexOf(directory), 1);
  }

  async #rename(named: Named): Promise<void> {
    const parent = this.#directory();
    await this.mount.vfs.rename(this.#ctx, named.parent, named.name, parent, named.name, RENAME_NOREPLACE);
    named.parent = parent;
  }

  /** Mostly where it has worked last, so that it gets delegations. */
  #directory(): Ino {
    const last = this.#files.at(-1)?.parent;
    if (last !== undefined && this.#random.below(2) === 0) return last;
    return this.#pick([...this.#shared.tops, ...this.#shared.directories.map(({ ino }) => ino)]);
  }

  #newName(): Uint8Array {
    return bytes(`${this.#name}-${this.#names++}`);
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)]!;
  }
}

const isQuota = (error: unknown): boolean => error instanceof FsError && error.code === 'EDQUOT';
