import { EMPTY_BYTES, toHex } from '../../../src/base/bytes.ts';
import { FsError } from '../../../src/base/errno.ts';
import { type BlockId, type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { isDirectory, isRegular } from '../../../src/base/posix.ts';
import type { Random } from '../../../src/base/random.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { hashBlock } from '../../../src/content/block-hash.ts';
import { View } from '../../../src/core/namespace/history/view.ts';
import { readMirror } from '../../../src/core/namespace/mirror/row.ts';
import * as read from '../../../src/core/namespace/read.ts';
import type { Attr, Chunk } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { Site } from '../../../src/mirror/site.ts';
import type { VirtualTimers } from '../../support/clock/virtual-timers.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import { text } from '../../support/namespace/namespace-ops.ts';
import { SimRing } from '../packs/ring.ts';

/** Files have no chunk behind these. */
const CHUNKS = 4;

interface Reads {
  getattr(ino: Ino): Promise<Attr>;
  readdir(
    ino: Ino,
    after: Uint8Array,
    limit: number,
    withAttrs: boolean,
  ): Promise<{ entries: readonly { name: Uint8Array; attr?: Attr | undefined }[] }>;
  getChunks(ino: Ino, first: number, count: number): Promise<{ chunks: readonly Chunk[] }>;
  listxattr(ino: Ino): Promise<readonly Uint8Array[]>;
  getxattr(ino: Ino, name: Uint8Array): Promise<Uint8Array>;
}

/** One cluster with its ring, in virtual time. */
export class SimSite {
  readonly name: string;
  readonly cluster: MetaCluster;
  readonly ring: SimRing;

  constructor(name: string, timers: VirtualTimers, random: Random, level?: number) {
    const ring = new SimRing(random, () => timers);
    const garbage = { graceMs: 3_000, deleteCopies: ring.deleteCopies };
    this.name = name;
    this.ring = ring;
    this.cluster = new MetaCluster({
      members: 2,
      seed: random.below(2 ** 30),
      timers,
      level,
      identity: name,
      latencyMs: () => 1 + random.below(8),
      ring: (replica) => ({ blocks: ring.client(() => replica.appliedIndex()), garbage }),
    });
    this.cluster.addBlockNode();
  }

  get store() {
    return this.cluster.machine.store;
  }

  row() {
    return readMirror(this.store);
  }

  /** With a new client, as a process of the mirror has it. */
  connect(client = 'mirror', operationTimeoutMs = 3_000): Site & { readonly meta: MetaClient } {
    const meta = this.cluster.client(client, { operationTimeoutMs });
    const blocks = this.ring.client(() => meta.seenIndex());
    return {
      name: this.name,
      meta,
      blocks: {
        ...blocks,
        getStored: async (id) => hashBlock(await blocks.read(id, { offset: 0, length: 2 ** 22 })),
        putStored: async ({ data }) => void (await blocks.put(data)),
      },
    };
  }

  /** The tree from the rows, past the server. Without `moment`: the live rows. */
  treeOfRows(moment?: number): Promise<string> {
    const rows = moment === undefined ? this.store : new View(this.store, moment);
    return this.treeOf({
      getattr: (ino) => read.getattr(rows, ino),
      readdir: (...args) => read.readdir(rows, ...args),
      getChunks: (...args) => read.getChunks(rows, ...args),
      listxattr: async (ino) => (await read.listxattr(rows, ino)).names,
      getxattr: (ino, name) => read.getxattr(rows, ino, name),
    });
  }

  /** A line for each name, with all that a mirror must keep. */
  async treeOf(reads: Reads, path = '', attr?: Attr): Promise<string> {
    if (path === '') attr = await reads.getattr(ROOT_INO);
    if (attr === undefined) return `${path} is a gap`;
    const { mode, uid, gid, size, nlink, mtimeSec, mtimeNsec, symlinkTarget } = attr;
    const ino = attr.ino as Ino;
    const facts = [
      `${path}/`,
      ino,
      mode.toString(8),
      uid,
      gid,
      size,
      nlink,
      mtimeSec,
      mtimeNsec,
      text(symlinkTarget),
    ];
    for (const name of attr.hasXattrs ? await reads.listxattr(ino) : []) {
      facts.push(`${text(name)}=${toHex(await reads.getxattr(ino, name))}`);
    }
    if (isRegular(attr) && size > 0) {
      facts.push(this.#content((await reads.getChunks(ino, 0, CHUNKS)).chunks));
    }
    const lines = [facts.join(' ')];
    for (const entry of isDirectory(attr)
      ? (await reads.readdir(ino, EMPTY_BYTES, 1024, true)).entries
      : []) {
      lines.push(await this.treeOf(reads, `${path}/${text(entry.name)}`, entry.attr));
    }
    return lines.join('\n');
  }

  /** The bytes, however they are cut into extents. Throws if the ring lacks a block. */
  #content(chunks: readonly Chunk[]): string {
    let [content, end] = ['', -1];
    for (const { offset, length, blockId, blockOffset, inline } of chunks.flatMap(({ extents }) => extents)) {
      const data = blockId.length === 0 ? inline : this.ring.blocks.get(toHex(blockId) as BlockId)?.data;
      if (data === undefined) throw new FsError('EIO', `${this.name} lacks the block ${toHex(blockId)}`);
      content += `${offset === end ? '' : `@${offset}:`}${toHex(data.subarray(blockOffset, blockOffset + length))}`;
      end = offset + length;
    }
    return content;
  }
}
