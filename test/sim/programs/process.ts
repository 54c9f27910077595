import { asFsError, FsError } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { O_CREAT, O_EXCL, O_RDWR } from '../../../src/base/posix.ts';
import type { Random } from '../../../src/base/random.ts';
import { FALLOC_KEEP_SIZE, FALLOC_PUNCH_HOLE } from '../../../src/client/vfs/ops/fallocate.ts';
import type { FileHandle, WriteOptions } from '../../../src/ports/file-system.ts';
import type { SceneMount } from '../../support/meta/mount-scene.ts';
import { bytes, ROOT, readAll, text } from '../../support/mount/vfs-fixture.ts';
import { Violation } from '../harness/world.ts';

export type ProcessMount = Pick<SceneMount, 'vfs' | 'pause' | 'isolate'> & {
  readonly meta: Pick<SceneMount['meta'], 'stats' | 'lookup'>;
};

/** What is left when all faults have ended, and all mounts have stored their data. */
export interface Ending {
  readonly content: string;
  /** The contents of the other files, such as conflict copies. */
  readonly others: readonly string[];
}

/** What all processes do, with its oracle. The methods throw Violation. */
export interface Program {
  readonly name: string;
  /** With them, the file is open before each step. */
  readonly flags?: number;
  step(process: Process): Promise<void>;
  end(ending: Ending): void;
}

/** A process with one descriptor. It ends after any error but ETIMEDOUT, and is started again. */
export class Process {
  readonly id: number;
  readonly mount: ProcessMount;
  readonly random: Random;
  readonly #trace: (line: string) => void;
  #file: { readonly ino: Ino; readonly handle: FileHandle } | undefined;
  readonly #isReader: boolean;
  readonly #directory: Ino;
  #directoryHandle: FileHandle | undefined;
  #ctx = ROOT;
  #owner: bigint;
  readonly #pid: number;
  #conflictsAtOpen = 0;

  constructor(
    id: number,
    mount: ProcessMount,
    directory: Ino,
    random: Random,
    trace: (line: string) => void,
  ) {
    this.id = id;
    this.mount = mount;
    this.random = random;
    this.#trace = trace;
    this.#directory = directory;
    this.#isReader = id > 0 && random.below(3) === 0;
    this.#owner = BigInt(id + 1) << 32n;
    this.#pid = 100 + id;
  }

  /** False: a call has failed. */
  async run(program: Program, signal?: AbortSignal): Promise<boolean> {
    this.#ctx = { caller: { ...ROOT.caller, pid: this.#pid }, signal };
    const { name, flags } = program;
    try {
      this.#directoryHandle ??= await this.mount.vfs.opendir(this.#ctx, this.#directory);
      if (flags !== undefined && this.#file === undefined) await this.open(name, flags);
      await program.step(this);
      if (flags === undefined || this.random.below(8) === 0) await this.exit();
      return true;
    } catch (error) {
      if (codeOf(error) !== 'ETIMEDOUT' || flags === undefined) await this.exit();
      return false;
    }
  }

  async open(name: string, flags: number): Promise<void> {
    const { vfs, meta } = this.mount;
    this.#conflictsAtOpen = meta.stats().conflicts;
    const open = async () => {
      if ((flags & O_EXCL) !== 0 || ((flags & O_CREAT) !== 0 && !(await this.exists(name)))) {
        const { attr, handle } = await vfs.create(this.#ctx, this.#directory, bytes(name), 0o644, flags);
        return { ino: attr.ino as Ino, handle };
      }
      const ino = (await vfs.lookup(this.#ctx, this.#directory, bytes(name))).ino as Ino;
      return { ino, handle: (await vfs.open(this.#ctx, ino, flags)).handle };
    };
    this.#file = await this.#call(`open ${name}`, open());
  }

  /** The same process with another descriptor, for the present step. */
  secondDescriptor(): Process {
    const second = new Process(this.id, this.mount, this.#directory, this.random, (line) =>
      this.#trace(`2nd ${line}`),
    );
    second.#ctx = this.#ctx;
    return second;
  }

  async exists(name: string): Promise<boolean> {
    return Boolean(await this.mount.meta.lookup(this.#directory, bytes(name), this.#ctx.signal));
  }

  unlink(name: string): Promise<void> {
    return this.#call(`unlink ${name}`, this.mount.vfs.unlink(this.#ctx, this.#directory, bytes(name)));
  }

  async #close(): Promise<void> {
    const { vfs } = this.mount;
    const { ino, handle } = this.#file!;
    this.#file = undefined;
    await this.#call('close', vfs.flush(this.#ctx, ino, handle, this.#owner++)).finally(() =>
      vfs.release(ino, handle),
    );
  }

  async exit(): Promise<void> {
    if (this.#file !== undefined) await this.#close().catch(codeOf);
    if (this.#directoryHandle !== undefined) {
      await this.mount.vfs.releasedir(this.#directory, this.#directoryHandle);
    }
    this.#directoryHandle = undefined;
  }

  /** Writes a new file, perhaps syncs it, and renames it. */
  async deliver(temporary: string, content: string, name: string): Promise<void> {
    await this.open(temporary, O_RDWR | O_CREAT | O_EXCL);
    await this.write(0, content);
    if (this.random.below(3) === 0) await this.fsync();
    await this.#close();
    if (!(await this.rename(temporary, name))) throw new Violation('lost', `${temporary} is gone`);
  }

  /** False: there is no such file. */
  async rename(from: string, to: string): Promise<boolean> {
    const at = this.#directory;
    try {
      await this.#call(
        `rename ${from} to ${to}`,
        this.mount.vfs.rename(this.#ctx, at, bytes(from), at, bytes(to), 0),
      );
      return true;
    } catch (error) {
      if (asFsError(error).code === 'ENOENT') return false;
      throw error;
    }
  }

  async list(): Promise<string[]> {
    const entries = await this.mount.vfs.readdir(
      this.#ctx,
      this.#directory,
      this.#directoryHandle!,
      0,
      1_000,
      false,
    );
    return entries.map(({ name }) => text(name));
  }

  syncDirectory(): Promise<void> {
    return this.#call(
      'fsyncdir',
      this.mount.vfs.fsyncdir(this.#ctx, this.#directory, this.#directoryHandle!),
    );
  }

  read(): Promise<string> {
    const { ino, handle } = this.#file!;
    return this.#call('read', readAll(this.mount.vfs, ino, handle).then(text));
  }

  /** Whether the next step only reads. */
  reads(): boolean {
    return this.#isReader || this.random.below(8) === 0;
  }

  write(offset: number, content: string, options?: WriteOptions): Promise<number> {
    const { ino, handle } = this.#file!;
    const written = this.mount.vfs.write(this.#ctx, ino, handle, offset, bytes(content), options);
    return this.#call(`write ${content} at ${offset}`, written);
  }

  truncate(size: number): Promise<number> {
    const { ino, handle } = this.#file!;
    const changed = this.mount.vfs.setattr(this.#ctx, ino, { size }, handle);
    return this.#call(
      `truncate to ${size}`,
      changed.then((attr) => attr.size),
    );
  }

  punch(offset: number, length: number): Promise<void> {
    const { ino, handle } = this.#file!;
    const mode = FALLOC_PUNCH_HOLE | FALLOC_KEEP_SIZE;
    return this.#call(
      `punch at ${offset}`,
      this.mount.vfs.fallocate(this.#ctx, ino, handle, mode, offset, length),
    );
  }

  copy(from: number, to: number, length: number): Promise<number> {
    const at = (offset: number) => ({ ...this.#file!, offset });
    return this.#call(
      `copy from ${from} to ${to}`,
      this.mount.vfs.copyFileRange(this.#ctx, at(from), at(to), length),
    );
  }

  /** Perhaps closes a duplicate of the descriptor. That commits, and waits for no disk. */
  async mayFlush(): Promise<void> {
    const { ino, handle } = this.#file!;
    if (this.random.below(3) > 0) await this.#call('flush', this.mount.vfs.flush(this.#ctx, ino, handle));
  }

  fsync(): Promise<void> {
    const { ino, handle } = this.#file!;
    return this.#call('fsync', this.mount.vfs.fsync(this.#ctx, ino, handle, false));
  }

  lock(type: 'read' | 'write' | 'unlock', flock: boolean): Promise<void> {
    const { ino, handle } = this.#file!;
    const request = { owner: this.#owner, flock, type, first: 0n, last: 2n ** 63n - 1n, pid: this.#pid };
    return this.#call(`lock: ${type}`, this.mount.vfs.setlk(this.#ctx, ino, handle, request, true));
  }

  /** After a conflict, the descriptor may be that of the conflict copy. */
  get mayHaveCopy(): boolean {
    return this.mount.meta.stats().conflicts > this.#conflictsAtOpen;
  }

  async #call<T>(what: string, call: Promise<T>): Promise<T> {
    this.#trace(what);
    try {
      const result = await call;
      this.#trace(`${what}: ${JSON.stringify(result) ?? 'ok'}`);
      return result;
    } catch (error) {
      this.#trace(`${what}: ${String(error)}`);
      throw error;
    }
  }
}

/** Throws all errors that the faults do not explain. */
function codeOf(error: unknown): string {
  if (error instanceof FsError && ['ETIMEDOUT', 'EIO', 'EINTR', 'ENOSPC', 'ESTALE'].includes(error.code)) {
    return error.code;
  }
  throw error;
}
