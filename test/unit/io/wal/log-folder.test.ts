import { strict as assert } from 'node:assert';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { seededRandom } from '../../../../src/base/random.ts';
import { LogFolder } from '../../../../src/io/wal/log-folder.ts';

const root = await mkdtemp(join(tmpdir(), 'ringfs-wal-'));
after(() => rm(root, { recursive: true, force: true }));

describe('LogFolder', () => {
  for (const bytes of [0, 8192]) {
    it(`keeps the bytes before each write, in a file that began with ${bytes} bytes`, async () => {
      const folder = new LogFolder(join(root, String(bytes)));
      assert.deepEqual(await folder.list(), []);
      await folder.create(1, bytes);
      const pattern = seededRandom(1).bytes(1001);
      const content = Buffer.alloc(3_000_000, pattern);
      let file = await folder.open(1);
      let end = 0;
      for (const length of [1, 4095, 4096, 100, 5000, 2_500_000, 7]) {
        await file.write(content.subarray(end, end + length), end, length % 2 === 0);
        if (length === 100 || length === 7) {
          // As after a restart, which writes the last record again.
          await file.close();
          file = await folder.open(1);
          await file.write(content.subarray(end, end + length), end);
        }
        end += length;
      }
      await file.close();
      assert(content.subarray(0, end).equals((await folder.read(1)).subarray(0, end)));
      assert.deepEqual(await folder.list(), [1]);
    });
  }
});
