import type { Ino } from '../../../src/base/ids.ts';
import { PACKED_FILE_BYTES_MIN } from '../../../src/base/limits.ts';
import { O_APPEND, O_RDWR } from '../../../src/base/posix.ts';
import type { Random } from '../../../src/base/random.ts';
import type { OpenedFile } from '../../support/mount/path-user.ts';
import { bytes, ROOT } from '../../support/mount/vfs-fixture.ts';
import type { Ledger, Line } from './ledger.ts';
import { INLINE_BYTES_MAX, type Mount, outcomeOf } from './mount.ts';
import type { OperatorWorld } from './world.ts';

/** Lines that are stored inline, in a block of their own, and in a pack. */
const LINE_BYTES = [24, INLINE_BYTES_MAX + 1, INLINE_BYTES_MAX + 1, PACKED_FILE_BYTES_MIN + 1];
const PAUSE_MS_MAX = 700;
const SYNC_SHARE = 0.35;

export interface FileName {
  readonly directory: string;
  readonly name: string;
}

const pathOf = ({ directory, name }: FileName): string => `${directory}/${name}`;

/** A program that works in directories of its own, and goes on after errors. */
export class User {
  readonly mount: Mount;
  /** The files that it has made and does not delete or replace now, oldest first. */
  readonly files: FileName[] = [];
  readonly #world: OperatorWorld;
  readonly #ledger: Ledger;
  readonly #random: Random;
  #directory: string | undefined;
  /** A file that stays open until it gives an error. */
  #log: (OpenedFile & { readonly name: string }) | undefined;
  /** Files that an append is under way for. A burst runs beside the program, and leaves them. */
  readonly #appending: FileName[] = [];
  #wanted = false;
  #working = false;

  constructor(world: OperatorWorld, ledger: Ledger, mount: Mount) {
    this.#world = world;
    this.#ledger = ledger;
    this.mount = mount;
    this.#random = world.random(`user ${mount.process.name}`);
  }

  get isWorking(): boolean {
    return this.#working;
  }

  get isIdle(): boolean {
    return !this.#working && this.mount.meta.stats().changesPending === 0;
  }

  start(): void {
    this.#wanted = true;
    if (!this.#working) this.#world.background(this.#work());
  }

  /** The operation under way goes on. */
  stop(): void {
    this.#wanted = false;
  }

  async #work(): Promise<void> {
    this.#working = true;
    while (this.#wanted) {
      await this.attempt(() => this.#operation());
      await this.mount.process.sleep(this.#random.next() ** 2 * PAUSE_MS_MAX);
    }
    this.#working = false;
  }

  /** An error promises nothing. So each errno is allowed here. */
  async attempt(work: () => Promise<unknown>): ReturnType<typeof outcomeOf> {
    const outcome = await outcomeOf(work());
    if (outcome !== 'ok') this.#world.trace(`${this.mount.process.name} gets ${outcome}`);
    if (outcome === 'ESTALE') this.#world.counts.staleHandles++;
    if (outcome === 'ENOSPC') this.#world.counts.noSpace++;
    return outcome;
  }

  #operation(): Promise<unknown> {
    const kind = this.#random.below(10);
    if (kind < 4 || this.files.length === 0) return this.make();
    if (kind < 6) return this.#appendToLog();
    const at = Math.floor((1 - this.#random.next() ** 2) * (this.files.length - 1) + 0.5);
    if (kind < 8 || this.#appending.includes(this.files[at]!)) return this.append(this.files[at]!);
    const [file] = this.files.splice(at, 1);
    return kind < 9 ? this.#replace(file!) : this.remove(file!);
  }

  /** Makes a file with one line. */
  async make(sync = this.#random.next() < SYNC_SHARE): Promise<void> {
    const { file, opened } = await this.#createNew();
    await this.#writeAndClose(opened, file.name, sync);
    this.files.push(file);
  }

  /** Makes files without waiting for the cluster, if the directory is delegated. */
  async burst(): Promise<void> {
    for (let left = 1 + this.#random.below(6); left > 0; left--) await this.attempt(() => this.#operation());
    await this.attempt(() => this.make(false));
  }

  /** Makes the file if it does not exist, as `>>` does. */
  async append(file: FileName): Promise<void> {
    this.#appending.push(file);
    try {
      const opened = await this.mount.open(pathOf(file), O_APPEND);
      await this.#writeAndClose(opened, file.name, this.#random.next() < SYNC_SHARE);
    } finally {
      this.#appending.splice(this.#appending.indexOf(file), 1);
    }
  }

  async remove(file: FileName): Promise<void> {
    this.#ledger.deletes(file.name);
    await this.mount.rm(pathOf(file)).finally(() => this.#ledger.deletes(file.name));
  }

  /** An atomic save. */
  async #replace(file: FileName): Promise<void> {
    const temporary = { ...file, name: `${file.name}.tmp` };
    const opened = await this.#create(temporary, file.name);
    const own = await this.#writeAndClose(opened, file.name, false);
    this.#ledger.deletes(file.name, own);
    await this.mount.mv(pathOf(temporary), pathOf(file)).finally(() => this.#ledger.deletes(file.name, own));
    this.files.push(file);
  }

  async #appendToLog(): Promise<void> {
    if (this.#log === undefined) {
      const { file, opened } = await this.#createNew();
      this.#log = { ...opened, name: file.name };
    }
    const log = this.#log;
    try {
      await this.#write(log, log.name, this.#random.next() < SYNC_SHARE);
    } catch (error) {
      if (this.#log !== log) throw error;
      this.#log = undefined;
      await this.mount.vfs.release(log.ino, log.handle);
      throw error;
    }
  }

  async #createNew(): Promise<{ readonly file: FileName; readonly opened: OpenedFile }> {
    let directory = this.#directory;
    this.#directory = undefined;
    if (directory === undefined) {
      directory = `d${this.#world.moment()}`;
      const { ino } = await this.mount.vfs.mkdir(ROOT, this.mount.meta.root, bytes(directory), 0o755);
      this.#ledger.sawInode(ino, directory);
    }
    const file = { directory, name: this.#ledger.newName() };
    const opened = await this.#create(file, file.name);
    this.#directory = directory;
    return { file, opened };
  }

  async #create({ directory, name }: FileName, owner: string): Promise<OpenedFile> {
    const parent = await this.mount.ino(directory);
    const { attr, handle } = await this.mount.vfs.create(ROOT, parent, bytes(name), 0o644, O_RDWR | O_APPEND);
    this.#world.trace(`${this.mount.process.name} makes ${directory}/${name} as inode ${attr.ino}`);
    this.#ledger.sawInode(attr.ino, owner);
    return { ino: attr.ino as Ino, handle };
  }

  async #writeAndClose(file: OpenedFile, name: string, sync: boolean): Promise<Line> {
    try {
      return await this.#write(file, name, sync);
    } finally {
      await this.mount.vfs.release(file.ino, file.handle);
    }
  }

  async #write(file: OpenedFile, name: string, sync: boolean): Promise<Line> {
    const { vfs, meta } = this.mount;
    const line = this.#ledger.newLine(name, LINE_BYTES[this.#random.below(LINE_BYTES.length)]!);
    await this.mount.write(file, 0, `${line.text}\n`);
    // The counters are of the whole mount. They say nothing of a line that was committed directly.
    const isAhead = meta.hasPendingChange(file.ino);
    const change = meta.stats().changesAhead;
    const isPending = (): boolean => {
      const { changesAhead, changesPending } = meta.stats();
      return isAhead && change > changesAhead - changesPending;
    };
    this.#ledger.promise(line, { kind: 'closed', isPending });
    if (!sync) return line;
    await vfs.fsync(ROOT, file.ino, file.handle, false);
    this.#ledger.promise(line, { kind: 'synced', index: meta.seenIndex() });
    return line;
  }
}
