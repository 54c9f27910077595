import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtemp, open, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { seededRandom } from '../../../../src/base/random.ts';
import { FileWrites, openDirect, type WrittenFile } from '../../../../src/io/segments/file-writes.ts';

const MIB = 1024 * 1024;
const PAGE = 4096;

type Kind = 'cached' | 'direct';
/** Returns how many bytes of a write the disk takes, or throws. */
type Disk = (kind: Kind, offset: number, length: number) => number;

const failure = (code: string): Error => Object.assign(new Error(code), { code });

/** A real file. Notes the bytes of each kind of write, and whether direct ones overlapped. */
async function watchedFile(t: TestContext, disk: Disk = (_kind, _offset, length) => length) {
  const folder = await mkdtemp(join(tmpdir(), 'file-writes-'));
  const path = join(folder, 'file');
  const cached = await open(path, 'w+');
  const direct = await openDirect(path);
  t.after(async () => {
    await Promise.all([cached.close(), direct?.close()]);
    await rm(folder, { recursive: true });
  });
  if (direct === undefined) t.diagnostic(`NO DIRECT I/O in ${folder}: the alignment of memory is not tested`);
  const seen = { cached: 0, direct: 0, overlaps: 0 };
  const running: Kind[] = [];
  const watched = (kind: Kind, handle: typeof cached): WrittenFile['cached'] => ({
    async writev(buffers, offset = 0) {
      const parts = buffers as readonly Uint8Array[];
      const length = parts.reduce((sum, part) => sum + part.length, 0);
      const taken = disk(kind, offset, length);
      const written = taken === length ? parts : [parts[0]!.subarray(0, taken)];
      running.push(kind);
      if (running.length > 1 && running.includes('direct')) seen.overlaps++;
      const { bytesWritten } = await handle.writev(written, offset);
      running.splice(running.indexOf(kind), 1);
      seen[kind] += bytesWritten;
      return { bytesWritten, buffers };
    },
  });
  const file = { cached: watched('cached', cached), direct: watched('direct', direct ?? cached) };
  return { file, seen, content: () => readFile(path) };
}

describe('the writes to the files of a store', () => {
  it('put every byte in its place, and never mix direct ones with others', async (t) => {
    const { file, seen, content } = await watchedFile(t);
    const writes = new FileWrites();
    const random = seededRandom(1);
    const lengths = [0, 1, PAGE - 1, PAGE, MIB - 1, MIB, MIB + PAGE, 4 * MIB, 4 * MIB + 2112, 9 * MIB];
    const records = [MIB, ...lengths, ...lengths.toReversed()].map((length) => randomBytes(length));
    let end = 0;
    const pending = records.map((record) => {
      const [a = 0, b = 0] = [random.below(PAGE * 2), random.below(record.length)].sort((x, y) => x - y);
      end += record.length;
      const parts = [record.subarray(0, a), record.subarray(a, b), record.subarray(b)];
      return writes.write(file, parts, end - record.length);
    });
    await Promise.all(pending);
    assert.ok((await content()).equals(Buffer.concat(records)));
    assert.equal(seen.overlaps, 0);
    const large = records.filter(({ length }) => length >= MIB);
    const leastDirect = large.reduce((sum, { length }) => sum + length - 2 * PAGE, 0);
    assert.ok(seen.direct >= leastDirect, `${seen.direct} bytes bypassed the page cache`);
  });

  it('go through the page cache once the file system has refused a direct one', async (t) => {
    let refused = 0;
    const { file, content } = await watchedFile(t, (kind, _offset, length) => {
      if (kind === 'cached') return length;
      refused++;
      throw failure('EINVAL');
    });
    const writes = new FileWrites();
    const data = randomBytes(2 * MIB + 100);
    await Promise.all([writes.write(file, [data], 0), writes.write(file, [data], data.length)]);
    await writes.write(file, [data], 2 * data.length);
    assert.ok((await content()).equals(Buffer.concat([data, data, data])));
    assert.equal(refused, 1);
  });

  for (const room of [0, PAGE, MIB, 2 * MIB]) {
    it(`report a disk that is full after ${room} bytes, and go on when there is room`, async (t) => {
      let limit = room;
      const { file, content } = await watchedFile(t, (_kind, offset, length) => {
        if (offset >= limit) throw failure('ENOSPC');
        return Math.min(length, limit - offset);
      });
      const writes = new FileWrites();
      const data = randomBytes(2 * MIB + 100);
      await assert.rejects(writes.write(file, [data], 0), { code: 'ENOSPC' });
      limit = Number.POSITIVE_INFINITY;
      await writes.write(file, [data], 0);
      assert.ok((await content()).equals(data));
    });
  }
});
