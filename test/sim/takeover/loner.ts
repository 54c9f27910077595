import { unless } from '../../../src/base/errno.ts';
import type { Ino } from '../../../src/base/ids.ts';
import { O_RDWR, O_WRONLY, RENAME_EXCHANGE } from '../../../src/base/posix.ts';
import type { Random } from '../../../src/base/random.ts';
import type { SceneMount } from '../../support/meta/mount-scene.ts';
import type { SurvivingMount } from '../../support/mount/surviving-mount.ts';
import { bytes, ROOT, readAll, readPath, text } from '../../support/mount/vfs-fixture.ts';
import { pick } from '../harness/pick.ts';
import { Violation } from '../harness/world.ts';

/** The block nodes refuse content with it for good. */
export const POISON = '#'.repeat(64);
const NAMES = ['a', 'b', 'c', 'd', 'e'];

interface File {
  readonly ino: Ino;
  content: string;
  /** Set by utimensat(2) after the last write. */
  mtimeSec?: number | undefined;
}

/** A program that is alone in its directory. So it knows what each reply must be. */
export class Loner {
  readonly #mount: SurvivingMount;
  readonly #directory: Ino;
  readonly #random: Random;
  readonly #trace: (line: string) => void;
  /** A file without a name does not outlive its session. */
  readonly #keepsUnnamed: boolean;
  readonly #names = new Map<string, File>();
  #open: { readonly file: File; readonly handle: number }[] = [];
  #steps = 0;

  constructor(
    mount: SurvivingMount,
    directory: Ino,
    random: Random,
    trace: (line: string) => void,
    keepsUnnamed: boolean,
  ) {
    this.#mount = mount;
    this.#directory = directory;
    this.#random = random;
    this.#trace = trace;
    this.#keepsUnnamed = keepsUnnamed;
  }

  async step(): Promise<void> {
    const random = this.#random;
    this.#steps++;
    if (random.below(10) === 0) await this.#mount.pause(random.below(random.below(5) === 0 ? 8_000 : 700));
    if (random.below(40) === 0) await this.#meetError();
    else if (random.below(6) === 0) await this.#list();
    else if (this.#open.length === 0 || random.below(3) === 0) {
      await this.#changeName(pick(random, NAMES), pick(random, NAMES));
    } else await this.#useFile(pick(random, this.#open));
    if (this.#keepsUnnamed) return;
    for (const open of this.#open) {
      if (![...this.#names.values()].includes(open.file)) {
        await this.#close(open.handle).catch(unless('ESTALE'));
      }
    }
  }

  async #list(): Promise<void> {
    const { vfs } = this.#mount;
    const handle = await vfs.opendir(ROOT, this.#directory);
    const entries = await vfs
      .readdir(ROOT, this.#directory, handle, 0, 100, true)
      .finally(() => vfs.releasedir(this.#directory, handle));
    const found: string[] = [];
    // The leader leaves out the attributes of an inode that is being changed.
    for (const { name, ino, attr } of entries.slice(2)) {
      found.push(`${text(name)} ${ino} ${(attr ?? (await vfs.getattr(ROOT, ino))).size}`);
    }
    const expected = [...this.#names].map(([name, { ino, content }]) => `${name} ${ino} ${content.length}`);
    expect('the listing', found.join(), expected.sort().join());
  }

  async #changeName(name: string, otherName: string): Promise<void> {
    const { vfs } = this.#mount;
    const [at, names] = [this.#directory, this.#names];
    const [file, other] = [names.get(name), names.get(otherName)];
    const choice = this.#random.below(6);
    this.#trace(`names ${choice}: ${name} (${file?.ino}) and ${otherName} (${other?.ino})`);
    if (file === undefined) {
      const { attr, handle } = await vfs.create(ROOT, at, bytes(name), 0o644, O_RDWR);
      names.set(name, { ino: attr.ino as Ino, content: '' });
      this.#open.push({ file: names.get(name)!, handle });
    } else if (choice === 0) {
      await vfs.unlink(ROOT, at, bytes(name));
      names.delete(name);
    } else if (choice <= 2 && other !== file) {
      const exchanges = choice === 2 && other !== undefined;
      await vfs.rename(ROOT, at, bytes(name), at, bytes(otherName), exchanges ? RENAME_EXCHANGE : 0);
      names.set(otherName, file).delete(name);
      if (exchanges) names.set(name, other);
    } else if (choice === 3 && other === undefined) {
      await vfs.link(ROOT, file.ino, at, bytes(otherName));
      names.set(otherName, file);
    } else {
      expect(`the number of ${name}`, (await vfs.lookup(ROOT, at, bytes(name))).ino, file.ino);
      this.#open.push({
        file,
        handle: (await vfs.open(ROOT, file.ino, pick(this.#random, [O_RDWR, O_WRONLY]))).handle,
      });
    }
  }

  async #useFile({ file, handle }: { file: File; handle: number }): Promise<void> {
    const { vfs } = this.#mount;
    const random = this.#random;
    const { ino, content } = file;
    const [choice, at] = [random.below(12), random.below(200)];
    const mark = `<${this.#steps}>`.repeat(1 + random.below(pick(random, [2, 40])));
    this.#trace(`file ${ino}: ${choice} at ${at} with ${mark.length} bytes`);
    if (choice <= 6) file.mtimeSec = undefined;
    if (choice <= 5) {
      const append = choice <= 2;
      await vfs.write(ROOT, ino, handle, at, bytes(mark), { append });
      file.content = append
        ? content + mark
        : content.slice(0, at).padEnd(at, '\0') + mark + content.slice(at + mark.length);
    } else if (choice === 6) {
      await vfs.setattr(ROOT, ino, { size: at }, handle);
      file.content = content.slice(0, at).padEnd(at, '\0');
    } else if (choice === 7) {
      await vfs.setattr(ROOT, ino, { mtime: { sec: at, nsec: 0 } }, handle);
      file.mtimeSec = at;
    } else if (choice === 8) await vfs.fsync(ROOT, ino, handle, false);
    else if (choice === 9) await this.#check(file, handle);
    else await this.#close(handle);
  }

  async #check({ ino, content, mtimeSec }: File, handle: number): Promise<void> {
    const { vfs } = this.#mount;
    expect(`the content of ${ino}`, text(await readAll(vfs, ino, handle)), content);
    const attr = await vfs.getattr(ROOT, ino);
    expect(`the size of ${ino}`, attr.size, content.length);
    expect(`the mtime of ${ino}`, attr.mtimeSec, mtimeSec ?? attr.mtimeSec);
  }

  async #meetError(): Promise<void> {
    const { vfs } = this.#mount;
    this.#trace('writes what cannot be stored');
    const { attr, handle } = await vfs.create(ROOT, this.#directory, bytes('refused'), 0o644, O_WRONLY);
    const ino = attr.ino as Ino;
    try {
      await vfs.write(ROOT, ino, handle, 64, bytes(POISON));
      await this.#mount.pause(this.#random.below(1_500));
      const isSynced = await vfs.fsync(ROOT, ino, handle, false).then(() => true, unless('EPERM'));
      if (isSynced) throw new Violation('silent', 'fsync has succeeded after a loss');
    } finally {
      await vfs.release(ino, handle);
    }
    await vfs.unlink(ROOT, this.#directory, bytes('refused'));
  }

  async #close(handle: number): Promise<void> {
    const { vfs } = this.#mount;
    const { ino } = this.#open.find((each) => each.handle === handle)!.file;
    this.#open = this.#open.filter((each) => each.handle !== handle);
    await vfs.flush(ROOT, ino, handle).finally(() => vfs.release(ino, handle));
  }

  async checkOpenFiles(): Promise<void> {
    for (const { file, handle } of this.#open) await this.#check(file, handle);
  }

  async exit(): Promise<void> {
    await Promise.allSettled(this.#open.map(({ handle }) => this.#close(handle)));
  }

  /** Compares the directory as another mount sees it. */
  async end({ vfs, files }: SceneMount, path: string): Promise<void> {
    const names: string[] = [];
    for await (const { name } of files.list(path)) names.push(name);
    expect(`the names in ${path}`, names.sort().join(), [...this.#names.keys()].sort().join());
    for (const [name, { content }] of this.#names) {
      expect(name, text(await readPath(vfs, `${path}/${name}`)), content);
    }
  }
}

function expect<T>(what: string, found: T, expected: T): void {
  if (found !== expected) throw new Violation('reply', `${what}: ${JSON.stringify({ found, expected })}`);
}
