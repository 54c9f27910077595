import { strict as assert } from 'node:assert';
import { describe, it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { toHex } from '../../../../src/base/bytes.ts';
import { type Random, seededRandom } from '../../../../src/base/random.ts';
import { openLogIn } from '../../../../src/io/rocksdb/log-in-files.ts';
import { FileLog } from '../../../../src/io/wal/file-log.ts';
import type { LogFiles } from '../../../../src/io/wal/files.ts';
import { endOf, readLog } from '../../../../src/io/wal/read-log.ts';
import { KvDamagedError, type KvStore, type KvWrite } from '../../../../src/ports/kv-store.ts';
import { entryKey, HARD_STATE_KEY, IDENTITY_KEY } from '../../../../src/server/meta/raft/log-codec.ts';
import { CrashLogFiles } from '../../../support/disk/crash-log-files.ts';
import { MemoryKvStore } from '../../../support/namespace/memory-kv-store.ts';
import { MemoryMetaStorage } from '../../../support/raft/memory-meta-storage.ts';

const SEGMENT_BYTES = 512;
const SYNC = { sync: true };
const ALL = { gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) };

const put = (key: Uint8Array, value: Uint8Array): KvWrite => ({ type: 'put', key, value });
const entry = (index: number): KvWrite => put(entryKey(index), new Uint8Array(40).fill(index));
const upTo = (index: number) => ({ gte: entryKey(0), lt: entryKey(index + 1) });

async function textOf(store: Pick<KvStore, 'scan'>): Promise<string> {
  let text = '';
  for await (const [key, value] of store.scan(ALL)) text += `${toHex(key)}=${toHex(value)}\n`;
  return text;
}

/** What a replica does to its log: it appends, replaces a suffix, votes, and compacts. */
function randomChanges(random: Random): () => (store: KvStore) => Promise<void> {
  let [start, last] = [0, 0];
  return () => {
    if (random.below(6) === 0) {
      start += random.below(last - start + 1);
      const range = upTo(start);
      return (store) => store.clear(range);
    }
    const batch = random.below(4) === 0 ? [put(HARD_STATE_KEY, random.bytes(8))] : [];
    const before = last;
    if (random.below(6) === 0) last -= random.below(last - start + 1);
    for (let count = random.below(4); count > 0; count--) {
      batch.push(put(entryKey(++last), random.bytes(random.below(20) === 0 ? 1200 : random.below(90))));
    }
    for (let index = last + 1; index <= before; index++) batch.push({ type: 'del', key: entryKey(index) });
    return (store) => store.write(batch, SYNC);
  };
}

async function copyOf(store: Pick<KvStore, 'scan'>): Promise<MemoryKvStore> {
  const copy = new MemoryKvStore();
  for await (const [key, value] of store.scan(ALL)) copy.writeSync([put(key, value)]);
  return copy;
}

async function crashAgainAndAgain(seed: number): Promise<void> {
  const random = seededRandom(seed);
  const disk = new CrashLogFiles(random);
  await (await FileLog.create(disk.open(), SEGMENT_BYTES)).close();
  disk.fullChance = seed % 2 === 0 ? 0.1 : 0;
  const nextChange = randomChanges(random);
  /** The acknowledged rows, and then these with each change that has failed since. */
  let allowed = [new MemoryKvStore()];
  for (let life = 0; life < 25; life++) {
    const log = new FileLog(disk.open(), SEGMENT_BYTES);
    const found = await textOf(log);
    let model = allowed[(await Promise.all(allowed.map(textOf))).indexOf(found)];
    assert(model !== undefined, `seed ${seed}, life ${life}: the log has rows that it never had`);
    disk.stepsLeft = random.below(random.below(2) === 0 ? 4 : 25);
    while (disk.stepsLeft >= 0) {
      const erases = random.below(8) === 0;
      const change = erases ? async () => undefined : nextChange();
      const changed: MemoryKvStore = await copyOf(model);
      await change(changed);
      try {
        await (erases ? log.erase() : change(log));
        model = changed;
        allowed = [changed];
      } catch (error) {
        assert(!(error instanceof KvDamagedError), `seed ${seed}: ${String(error)}`);
        allowed.push(changed);
      }
    }
    if (random.below(2) === 0) disk.losePower();
    else disk.kill();
  }
}

/** A closed log of several segments, in files that were used before. */
async function usedLog(): Promise<CrashLogFiles> {
  const disk = new CrashLogFiles(seededRandom(1));
  const log = await FileLog.create(disk.open(), SEGMENT_BYTES);
  await log.write([put(HARD_STATE_KEY, Uint8Array.of(7))]);
  for (let index = 1; index <= 45; index++) {
    await log.write([entry(index)]);
    if (index === 30) await log.clear(upTo(28));
  }
  await log.close();
  return disk;
}

describe('FileLog', () => {
  it('keeps what it has acknowledged through kills, power failures and a full disk', async () => {
    for (let seed = 1; seed <= 30; seed++) await crashAgainAndAgain(seed);
  });

  it('erases cleared rows from all its files, also from those that it uses again', async () => {
    const disk = new CrashLogFiles(seededRandom(1));
    const log = await FileLog.create(disk.open(), SEGMENT_BYTES);
    for (let index = 1; index <= 45; index++) {
      await log.write([entry(index)]);
      if (index % 20 === 0) await log.clear(upTo(index));
    }
    const before = await textOf(log);
    await log.erase();
    const files = disk.open();
    const all = Buffer.concat(await Promise.all((await files.list()).map((file) => files.read(file))));
    const found = Array.from({ length: 45 }, (_, i) => i + 1).filter((i) =>
      all.includes(Buffer.alloc(40, i)),
    );
    assert.deepEqual(found, [41, 42, 43, 44, 45]);
    assert.equal(await textOf(new FileLog(files, SEGMENT_BYTES)), before);
  });

  it('erases while files that have left the log are still being removed', async () => {
    const files = new CrashLogFiles(seededRandom(1)).open();
    // A removal takes one turn of the event loop, and so does a read.
    const slow: LogFiles = {
      ...files,
      remove: (file) => setImmediate().then(() => files.remove(file)),
      read: (file) => setImmediate().then(() => files.read(file)),
    };
    const log = await FileLog.create(slow, SEGMENT_BYTES);
    for (let index = 1; index <= 100; index++) await log.write([entry(index)]);
    await log.clear(upTo(99));
    await log.erase();
    assert.match(await textOf(log), /^650*64=\w+\n$/);
  });

  it('finds each damaged byte of a closed log, or loses nothing by it', async () => {
    const disk = await usedLog();
    const truth = await textOf(new FileLog(disk.open(), SEGMENT_BYTES));
    const { segments } = await readLog(disk.open());
    assert(segments.length >= 3 && segments[0]!.sequence > 1);
    let harmless = 0;
    for (const segment of segments) {
      const { cached } = disk.files.get(segment.file)!;
      for (let at = 0; at < endOf(segment); at++) {
        cached[at]! ^= 0x10;
        const found = await textOf(new FileLog(disk.open(), SEGMENT_BYTES)).catch((error: unknown) => error);
        cached[at]! ^= 0x10;
        if (found === truth) harmless++;
        else assert(found instanceof KvDamagedError, `byte ${at} of segment ${segment.sequence}`);
      }
    }
    assert.equal(harmless, segments.at(-1)!.records.at(-1)!.bytes.length, 'only the empty last record');
  });

  it('notices the loss of any file, and then changes nothing', async () => {
    const disk = await usedLog();
    for (const { file } of (await readLog(disk.open())).segments) {
      const lost = disk.files.get(file)!;
      disk.files.delete(file);
      const before = structuredClone(disk.files);
      const log = new FileLog(disk.open(), SEGMENT_BYTES);
      await assert.rejects(textOf(log), /segment \d+ is missing/);
      await assert.rejects(log.write([entry(46)]), KvDamagedError);
      await log.close();
      assert.deepEqual(disk.files, before);
      disk.files.set(file, lost);
    }
  });

  it('takes no record in the content of a torn entry for one of its own', async () => {
    const disk = new CrashLogFiles(seededRandom(1));
    const log = await FileLog.create(disk.open(), 4096);
    await log.write([entry(1)]);
    const [segment] = (await readLog(disk.open())).segments;
    const { cached } = disk.files.get(segment!.file)!;
    await log.write([put(entryKey(2), cached.slice(0, endOf(segment!)))]);
    cached[endOf(segment!)]! ^= 1;
    assert.match(await textOf(new FileLog(disk.open(), 4096)), /^650*1=\w+\n$/);
  });

  it('writes once for each append, and makes no more files once it is compacted regularly', async () => {
    const disk = new CrashLogFiles(seededRandom(1));
    const log = await FileLog.create(disk.open(), 8192);
    let before = disk.counts;
    for (let index = 1; index <= 2000; index++) {
      await log.write([entry(index)]);
      if (index % 250 === 0) await log.clear(upTo(index - 100));
      if (index === 1000) before = { ...disk.counts };
    }
    assert.equal(disk.counts.creates, before.creates);
    assert(disk.files.size <= 6, `${disk.files.size} files`);
    // A change of the segment takes two more writes.
    assert(disk.counts.writes - before.writes <= 1000 + 4 + 2 * 10);
  });
});

describe('a log in the database', () => {
  async function oldLog() {
    const storage = new MemoryMetaStorage();
    const database = await storage.openLog();
    const large = put(entryKey(3), new Uint8Array(600_000));
    await database.write([put(IDENTITY_KEY, Uint8Array.of(1)), entry(1), entry(2), large, entry(4)], SYNC);
    const disk = new CrashLogFiles(seededRandom(1));
    const open = async (mode: 'move' | 'keep', from = storage) =>
      await openLogIn(
        { database: await from.openLog(), files: disk.open(), segmentBytes: SEGMENT_BYTES },
        mode,
      );
    return { storage, disk, open, rows: storage.logRows.dumpSync() };
  }

  it('has all rows wherever the power fails in the move, and leaves none there', async () => {
    for (let steps = 0, moved = false; !moved; steps++) {
      const { storage, disk, open, rows } = await oldLog();
      disk.stepsLeft = steps;
      moved = await open('move').then(
        () => true,
        () => false,
      );
      storage.losePower();
      disk.losePower();
      if (!moved) assert.deepEqual(storage.logRows.dumpSync(), rows);
      assert.deepEqual((await copyOf(await open('move'))).dumpSync(), rows);
      assert.equal(await textOf(storage.logRows), '');
    }
  });

  it('stays whole if the files or the database find no space', async () => {
    const { storage, disk, open, rows } = await oldLog();
    disk.fullChance = 1;
    await assert.rejects(open('move'));
    disk.fullChance = 0;
    storage.fillDisk();
    await assert.rejects(open('move'), { code: 'ENOSPC' });
    storage.writeFailure = undefined;
    assert.deepEqual((await copyOf(await open('move'))).dumpSync(), rows);
  });

  it('stays there for a check', async () => {
    const { storage, disk, open, rows } = await oldLog();
    assert.deepEqual((await copyOf(await open('keep'))).dumpSync(), rows);
    assert.deepEqual([storage.logRows.dumpSync(), disk.files.size], [rows, 0]);
  });

  it('leaves the files alone if the database was lost after the move', async () => {
    const { open, rows } = await oldLog();
    await (await open('move')).close();
    assert.equal(await textOf(await open('move', new MemoryMetaStorage())), '');
    assert.deepEqual((await copyOf(await open('keep'))).dumpSync(), rows);
  });
});
