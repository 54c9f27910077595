import { EMPTY_BYTES, toHex } from '../../../src/base/bytes.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { isDirectory, isRegular } from '../../../src/base/posix.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { HistoryComponents } from '../../../src/client/files/history/components.ts';
import { History } from '../../../src/client/files/history/history.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import type { Attr, Extent, Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import { MemoryBlockService } from '../blocks/memory-block-service.ts';
import * as op from '../namespace/namespace-ops.ts';
import { MetaCluster } from './meta-cluster.ts';

const DAY_SECONDS = 86_400;
const HOUR_MS = 3_600_000;

export async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
}

/** A cluster in virtual time, with a client that changes files by path and one that restores. */
export class HistorySite {
  readonly cluster: MetaCluster;
  readonly blocks = new MemoryBlockService();
  readonly user: MetaClient;
  readonly admin: MetaClient;
  readonly history: History;
  /** What `tree` compares of an extent. */
  textOfExtent = ({ blockId, inline }: Extent): string => `${toHex(blockId)}${op.text(inline)}`;

  constructor(level?: number) {
    this.cluster = new MetaCluster({ members: 2, level });
    this.user = this.cluster.client('user');
    this.admin = this.cluster.client('admin');
    this.history = this.historyOf(this.admin);
  }

  /** Without `keepsHistory`, only snapshots have a past. */
  static async run(
    test: (site: HistorySite) => Promise<void>,
    keepsHistory = true,
    level?: number,
  ): Promise<void> {
    const site = new HistorySite(level);
    const begun = keepsHistory ? site.retain('/', DAY_SECONDS) : Promise.resolve();
    await site.cluster.timers.resolve(
      begun.then(() => test(site)),
      HOUR_MS,
    );
  }

  historyOf(meta: MetaClient, more: Partial<HistoryComponents> = {}): History {
    const { snapshots, versions } = meta;
    const rights = { owner: { uid: 0, gid: 0 }, squash: undefined, readOnly: undefined };
    return new History({
      present: meta,
      snapshots,
      versions,
      blocks: this.blocks,
      random: seededRandom(1),
      ...rights,
      ...more,
    });
  }

  /** A client with a key of its own, which is made now. `path` must be a directory. */
  async clientWith(name: string, path: string, readOnly = false): Promise<MetaClient> {
    const subtree = { ino: await this.ino(path), path };
    const address = await this.cluster.addressOfKey(name, { readOnly, subtree, mayPurge: true });
    const client = this.cluster.client(name, { addresses: [address] });
    await client.topology();
    return client;
  }

  retain(path: string, keepSeconds: number): Promise<void> {
    return this.admin.snapshots.changeRetention({ path, keepSeconds, force: true });
  }

  /** Waits, and returns the name of the last moment. */
  async later(ms = 2_000): Promise<string> {
    await this.cluster.timers.sleep(ms);
    return (await this.admin.snapshots.find('-0s')).name;
  }

  async attr(path: string): Promise<Attr | undefined> {
    let attr: Attr | undefined = await this.user.getattr(ROOT_INO);
    for (const name of path.split('/').filter(Boolean)) {
      attr = attr && (await this.user.lookup(attr.ino as Ino, op.bytes(name)));
    }
    return attr;
  }

  async ino(path: string): Promise<Ino> {
    return (await this.attr(path))!.ino as Ino;
  }

  async entry(path: string): Promise<[parent: Ino, name: string]> {
    const cut = path.lastIndexOf('/');
    return [await this.ino(path.slice(0, cut)), path.slice(cut + 1)];
  }

  async commit(...ops: Op[]): Promise<Ino> {
    return (await this.user.commit(ops, { uid: 7 })).results.at(-1)!.ino as Ino;
  }

  /** Makes directories, for paths that end with a slash, and files that have their path as text. */
  async make(...paths: string[]): Promise<void> {
    for (const path of paths) {
      if (path.endsWith('/')) await this.commit(op.mkdir(...(await this.entry(path.slice(0, -1)))));
      else await this.write(path, path);
    }
  }

  async write(path: string, text: string): Promise<void> {
    const ino = (await this.attr(path))?.ino ?? (await this.commit(op.mkfile(...(await this.entry(path)))));
    await this.commit(op.truncate(ino, 0), op.write(ino, [op.inline(0, text)]));
  }

  async move(from: string, to: string): Promise<void> {
    await this.commit(op.rename(...(await this.entry(from)), ...(await this.entry(to))));
  }

  /** Like rm -rf, with a pause after each entry. It stops after `entriesMax`. */
  async remove(path: string, pauseMs = 0, entriesMax = Number.POSITIVE_INFINITY): Promise<void> {
    const below = [...(await this.tree(path)).keys()].reverse().map((each) => `${path}${each}`);
    for (const each of below.slice(0, entriesMax)) {
      const remove = isDirectory((await this.attr(each))!) ? op.rmdir : op.unlink;
      await this.commit(remove(...(await this.entry(each))));
      await this.cluster.timers.sleep(pauseMs);
    }
  }

  async text(path: string): Promise<string> {
    const { chunks } = await this.user.getChunks(await this.ino(path), 0, 1);
    return (chunks[0]?.extents ?? []).map(({ inline }) => op.text(inline)).join('');
  }

  /** All that a copy must have, by the paths below `path`. A directory comes before its entries. */
  async tree(path: string): Promise<Map<string, Described>> {
    const found = new Map<string, Described>();
    const firstNames = new Map<number, string>();
    const add = async (below: string, attr: Attr): Promise<void> => {
      firstNames.set(attr.ino, firstNames.get(attr.ino) ?? below);
      found.set(below, { ...(await this.#described(attr)), firstName: firstNames.get(attr.ino)! });
      if (!isDirectory(attr)) return;
      const { entries } = await this.user.readdir(attr.ino as Ino, EMPTY_BYTES, 1024, true);
      for (const entry of entries) await add(`${below}/${op.text(entry.name)}`, entry.attr!);
    };
    const top = await this.attr(path);
    if (top !== undefined) await add('', top);
    return found;
  }

  async #described(attr: Attr): Promise<Omit<Described, 'firstName'>> {
    const ino = attr.ino as Ino;
    const chunks = isRegular(attr) && attr.size > 0 ? (await this.user.getChunks(ino, 0, 16)).chunks : [];
    const extents = chunks.flatMap((chunk) => chunk.extents);
    const parts = extents.map((extent) => `${extent.offset}:${this.textOfExtent(extent)}`);
    const xattrs: string[] = [];
    for (const name of attr.hasXattrs ? await this.user.listxattr(ino) : []) {
      xattrs.push(`${op.text(name)}=${toHex(await this.user.getxattr(ino, name))}`);
    }
    return {
      isDirectory: isDirectory(attr),
      content: isDirectory(attr) ? '' : `${attr.size} ${parts} ${op.text(attr.symlinkTarget)}`,
      mode: attr.mode,
      owner: `${attr.uid}:${attr.gid}`,
      mtime: `${attr.mtimeSec}.${attr.mtimeNsec}`,
      xattrs: xattrs.sort().join(),
    };
  }
}

export interface Described {
  readonly isDirectory: boolean;
  readonly content: string;
  readonly mode: number;
  readonly owner: string;
  readonly mtime: string;
  readonly xattrs: string;
  /** Of its inode. It tells which names are hard links. */
  readonly firstName: string;
}
