import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { getOrInsert } from '../../../../src/base/get-or-insert.ts';
import type { BlockId } from '../../../../src/base/ids.ts';
import { KIB, MIB } from '../../../../src/base/limits.ts';
import { FileReadAhead } from '../../../../src/client/vfs/file-read-ahead.ts';
import type { Attr } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { MemoryBlockService } from '../../../support/blocks/memory-block-service.ts';
import { MountScene } from '../../../support/meta/mount-scene.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const FILE_BYTES = 16 * KIB;
const IN_ORDER = Array.from({ length: 2000 }, (_, ino) => ino);
const attrOf = (ino: number) => ({ ino, parent: 1, size: FILE_BYTES }) as Attr;

/** A tree whose files have their numbers in the order of a walk. */
function reader({ packBytes = MIB, packOf = (ino: number) => ino >> 6, fails = false } = {}) {
  const [layouts, packs] = [[] as number[], new Set<number>()];
  const chunkOf = ({ ino }: Attr) => {
    layouts.push(ino);
    const blockId = Uint8Array.of(packOf(ino) >> 8, packOf(ino));
    return { extents: [{ offset: 0, inline: new Uint8Array(), blockId, blockLength: packBytes }] };
  };
  const tree = new FileReadAhead({
    timers: { nowMs: () => 0 },
    logger: new RecordingLogger(),
    meta: {
      // The directory is too large to be listed.
      getattr: async () => ({ size: Number.POSITIVE_INFINITY }),
      filesAfter: ({ ino }: Attr, count: number) => IN_ORDER.slice(ino + 1, ino + 1 + count).map(attrOf),
      firstChunks: async (files: Attr[]) => (fails ? Promise.reject(new Error('gone')) : files.map(chunkOf)),
    },
    blocks: {
      prefetchBytesMax: 200 * MIB,
      expect: () => {},
      prefetch: async (id: string) => void packs.add(Number.parseInt(id, 16)),
    },
  } as never);
  /** Returns the number of files that were not fetched ahead. */
  const read = async (inos: readonly number[], bytes = FILE_BYTES): Promise<number> => {
    let misses = 0;
    for (const ino of inos) {
      if (!layouts.includes(ino) || !packs.has(packOf(ino))) misses++;
      tree.observe(attrOf(ino), 0, bytes);
      await setImmediate();
    }
    return misses;
  };
  return { layouts, packs, read };
}

describe('read-ahead in a tree', () => {
  it('leads a program that follows the listings, and asks for each layout once', async () => {
    const { layouts, read } = reader();
    assert.equal(await read(IN_ORDER.slice(0, 1000)), 16);
    assert.equal(new Set(layouts).size, layouts.length);
    assert.ok(layouts.at(-1)! < 1000 + 128);
  });

  it('finds the program again after it has left out a subtree', async () => {
    const { read } = reader();
    await read(IN_ORDER.slice(0, 300));
    assert.ok((await read(IN_ORDER.slice(1000))) <= 40);
  });

  it('leads workers that share the list and overtake each other', async () => {
    const misses = await reader().read(IN_ORDER.map((n) => n ^ 1));
    assert.ok(misses <= 40, `${misses} files were not fetched ahead`);
  });

  for (const [kind, inos, bytes] of [
    ['in random order', IN_ORDER.map((n) => (n * 761) % IN_ORDER.length), FILE_BYTES],
    ['backwards', IN_ORDER.toReversed(), FILE_BYTES],
    ['one file in ten', IN_ORDER.filter((n) => n % 10 === 0), FILE_BYTES],
    ['only the start of each file', IN_ORDER, FILE_BYTES / 8],
  ] as const) {
    it(`fetches nothing for a program that reads ${kind}`, async () => {
      const { layouts, read } = reader();
      await read(inos, bytes);
      assert.deepEqual(layouts, []);
    });
  }

  it('fetches at most eight times what was read, if each file lies in another pack', async () => {
    const { packs, read } = reader({ packOf: (ino) => ino });
    await read(IN_ORDER);
    assert.ok(packs.size > 0 && (packs.size - 1) * MIB <= 8 * IN_ORDER.length * FILE_BYTES);
  });

  it('hides a failure from the program', async () => {
    assert.equal(await reader({ fails: true }).read(IN_ORDER.slice(0, 100)), 100);
  });
});

it('workers that read a tree of small directories seldom wait for a block node', () =>
  MountScene.run(async (scene) => {
    const [files, blockMs] = [288, 5];
    const { timers } = scene.cluster;
    const writer = await scene.mount('writer', { worksAhead: false });
    for (let n = 0; n < files; n++) {
      const content = `${n}`.padEnd(40_000, '.');
      await writer.files.write(`${Math.floor(n / 48)}/${Math.floor(n / 6) % 8}/${n % 6}`, content, {
        parents: true,
      });
    }
    const fetches = new Map<BlockId, Promise<void>>();
    const fetch = (id: BlockId) => getOrInsert(fetches, id, () => timers.sleep(blockMs));
    const blocks = Object.assign(new MemoryBlockService(scene.blocks.blocks, { beforeGet: fetch }), {
      prefetch: fetch,
    });
    const reader = await scene.mount('reader', { blocks });
    const [walk, startMs] = [reader.files.walk('/'), timers.nowMs()];
    const work = async (): Promise<void> => {
      for await (const { type, path } of walk) if (type === 'file') await reader.files.readText(path);
    };
    await Promise.all([work(), work()]);
    const waits = (timers.nowMs() - startMs) / blockMs;
    assert.equal(fetches.size, files);
    assert.ok(waits <= 35, `the time of ${waits} fetches for ${files} files`);
  }));
