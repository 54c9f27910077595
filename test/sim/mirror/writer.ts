import { EMPTY_BYTES, fromHex } from '../../../src/base/bytes.ts';
import { FsError } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { isDirectory, isRegular, isSymlink } from '../../../src/base/posix.ts';
import type { Random } from '../../../src/base/random.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { extentsSentBy } from '../../../src/core/namespace/operations.ts';
import type { Attr, Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import * as op from '../../support/namespace/namespace-ops.ts';
import type { SimSite } from './sim-site.ts';

interface Entry {
  readonly parent: number;
  readonly name: string;
  readonly attr: Attr;
}

const NAMES = ['a', 'b', 'c', 'd'];
const OFFSETS = [0, 0, 4, 10, 2 ** 26 - 3, 2 ** 27];
/** The owner has all rights, user 7 and the others may read. */
const ACL = fromHex(
  '02000000' +
    '01000700ffffffff' +
    '0200040007000000' +
    '04000400ffffffff' +
    '10000400ffffffff' +
    '20000400ffffffff',
);

/** A mount that works ahead, and makes random changes. Few names let it swap and replace often. */
export class Writer {
  readonly meta: MetaClient;
  readonly #site: SimSite;
  readonly #random: Random;

  constructor(site: SimSite, random: Random) {
    this.meta = site.cluster.client('mount', { worksAhead: true });
    this.#site = site;
    this.#random = random;
  }

  /** Leaves an empty tree, in which this mount has used and reserved inode numbers. */
  async tryOut(): Promise<void> {
    for (let i = 0; i < 6; i++) {
      await this.meta.commit([op.symlink(ROOT_INO, 'test', 'other')]);
      await this.meta.commit([op.unlink(ROOT_INO, 'test')]);
    }
  }

  /** Earns the delegation of a new directory. Returns operations that it then answers ahead. */
  async workAhead(): Promise<() => Op[]> {
    const made = async (each: Op) => (await this.meta.commit([each])).results[0]!.ino;
    const directory = await made(op.mkdir(ROOT_INO, `w${this.#random.below(2 ** 30)}`));
    await made(op.mkfile(directory, 'a'));
    const file = await made(op.mkfile(directory, 'b'));
    return () => [op.write(file, [op.inline(0, this.#random.bytes(4))])];
  }

  /** Resolves with the errno if the change was refused. */
  async change(ops?: Op[]): Promise<string | undefined> {
    try {
      const uploadedAt = this.meta.seenIndex();
      const chosen = ops ?? (await this.#ops());
      // Only a commit without an upload index is answered ahead.
      const hasBlocks = chosen.flatMap(extentsSentBy).some(({ blockId }) => blockId.length > 0);
      await this.meta.commit(chosen, hasBlocks ? { uploadedAt } : {});
      return undefined;
    } catch (error) {
      if (!(error instanceof FsError)) throw error;
      return error.code;
    }
  }

  async #ops(): Promise<Op[]> {
    const random = this.#random;
    const entries = await this.#entries(ROOT_INO);
    const directories = [
      ROOT_INO,
      ...entries.filter(({ attr }) => isDirectory(attr)).map(({ attr }) => attr.ino),
    ];
    const fresh = [this.#pick(directories), this.#pick(NAMES)] as const;
    const files = entries.filter(({ attr }) => isRegular(attr));
    if (files.length === 0) return [op.mkfile(...fresh)];
    if (directories.length < 4) return [op.mkdir(...fresh)];
    const [any, other, { attr: file }] = [this.#pick(entries), this.#pick(entries), this.#pick(files)];
    const ino = this.#pick([any.attr.ino, any.attr.ino, this.#pick(directories)]);
    const mode = isSymlink(any.attr) ? undefined : this.#pick([0o2770, 0o4755, 0o400]);
    const write = async () => [op.write(file.ino, [await this.#extent()])];
    const move = () => [op.rename(any.parent, any.name, ...fresh)];
    const ways: (() => Op[] | Promise<Op[]>)[] = [
      () => [op.mkdir(...fresh)],
      () => [op.mkfile(...fresh)],
      () => [op.symlink(...fresh, 'target')],
      () => [op.link(file.ino, ...fresh)],
      write,
      write,
      write,
      () => [op.truncate(file.ino, this.#pick(OFFSETS))],
      () => [op.punch(file.ino, random.below(12), 5)],
      // Only the version tells of this change.
      async () => [
        ...(await write()),
        op.setAttr(file.ino, { mtime: { sec: 1, nsec: 0 }, ctime: { sec: 1, nsec: 0 } }),
      ],
      () => [op.setAttr(ino, { mode, uid: random.below(3), gid: random.below(3) })],
      () => [op.setXattr(ino, `user.${random.below(2)}`, random.bytes(3))],
      () => [op.removeXattr(ino, `user.${random.below(2)}`)],
      () => [op.setXattr(ino, `system.posix_acl_${this.#pick(['access', 'default'])}`, ACL)],
      move,
      move,
      move,
      () => [op.rename(any.parent, any.name, other.parent, other.name, op.RENAME_FLAGS.exchange)],
      async () =>
        [...(isDirectory(any.attr) ? await this.#entries(any.attr.ino) : []).reverse(), any].map(removal),
    ];
    return await this.#pick(ways)();
  }

  async #extent() {
    const [offset, data] = [this.#pick(OFFSETS), this.#random.bytes(this.#pick([1, 8]))];
    if (this.#random.below(2) === 0) return op.inline(offset, data);
    const blockId = fromHex(await this.#site.ring.client(() => this.meta.seenIndex()).put(data));
    return { ...op.inline(offset, ''), length: data.length, blockId, blockLength: data.length };
  }

  async #entries(parent: number): Promise<Entry[]> {
    const all: Entry[] = [];
    for (const { name, attr } of (await this.meta.readdir(parent as Ino, EMPTY_BYTES, 100, true)).entries) {
      if (attr === undefined) continue;
      all.push(
        { parent, name: op.text(name), attr },
        ...(isDirectory(attr) ? await this.#entries(attr.ino) : []),
      );
    }
    return all;
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)]!;
  }
}

const removal = ({ parent, name, attr }: Entry): Op =>
  (isDirectory(attr) ? op.rmdir : op.unlink)(parent, name);
