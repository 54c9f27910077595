import assert from 'node:assert/strict';
import { concatBytes } from '../../../src/base/bytes.ts';
import { FsError } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { isDirectory, O_APPEND, O_EXCL, O_RDWR, O_TRUNC } from '../../../src/base/posix.ts';
import type { Vfs } from '../../../src/client/vfs/vfs.ts';
import { bytes, ROOT, text } from '../mount/vfs-fixture.ts';
import { newNode, type OracleNode, resize, TreeOracle, writeAt } from './tree-oracle.ts';
import type { FileStep, LookStep, NameStep, TreeStep } from './tree-steps.ts';

/** The mounts under test, and control over their time and faults. */
export interface TreeWorld {
  readonly mounts: readonly Vfs[];
  /** Waits for a result. Lets as much time pass as that needs. */
  wait<T>(work: Promise<T>): Promise<T>;
  /** Lets enough time pass for all background work to begin. */
  tick(): Promise<void>;
  /** Another mount with empty caches. */
  fresh(): Promise<Vfs>;
  /**
   * Ends all injected faults. Each operation that a mount gave up has then either taken effect or
   * never will.
   */
  heal(): Promise<void>;
}

interface Handle {
  readonly mount: number;
  readonly ino: Ino;
  readonly handle: number;
  readonly node: OracleNode;
  readonly append: boolean;
}

const ATTEMPTS_MAX = 50;

const codeOf = (error: unknown): string => (error as { code?: string }).code ?? String(error);
/** These errors do not say whether the change was made. */
const isUncertain = (code: string | undefined): boolean => code === 'ETIMEDOUT' || code === 'EIO';

/**
 * Runs each step on the mounts of one cluster and on a tree in memory, and compares the results.
 */
export class TreeRun {
  readonly world: TreeWorld;
  readonly oracle = new TreeOracle();
  readonly #handles: Handle[] = [];
  /** The mount that holds unflushed data of a file. */
  readonly #dirtyAt = new Map<OracleNode, number>();
  #byte = 0;
  /** Number of changes whose outcome the mount did not know. */
  uncertain = 0;

  constructor(world: TreeWorld) {
    this.world = world;
  }

  async step(step: TreeStep): Promise<void> {
    switch (step.op) {
      case 'create':
      case 'open':
        return await this.#openStep(step);
      case 'write':
      case 'read':
      case 'resize':
      case 'fsync':
      case 'close':
        return await this.#handleStep(step);
      case 'readPath':
      case 'truncatePath':
      case 'list':
      case 'stat':
      case 'getxattr':
      case 'tick':
        return await this.#lookStep(step);
      default:
        return await this.#nameStep(step);
    }
  }

  /** Closes all files. All mounts and a fresh one must then show the tree of the oracle. */
  async finish(): Promise<void> {
    while (this.#handles.length > 0) await this.#close(this.#handles[0]!);
    for (const vfs of this.world.mounts) {
      await this.#insist(() => vfs.quiesce());
      assert.equal(vfs.stats().dirtyBytes, 0);
      assert.equal(vfs.stats().openInodes, 0);
    }
    for (const vfs of [...this.world.mounts, await this.world.fresh()]) {
      await this.#compare(vfs, ROOT_INO, this.oracle.root, true);
    }
  }

  // Paths

  async #parentOf(vfs: Vfs, at: string): Promise<{ parent: Ino; name: Uint8Array }> {
    const names = at.split('/');
    let parent = ROOT_INO;
    for (const name of names.slice(0, -1)) {
      const attr = await vfs.lookup(ROOT, parent, bytes(name));
      if (!isDirectory(attr)) throw new FsError('ENOTDIR');
      parent = attr.ino as Ino;
    }
    return { parent, name: bytes(names.at(-1)!) };
  }

  async #inoOf(vfs: Vfs, at: string): Promise<Ino> {
    const { parent, name } = await this.#parentOf(vfs, at);
    return (await vfs.lookup(ROOT, parent, name)).ino as Ino;
  }

  #peek(at: string): OracleNode | undefined {
    try {
      return this.oracle.find(at);
    } catch {
      return undefined;
    }
  }

  #data(length: number): Uint8Array {
    return Uint8Array.from({ length }, () => (this.#byte = (this.#byte % 250) + 1));
  }

  // The same step on both sides

  /**
   * Both sides succeed, or both fail with the same errno. If the mount does not know the outcome,
   * the change was made completely or not at all. All mounts then agree on one of the two.
   */
  async #both<T, A>(
    expected: () => T,
    actual: () => Promise<A>,
  ): Promise<{ wanted: T; got: A | undefined } | undefined> {
    let got: A | undefined;
    let refused: string | undefined;
    try {
      got = await this.world.wait(actual());
    } catch (error) {
      refused = codeOf(error);
    }
    if (isUncertain(refused)) return await this.#decide(expected);
    let expectedErrno: string | undefined;
    let wanted: T | undefined;
    try {
      wanted = expected();
    } catch (error) {
      expectedErrno = codeOf(error);
    }
    assert.equal(refused, expectedErrno);
    return refused === undefined ? { wanted: wanted as T, got } : undefined;
  }

  async #decide<T>(expected: () => T): Promise<undefined> {
    this.uncertain++;
    await this.world.heal();
    if (await this.#agrees()) return;
    expected();
    for (const vfs of this.world.mounts) await this.#compare(vfs, ROOT_INO, this.oracle.root, false);
  }

  async #agrees(): Promise<boolean> {
    try {
      await this.#compare(this.world.mounts[0]!, ROOT_INO, this.oracle.root, false);
    } catch (error) {
      if (error instanceof assert.AssertionError) return false;
      throw error;
    }
    for (const vfs of this.world.mounts) await this.#compare(vfs, ROOT_INO, this.oracle.root, false);
    return true;
  }

  /** Retries until the injected faults are over. The work must be idempotent. */
  async #insist<T>(work: () => Promise<T>): Promise<T> {
    for (let attempt = 0; ; attempt++) {
      try {
        return await this.world.wait(work());
      } catch (error) {
        const known = error instanceof FsError && (error.code === 'ENOSPC' || isUncertain(error.code));
        if (!known || attempt > ATTEMPTS_MAX) throw error;
        if (isUncertain(error.code)) await this.world.heal();
      }
    }
  }

  /**
   * Close-to-open consistency: flushes the data that another mount holds before this mount reads.
   */
  async #sync(node: OracleNode | undefined, m: number): Promise<void> {
    if (!node) return;
    const at = this.#dirtyAt.get(node);
    if (at === undefined || at === m) return;
    const holder = this.#handles.find((h) => h.node === node && h.mount === at);
    if (holder) {
      await this.#insist(() => this.world.mounts[at]!.fsync(ROOT, holder.ino, holder.handle, false));
    }
    this.#dirtyAt.delete(node);
  }

  // Open files

  async #openStep(s: Extract<FileStep, { op: 'create' | 'open' }>): Promise<void> {
    const m = s.mount;
    const vfs = this.world.mounts[m]!;
    const excl = s.op === 'create' && s.excl;
    const existing = this.#peek(s.path);
    // The kernel never sends these requests: it opens directories and follows links itself.
    if (existing && existing.kind !== 'file' && !excl) return;
    await this.#sync(existing, m);
    const flags = O_RDWR | (excl ? O_EXCL : 0) | (s.truncate ? O_TRUNC : 0) | (s.append ? O_APPEND : 0);
    const openPath = async (): Promise<{ ino: Ino; handle: number }> => {
      const ino = await this.#inoOf(vfs, s.path);
      return { ino, handle: (await vfs.open(ROOT, ino, flags)).handle };
    };
    const create = async (): Promise<{ ino: Ino; handle: number }> => {
      const { parent, name } = await this.#parentOf(vfs, s.path);
      try {
        const { handle, attr } = await vfs.create(ROOT, parent, name, 0o644, flags);
        return { handle, ino: attr.ino as Ino };
      } catch (error) {
        if (excl || codeOf(error) !== 'EEXIST') throw error;
        return await openPath(); // The kernel does the same.
      }
    };
    // The names do not show whether a truncation took effect, so its outcome must be known.
    if (s.truncate && existing && !excl) await this.world.heal();
    const done = await this.#both(
      () => {
        if (s.op === 'create' && (!existing || excl)) return this.oracle.make(s.path, newNode('file', 0o644));
        return this.oracle.find(s.path);
      },
      s.op === 'create' ? create : openPath,
    );
    if (!done?.got) return;
    const node = done.wanted;
    if (s.truncate) {
      this.#changed(node, undefined);
      resize(node, 0);
    }
    this.#handles.push({ mount: m, ...done.got, node, append: s.append });
  }

  /** Records a change of content. `dirtyAt` is the mount that has not flushed it yet. */
  #changed(node: OracleNode, dirtyAt: number | undefined): void {
    node.mtimeSec = undefined;
    if (dirtyAt === undefined) this.#dirtyAt.delete(node);
    else this.#dirtyAt.set(node, dirtyAt);
  }

  async #handleStep(s: Extract<FileStep, { pick: number }>): Promise<void> {
    if (this.#handles.length === 0) return;
    const h = this.#handles[s.pick % this.#handles.length]!;
    const vfs = this.world.mounts[h.mount]!;
    const { node, ino, handle } = h;
    await this.#sync(node, h.mount);
    switch (s.op) {
      case 'write': {
        const data = this.#data(s.length);
        const at = h.append ? node.content.length : s.offset;
        await this.#insist(() => vfs.write(ROOT, ino, handle, at, data));
        writeAt(node, at, data);
        if (data.length > 0) this.#changed(node, h.mount);
        break;
      }
      case 'read': {
        const got = concatBytes(await this.#insist(() => vfs.read(ROOT, ino, handle, s.offset, s.length)));
        assert.deepEqual(got, node.content.slice(s.offset, s.offset + s.length));
        break;
      }
      case 'resize':
        await this.#insist(() => vfs.setattr(ROOT, ino, { size: s.size }, handle));
        resize(node, s.size);
        this.#changed(node, undefined);
        break;
      case 'fsync':
        await this.#insist(() => vfs.fsync(ROOT, ino, handle, false));
        this.#dirtyAt.delete(node);
        break;
      case 'close':
        return await this.#close(h);
    }
    const attr = await this.#insist(() => vfs.getattr(ROOT, ino, handle));
    assert.equal(attr.size, node.content.length);
    assert.equal(attr.nlink, node.nlink);
  }

  async #close(h: Handle): Promise<void> {
    const vfs = this.world.mounts[h.mount]!;
    await this.#insist(() => vfs.flush(ROOT, h.ino, h.handle));
    await this.world.wait(vfs.release(h.ino, h.handle));
    this.#handles.splice(this.#handles.indexOf(h), 1);
    // The last close of an unlinked file does not flush it, and no other mount can open it.
    if (h.node.nlink > 0) this.#dirtyAt.delete(h.node);
    else if (this.#handles.some((other) => other.node === h.node)) await this.#forgetUnlinked(h);
  }

  /**
   * The last close here dropped the unflushed data of an unlinked file. The other mount still has
   * the file open.
   */
  async #forgetUnlinked(h: Handle): Promise<void> {
    if (this.#dirtyAt.get(h.node) !== h.mount) return;
    if (this.#handles.some((other) => other.node === h.node && other.mount === h.mount)) return;
    this.#dirtyAt.delete(h.node);
    const left = this.#handles.find((other) => other.node === h.node)!;
    const vfs = this.world.mounts[left.mount]!;
    h.node.content = concatBytes(await this.#insist(() => vfs.read(ROOT, left.ino, left.handle, 0, 4096)));
  }

  // Reads

  async #lookStep(s: LookStep): Promise<void> {
    if (s.op === 'tick') return await this.world.tick();
    const vfs = this.world.mounts[s.mount]!;
    const node = this.#peek(s.path);
    const inode = (): Promise<Ino> => this.#inoOf(vfs, s.path);
    switch (s.op) {
      case 'readPath':
        if (node?.kind === 'dir') return;
        await this.#sync(node, s.mount);
        return await this.#same(
          () => {
            const found = this.oracle.find(s.path);
            return found.kind === 'symlink' ? bytes(found.target) : found.content;
          },
          async () =>
            node?.kind === 'symlink' ? vfs.readlink(ROOT, await inode()) : this.#content(vfs, await inode()),
        );
      case 'truncatePath': {
        if (node !== undefined && node.kind !== 'file') return;
        await this.#sync(node, s.mount);
        if (node === undefined) return;
        await this.#insist(async () => vfs.setattr(ROOT, await inode(), { size: s.size }));
        resize(node, s.size);
        return this.#changed(node, undefined);
      }
      case 'list':
        if (node !== undefined && node.kind !== 'dir') return;
        return await this.#same(
          () => [...this.oracle.find(s.path).entries.keys()].sort(),
          async () => [...(await this.#list(vfs, await inode())).keys()].sort(),
        );
      case 'stat':
        await this.#sync(node, s.mount);
        return await this.#same(
          () => {
            const found = this.oracle.find(s.path);
            return { ...described(found), size: found.kind === 'file' ? found.content.length : undefined };
          },
          async () => {
            const attr = await vfs.getattr(ROOT, await inode());
            return { ...seen(attr, node), size: node?.kind === 'file' ? attr.size : undefined };
          },
        );
      case 'getxattr':
        if (node?.kind === 'symlink') return;
        return await this.#same(
          () => this.oracle.getxattr(s.path, s.attribute),
          async () => vfs.getxattr(ROOT, await inode(), bytes(s.attribute)),
        );
    }
  }

  async #same<T>(expected: () => T, actual: () => Promise<T>): Promise<void> {
    const done = await this.#both(expected, async () => ({ value: await actual() }));
    if (done?.got) assert.deepEqual(done.got.value, done.wanted);
  }

  async #content(vfs: Vfs, ino: Ino): Promise<Uint8Array> {
    const { handle } = await vfs.open(ROOT, ino, 0);
    try {
      return concatBytes(await vfs.read(ROOT, ino, handle, 0, 4096));
    } finally {
      await vfs.release(ino, handle);
    }
  }

  async #list(vfs: Vfs, ino: Ino): Promise<Map<string, Ino>> {
    const handle = await vfs.opendir(ROOT, ino);
    try {
      const entries = new Map<string, Ino>();
      for (let cookie = 0; ; ) {
        const page = await vfs.readdir(ROOT, ino, handle, cookie, 3, true);
        if (page.length === 0) break;
        for (const entry of page) {
          cookie = entry.cookie;
          assert.ok(!entries.has(text(entry.name)), 'an entry is listed once');
          entries.set(text(entry.name), entry.ino);
        }
      }
      assert.equal(entries.get('.'), ino);
      entries.delete('.');
      assert.ok(entries.delete('..'));
      return entries;
    } finally {
      await vfs.releasedir(ino, handle);
    }
  }

  // Changes of names and attributes

  async #nameStep(s: NameStep): Promise<void> {
    const vfs = this.world.mounts[s.mount]!;
    const { oracle } = this;
    const node = this.#peek(s.path);
    const place = () => this.#parentOf(vfs, s.path);
    const inode = (): Promise<Ino> => this.#inoOf(vfs, s.path);
    switch (s.op) {
      case 'mkdir':
        await this.#both(
          () => oracle.make(s.path, newNode('dir', 0o755)),
          async () => {
            const { parent, name } = await place();
            await vfs.mkdir(ROOT, parent, name, 0o755);
          },
        );
        return;
      case 'symlink':
        await this.#both(
          () => oracle.make(s.path, newNode('symlink', 0o777, 'to/there')),
          async () => {
            const { parent, name } = await place();
            await vfs.symlink(ROOT, parent, name, bytes('to/there'));
          },
        );
        return;
      case 'rmdir':
        await this.#both(
          () => oracle.rmdir(s.path),
          async () => {
            const { parent, name } = await place();
            await vfs.rmdir(ROOT, parent, name);
          },
        );
        return;
      case 'unlink':
        await this.#both(
          () => oracle.unlink(s.path),
          async () => {
            const { parent, name } = await place();
            await vfs.unlink(ROOT, parent, name);
          },
        );
        return;
      case 'rename':
        await this.#both(
          () => oracle.rename(s.path, s.to, s.flags),
          async () => {
            const from = await place();
            const to = await this.#parentOf(vfs, s.to);
            await vfs.rename(ROOT, from.parent, from.name, to.parent, to.name, s.flags);
          },
        );
        return;
      case 'link':
        await this.#both(
          () => oracle.link(s.path, s.to),
          async () => {
            const ino = await inode();
            const { parent, name } = await this.#parentOf(vfs, s.to);
            await vfs.link(ROOT, ino, parent, name);
          },
        );
        return;
      case 'setxattr': {
        if (node?.kind === 'symlink') return;
        const value = this.#data(s.length);
        await this.#both(
          () => oracle.setxattr(s.path, s.attribute, value, s.flags),
          async () => vfs.setxattr(ROOT, await inode(), bytes(s.attribute), value, { flags: s.flags }),
        );
        return;
      }
      case 'removexattr':
        if (node?.kind === 'symlink') return;
        await this.#both(
          () => oracle.removexattr(s.path, s.attribute),
          async () => vfs.removexattr(ROOT, await inode(), bytes(s.attribute)),
        );
        return;
      default:
        return await this.#attributeStep(s, node);
    }
  }

  async #attributeStep(
    s: Extract<NameStep, { op: 'chmod' | 'chown' | 'utimes' }>,
    node: OracleNode | undefined,
  ): Promise<void> {
    const vfs = this.world.mounts[s.mount]!;
    const set = async (request: Parameters<Vfs['setattr']>[2]): Promise<void> => {
      await vfs.setattr(ROOT, await this.#inoOf(vfs, s.path), request);
    };
    switch (s.op) {
      case 'chmod':
        if (node?.kind === 'symlink') return;
        await this.#both(
          () => {
            this.oracle.find(s.path).mode = s.mode;
          },
          () => set({ mode: s.mode }),
        );
        return;
      case 'chown':
        await this.#both(
          () => {
            Object.assign(this.oracle.find(s.path), { uid: s.uid, gid: s.gid });
          },
          () => set({ uid: s.uid, gid: s.gid }),
        );
        return;
      case 'utimes':
        // Unflushed data on two mounts has no defined order with a set time.
        await this.#sync(node, s.mount);
        await this.#both(
          () => {
            this.oracle.find(s.path).mtimeSec = s.sec;
          },
          () => set({ mtime: { sec: s.sec, nsec: 7 } }),
        );
        return;
    }
  }

  async #compare(vfs: Vfs, ino: Ino, node: OracleNode, withContent: boolean): Promise<void> {
    const wait = <T>(work: Promise<T>): Promise<T> => this.world.wait(work);
    const attr = await wait(vfs.getattr(ROOT, ino));
    const dirty = this.#dirtyAt.has(node);
    if (!dirty) assert.deepEqual(seen(attr, node), described(node));
    const names = attr.hasXattrs ? (await wait(vfs.listxattr(ROOT, ino))).map(text) : [];
    assert.deepEqual(names.sort(), [...node.xattrs.keys()].sort());
    for (const [name, value] of node.xattrs) {
      assert.deepEqual(new Uint8Array(await wait(vfs.getxattr(ROOT, ino, bytes(name)))), value);
    }
    switch (node.kind) {
      case 'file':
        if (!withContent) return;
        assert.equal(attr.size, node.content.length);
        assert.deepEqual(await wait(this.#content(vfs, ino)), node.content);
        return;
      case 'symlink':
        assert.equal(text(await wait(vfs.readlink(ROOT, ino))), node.target);
        return;
      case 'dir': {
        const entries = await wait(this.#list(vfs, ino));
        assert.deepEqual([...entries.keys()].sort(), [...node.entries.keys()].sort());
        for (const [name, child] of node.entries) {
          await this.#compare(vfs, entries.get(name)!, child, withContent);
        }
      }
    }
  }
}

interface Described {
  readonly mode: number;
  readonly nlink: number;
  readonly uid: number;
  readonly gid: number;
  readonly mtimeSec: number | undefined;
}

function described({ mode, nlink, uid, gid, mtimeSec }: OracleNode): Described {
  return { mode, nlink, uid, gid, mtimeSec };
}

/** The same description for the attributes of a mount. The time counts only if it was set last. */
function seen(
  attr: Omit<Described, 'mtimeSec'> & { mtimeSec: number },
  node: OracleNode | undefined,
): Described {
  const { mode, nlink, uid, gid, mtimeSec } = attr;
  return {
    mode: mode & 0o777,
    nlink,
    uid,
    gid,
    mtimeSec: node?.mtimeSec === undefined ? undefined : mtimeSec,
  };
}
