import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EMPTY_BYTES, fromHex } from '../../../../src/base/bytes.ts';
import { FsError } from '../../../../src/base/errno.ts';
import { KIB, MIB, NEXT_FILES_MAX } from '../../../../src/base/limits.ts';
import { Files } from '../../../../src/client/files/files.ts';
import { type ListedFile, prefetching } from '../../../../src/client/files/listed-reads.ts';
import { blocksWorthFetching } from '../../../../src/client/vfs/planned-reads.ts';
import { Vfs } from '../../../../src/client/vfs/vfs.ts';
import { inlineExtent } from '../../../../src/content/extents.ts';
import type { FileStart } from '../../../../src/ports/whole-files.ts';
import { MemoryBlockService } from '../../../support/blocks/memory-block-service.ts';
import { ColdTree } from '../../../support/meta/cold-tree.ts';
import { Cluster, SMALL } from '../../../support/mount/vfs-fixture.ts';

const OWNER = { uid: 0, gid: 0 };
const listed = (count: number, size = 1): ListedFile[] =>
  Array.from({ length: count }, (_, ino) => ({ ino, size, type: 'file' }));

class Recorder {
  readonly fetched: FileStart[] = [];
  prefetch(files: readonly FileStart[]): Promise<void> {
    this.fetched.push(...files);
    return Promise.resolve();
  }
}

describe('the prefetch for a list of files', () => {
  it('brings the layouts of a cold tree with one request for each group', async () => {
    const tree = await ColdTree.of([4], 50);
    const { timers, logger } = tree.cluster;
    const vfs = new Vfs({ meta: tree.reader, blocks: new MemoryBlockService(), timers, logger });
    const files = new Files({ meta: tree.reader, files: vfs }, OWNER);
    const requests = tree.cluster.count('getChunks');
    let read = 0;
    const readAll = async (): Promise<void> => {
      for await (const { type, path } of files.prefetching(files.walk('/top'))) {
        if (type === 'file' && (await files.readFile(path)).length > 0) read++;
      }
    };
    await tree.run(readAll());
    assert.equal(read, 250);
    assert.equal(requests(), Math.ceil(254 / NEXT_FILES_MAX));
  });

  it('fetches the blocks of the files that will be read, before the first read', async () => {
    const cluster = new Cluster();
    const [writer, reader] = [cluster.mount(SMALL), cluster.mount(SMALL)];
    const [other, files] = [writer, reader].map(({ meta, vfs }) => new Files({ meta, files: vfs }, OWNER));
    for (const name of ['a', 'b', 'c']) await other!.write(name, name.repeat(60));
    const entries = files!.prefetching(files!.list('/'), ({ name }) => name !== 'b');
    assert.equal((await entries.next()).value?.name, 'a');
    assert.deepEqual(reader.blocks.prefetched, [writer.blocks.puts[0], writer.blocks.puts[2]]);
  });

  it('leads by a limited number of files and bytes', async () => {
    const [small, large] = [new Recorder(), new Recorder()];
    await prefetching(small, listed(1000)).next();
    await prefetching(large, listed(1000, 100 * MIB)).next();
    assert.equal(small.fetched.length, 4 * NEXT_FILES_MAX);
    assert.deepEqual(
      large.fetched.map(({ bytes }) => bytes / MIB),
      [4, 4, 4, 4],
    );
  });

  it('yields all entries before the error of their listing', async () => {
    const all = listed(300);
    function* failing(): Generator<ListedFile> {
      yield* all;
      throw new FsError('EIO');
    }
    const seen: ListedFile[] = [];
    const refuse = (): Promise<boolean> => Promise.reject(new FsError('EACCES'));
    await assert.rejects(
      async () => {
        for await (const file of prefetching(new Recorder(), failing(), refuse)) seen.push(file);
      },
      { code: 'EIO' },
    );
    assert.deepEqual(seen, all);
  });

  it('takes a pack whole only if enough of it will be read', () => {
    const inPack = (count: number) =>
      Array.from({ length: count }, () => ({
        ...inlineExtent(0, EMPTY_BYTES),
        length: 4 * KIB,
        blockId: fromHex('ab'),
        blockLength: 2 * MIB,
      }));
    assert.equal(blocksWorthFetching(inPack(3)).size, 0);
    assert.deepEqual([...blocksWorthFetching(inPack(30))], [['ab', 2 * MIB]]);
  });
});

describe('the stream of a range', () => {
  it('fetches the blocks that it covers, and not one that it only touches', async () => {
    const cluster = new Cluster();
    const [writer, reader] = [cluster.mount({ blockSizeBytes: MIB }), cluster.mount({ blockSizeBytes: MIB })];
    const [other, files] = [writer, reader].map(({ meta, vfs }) => new Files({ meta, files: vfs }, OWNER));
    await other!.write(
      'file',
      [0, 1, 2, 3, 4].map((number) => new Uint8Array(MIB).fill(number + 1)),
    );
    let bytes = 0;
    for await (const piece of files!.read('file', { start: MIB, end: 3 * MIB + KIB })) bytes += piece.length;
    assert.equal(bytes, 2 * MIB + KIB);
    assert.deepEqual(
      reader.blocks.prefetched.map((id) => reader.blocks.blocks.get(id)![0]),
      [2, 3],
    );
  });
});
