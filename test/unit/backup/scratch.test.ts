import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it } from 'node:test';
import { BackupError } from '../../../src/backup/backup-error.ts';
import { LinkedFiles, RECENT_COPIES_MAX } from '../../../src/backup/linked-files.ts';
import { KeyTable } from '../../../src/backup/scratch/key-table.ts';
import { Bits, PAGE_WORDS, Words } from '../../../src/backup/scratch/scratch.ts';
import { getOrInsert } from '../../../src/base/get-or-insert.ts';
import { KIB, MIB } from '../../../src/base/limits.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { folderForPages, TemporaryPageFile } from '../../../src/io/os/page-file.ts';
import { MemoryPageFile, memoryScratch } from '../../support/objects/memory-scratch.ts';

const keyOf = (number: number): string => number.toString(16).padStart(64, '0');
const newFolder = (): string => mkdtempSync(path.join(tmpdir(), 'scratch-'));

describe('a scratch', () => {
  it('keeps what does not fit into its cache in a file without a name', () => {
    const folder = newFolder();
    const scratch = memoryScratch(4 * KIB, new TemporaryPageFile(folder));
    const [words, bits] = [new Words(scratch), new Bits(scratch)];
    const numbers = [0, 31, 32, 63, PAGE_WORDS - 1, PAGE_WORDS, 7 * PAGE_WORDS, 1_000_000];
    for (const number of numbers) {
      words.set(number, 2 ** 32 - 1 - number);
      bits.add(number);
    }
    assert.deepEqual([...bits], numbers);
    assert.deepEqual(
      numbers.map((number) => 2 ** 32 - 1 - words.get(number)),
      numbers,
    );
    assert.deepEqual([words.get(5 * PAGE_WORDS), words.get(2 ** 33), readdirSync(folder)], [0, 0, []]);
    scratch.clear();
  });

  it('needs no file while its cache has room, and gives no answer after that file has failed', () => {
    const words = new Words(memoryScratch(8 * KIB, new TemporaryPageFile(path.join(newFolder(), 'absent'))));
    for (const page of [0, 1]) words.set(page * PAGE_WORDS, 1);
    const isRefusal = (error: unknown): boolean =>
      error instanceof BackupError &&
      /absent has failed: ENOENT/.test(error.message) &&
      /--scratch/.test(error.hint!);
    for (const page of [2, 0]) assert.throws(() => words.get(page * PAGE_WORDS), isRefusal);
  });

  it('passes over a folder that is absent, and takes one in memory last', () => {
    assert.equal(
      folderForPages([path.join(newFolder(), 'absent'), '/dev/shm', import.meta.dirname]),
      import.meta.dirname,
    );
    assert.equal(folderForPages([path.join(newFolder(), 'absent'), '/dev/shm']), '/dev/shm');
  });
});

describe('a table in a scratch', () => {
  it('finds all rows of a key as a map does, while it grows and spills', async () => {
    const [random, model] = [seededRandom(1), new Map<number, number[]>()];
    const table = new KeyTable(memoryScratch(3 * MIB), 32, 1);
    for (const how of ['append', 'add', 'append'] as const) {
      for (let left = 50_000; left > 0; left--) {
        const number = random.below(400_000);
        const row = table[how](keyOf(number));
        table.set(row, 0, number);
        getOrInsert(model, number, () => []).push(row);
      }
      await table.settle();
      // The hints of these searches are there when the next rows come.
      for (let left = 2_000; left > 0; left--) {
        const number = left % 2 === 0 ? random.below(400_000) : table.get(random.below(table.size), 0);
        const rows = model.get(number) ?? [];
        assert.deepEqual(table.rowsOf(keyOf(number)), rows);
        for (const row of rows) {
          assert.deepEqual([table.keyOf(row), table.twinsOf(row)], [keyOf(number), rows]);
        }
      }
    }
  });

  it('is built, and searched in about its own order, with few reads and writes of its file', async () => {
    const [file, rows] = [new MemoryPageFile(), 200_000];
    const table = new KeyTable(memoryScratch(1.5 * MIB, file), 32, 4);
    for (let row = 0; row < rows; row++) table.append(keyOf(row));
    await table.settle();
    for (let row = 0; row < rows; row++) assert.equal(table.rowsOf(keyOf(row ^ 15))[0], row ^ 15);
    assert.ok(file.reads + file.writes < rows / 10, `${file.reads} reads and ${file.writes} writes`);
  });
});

it('the copies of hard links leave the memory only with their final numbers', async () => {
  const copies = Array.from({ length: RECENT_COPIES_MAX + 1 }, () => ({ ino: 1 }));
  const flush = async (): Promise<void> => {
    for (const [at, copy] of copies.entries()) copy.ino = 2 ** 40 + at;
  };
  const linked = new LinkedFiles(memoryScratch(4 * MIB), { flush });
  for (const at of copies.keys()) linked.expect(2 ** 45 + at);
  assert.equal(linked.copyOf(2 ** 45), undefined);
  for (const [at, copy] of copies.entries()) await linked.noteCopy(2 ** 45 + at, copy);
  for (const at of copies.keys()) assert.equal(linked.copyOf(2 ** 45 + at)?.ino, 2 ** 40 + at);
  assert.notEqual(linked.copyOf(2 ** 45), copies[0]);
});
