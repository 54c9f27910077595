import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { seededRandom } from '../../../../../src/base/random.ts';
import type { SnapshotPart } from '../../../../../src/gen/ringfs/v1/raft.ts';
import { decodeDump } from '../../../../../src/server/meta/maintenance/dump-format.ts';
import { MaintenanceError } from '../../../../../src/server/meta/maintenance/errors.ts';
import { copyRows, readDumpHeader } from '../../../../../src/server/meta/maintenance/load-dump.ts';
import type { Row } from '../../../../../src/server/meta/raft/snapshot-stream.ts';
import { DUMP_HEADER, fileOf, inOrder, streamOf } from '../../../../support/meta/dumps.ts';
import { MemoryKvStore } from '../../../../support/namespace/memory-kv-store.ts';

const ROWS: readonly Row[] = [1, 2, 3].map((n) => [Uint8Array.of(0x10, n), new Uint8Array(n * 5).fill(n)]);

async function readBack(pieces: Iterable<Uint8Array>): Promise<MemoryKvStore> {
  const parts = decodeDump(inOrder(pieces));
  const kv = new MemoryKvStore();
  assert.deepEqual(await readDumpHeader(parts), DUMP_HEADER);
  assert.equal(await copyRows(parts, kv), kv.size);
  return kv;
}

const refused = (pattern: RegExp, advice: RegExp) => (error: unknown) =>
  error instanceof MaintenanceError && pattern.test(error.message) && advice.test(error.advice);

describe('a dump file', () => {
  it('returns the header and rows, for every division into pieces', async () => {
    const file = await fileOf(streamOf(ROWS));
    const random = seededRandom(1);
    for (let round = 0; round < 20; round++) {
      const pieces: Uint8Array[] = [];
      for (let at = 0; at < file.length; ) {
        const length = random.below(20);
        pieces.push(file.subarray(at, at + length));
        at += length;
      }
      assert.deepEqual((await readBack(pieces)).dumpSync(), ROWS);
    }
  });

  it('can have many parts', async () => {
    const many = Array.from(
      { length: 3000 },
      (_, n): Row => [Uint8Array.of(0x10, n >> 8, n & 255), new Uint8Array(500)],
    );
    const file = await fileOf(streamOf(many));
    assert.equal((await readBack([file])).size, many.length);
  });

  it('is refused after any single bit flip', async () => {
    const file = await fileOf(streamOf(ROWS));
    for (let at = 0; at < file.length; at++) {
      const bad = file.slice();
      bad[at]! ^= 1 << (at % 8);
      await assert.rejects(readBack([bad]), MaintenanceError, `byte ${at}`);
    }
  });

  it('is refused without its end, wherever it was cut', async () => {
    const file = await fileOf(streamOf(ROWS));
    for (let length = 0; length < file.length; length++) {
      await assert.rejects(readBack([file.subarray(0, length)]), MaintenanceError, `${length} bytes`);
    }
    const half = file.subarray(0, file.length - 10);
    await assert.rejects(readBack([half]), refused(/damaged: it ends within part 3/, /another copy/));
  });

  it('is refused with data after its end', async () => {
    const file = await fileOf(streamOf(ROWS));
    await assert.rejects(readBack([file, Uint8Array.of(0)]), refused(/after its end/, /another copy/));
  });

  it('is refused if parts are missing or in the wrong order', async () => {
    const all: SnapshotPart[] = [];
    for await (const part of streamOf(ROWS)) all.push(part);
    const [header, rows, trailer] = all;
    for (const parts of [
      [rows, header, trailer],
      [header, trailer],
      [header, rows, rows, trailer],
      [header, rows],
    ]) {
      const file = await fileOf(inOrder(parts.map((part) => part!)));
      await assert.rejects(readBack([file]), refused(/the dump is damaged/, /another copy/));
    }
  });

  it('is refused if it is another kind of file', async () => {
    const text = new TextEncoder().encode('#!/bin/sh\necho hello world\n');
    await assert.rejects(readBack([text]), refused(/not a dump/, /ringfs meta dump has written/));
    await assert.rejects(readBack([]), refused(/not a dump/, /ringfs meta dump has written/));
  });

  it('is refused if the file or its rows have a newer format', async () => {
    const newerFile = await fileOf(streamOf(ROWS));
    newerFile[11] = 2;
    await assert.rejects(
      readBack([newerFile]),
      refused(/format version 2; this RingFS reads version 1/, /newer RingFS/),
    );
    const newerRows = await fileOf(streamOf(ROWS, { formatVersion: 2 }));
    await assert.rejects(
      readBack([newerRows]),
      refused(/format version 2; this RingFS reads version 1 of its rows/, /newer RingFS/),
    );
    const noVersion = await fileOf(streamOf(ROWS, { formatVersion: 0 }));
    await assert.rejects(readBack([noVersion]), refused(/format version 0/, /copy the files/));
  });
});
