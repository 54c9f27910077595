import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { serversIn } from '../../../src/admin/discovery/run-state.ts';
import { kindOf } from '../../../src/admin/old-release.ts';
import { FsError } from '../../../src/base/errno.ts';
import { TABLE } from '../../../src/core/namespace/keys.ts';
import { EXTENTS_PER_CHUNK_MAX } from '../../../src/core/namespace/limits.ts';
import { ATTR, BLOCK, CHUNK, CLUSTER } from '../../../src/core/namespace/rows.ts';
import { upOptions } from '../../../src/daemon/local-cluster/up-options.ts';
import { readDumpFile } from '../../../src/daemon/maintenance/dump-file.ts';
import { openStoppedServer } from '../../../src/daemon/maintenance/stopped-server.ts';
import { claimDataDirectory, storedIdentity } from '../../../src/daemon/server/identity.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import { type MigrateOptions, migrateData } from '../../../src/migrate/migrate-data.ts';
import { migrateDump } from '../../../src/migrate/migrate-dump.ts';
import { surveyToFile } from '../../../src/migrate/survey-directory.ts';
import { cliError } from '../../support/cli/cli-errors.ts';
import { RINGFS_MAIN } from '../../support/processes/test-cluster.ts';
import { ReleaseData } from '../../support/releases/fixtures.ts';
import { blocksOf, rowsOfDump, rowsOfServer, treeOf } from '../../support/releases/stored-tree.ts';

const QUIET = { surveys: [], without: [], acceptLoss: false, to: undefined, onProgress: (): void => {} };
const migrate = (data: string, options: Partial<MigrateOptions> = {}): ReturnType<typeof migrateData> =>
  migrateData({ data, ...QUIET, ...options });

function oldData(t: TestContext): ReleaseData {
  const old = new ReleaseData('bfeb8cb6');
  t.after(() => old.remove());
  return old;
}

/** The names of all files, with the hashes of their content. */
function filesIn(dir: string): string[] {
  return readdirSync(dir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => path.join(entry.parentPath, entry.name))
    .map((file) => `${path.relative(dir, file)} ${hash('sha256', readFileSync(file))}`)
    .sort();
}

/** All servers have the same rows. With the blocks, they are what the old mount showed. */
async function assertWhole(old: ReleaseData, dirs: readonly string[]): Promise<void> {
  const rows = await rowsOfServer(dirs[0]!);
  for (const dir of dirs.slice(1)) assert.deepEqual(await rowsOfServer(dir), rows);
  assert.deepEqual(treeOf(rows, await blocksOf(dirs), old.tree('data')), old.tree('data'));
}

/** Leaves the servers in `keep`, as if the others were gone. Returns those others. */
function keepOnly(old: ReleaseData, ...keep: string[]): string[] {
  const gone = old.servers.filter((dir) => !keep.includes(path.basename(dir)));
  for (const dir of gone) rmSync(dir, { recursive: true });
  return gone.map((dir) => path.basename(dir));
}

describe('data of commit bfeb8cb', () => {
  it('is refused everywhere with the command that converts it', async (t) => {
    const old = oldData(t);
    const refusal = cliError(/^(?![\s\S]*(newer|damaged))[\s\S]*bfeb8cb[\s\S]*ringfs migrate --d/);
    const before = filesIn(old.root);
    assert.throws(() => upOptions({ data: old.data, driver: 'auto', logLevel: 'info' }, () => ''), refusal);
    assert.throws(() => serversIn(old.data, ''), refusal);
    assert.throws(() => claimDataDirectory(old.servers[0]!, { clusterId: 'c', serverId: 's1' }), refusal);
    await assert.rejects(openStoppedServer(old.servers[0]!), refusal);
    await assert.rejects(rowsOfDump(readDumpFile(old.dump)), refusal);
    assert.deepEqual(filesIn(old.root), before);
  });

  it('is whole after a migration, also if that is killed between any two renames', async (t) => {
    const old = oldData(t);
    const before = old.servers.map(filesIn);
    // What a killed run has left.
    mkdirSync(path.join(old.servers[0]!, 'migrating/meta'), { recursive: true });
    mkdirSync(path.join(old.data, 'migrating.scratch/1'), { recursive: true });
    const images: string[] = [];
    const onProgress = (what: string): void => {
      if (what !== 'switching') return;
      images.push(old.path(`image-${images.length}`));
      // Links, because copies would take long. A rename in one tree does not change the other.
      execFileSync('cp', ['-al', old.data, images.at(-1)!]);
    };
    const { outcome, metadata } = await migrate(old.data, { onProgress });
    assert.equal(outcome, 'migrated');
    assert.notEqual(metadata?.from, 's1', 's1 has missed the second part of the tree');
    assert.deepEqual(
      old.servers.map((dir) => filesIn(path.join(dir, 'before-migration'))),
      before,
    );
    assert.equal((await migrate(old.data)).outcome, 'current');

    const names = (dir: string): string[] => readdirSync(dir, { recursive: true, encoding: 'utf8' }).sort();
    const interrupted = images.filter((image) =>
      readdirSync(image).some((id) => kindOf(path.join(image, id)) === 'switching'),
    );
    assert.equal(interrupted.length, images.length - 2, 'all but the first and the last');
    for (const image of interrupted) {
      assert.throws(() => serversIn(image, ''), cliError(/ringfs migrate --data/));
      await assert.rejects(migrate(image, { to: old.path('to') }), cliError(/without --to/));
      assert.equal((await migrate(image)).outcome, 'finished');
      assert.deepEqual(names(image), names(old.data));
      assert.deepEqual(storedIdentity(path.join(image, 's4')), storedIdentity(old.servers[3]!));
    }
    await assertWhole(old, old.servers);

    const rows = await rowsOfServer(old.servers[0]!);
    assert.equal(CLUSTER.decode(rows[0]![1]).formatVersion, 2);
    const attrs = rows.filter(([key]) => key[0] === TABLE.inode).map(([, value]) => ATTR.decode(value));
    const attrOf = (name: string): Attr | undefined =>
      attrs.find(({ ino }) => ino === old.tree('data')[name]!.ino);
    const [first, deep] = ['/first', '/first/deep'].map((name) => old.tree('data')[name]!.ino);
    assert.equal(attrOf('/first/random')?.parent, first);
    assert.deepEqual(attrOf('/first/size-8193')?.names, {
      home: undefined,
      directories: [first, deep].map((ino) => ({ ino, count: 1 })),
    });

    // The blocks have only their new names now.
    const out = old.path('new.dump');
    await migrateDump({ ...QUIET, dump: old.dump, out, data: old.data });
    const dumped = await rowsOfDump(readDumpFile(out));
    assert.deepEqual(treeOf(dumped, await blocksOf(old.servers), old.tree('dump')), old.tree('dump'));
  });

  it('keeps a second run out while the first one renames', async (t) => {
    const old = oldData(t);
    const answers: string[] = [];
    let steps = 0;
    const onProgress = (what: string): void => {
      // After the first marker, and when the last server has neither old nor new folders.
      if (what !== 'switching' || ![2, 25].includes(++steps)) return;
      answers.push(String(spawnSync(process.execPath, [RINGFS_MAIN, 'migrate', '--data', old.data]).stderr));
    };
    await migrate(old.data, { onProgress });
    assert.deepEqual(old.servers.map(kindOf), ['other', 'other', 'other', 'other']);
    assert.equal(answers.filter((answer) => answer.includes('by another migration')).length, 2);
    await assertWhole(old, old.servers);
  });

  it('is migrated one server at a time, with the surveys of all', async (t) => {
    const old = oldData(t);
    rmSync(path.join(old.data, 'cluster.json'));
    const [s1, s2, s3, s4] = old.servers as [string, string, string, string];
    rmSync(path.join(s4, 'meta'), { recursive: true });
    await assert.rejects(migrate(s1), cliError(/surveys are missing: s2, s3, s4\n.*--survey/));
    const surveys = old.servers.map((dir) => `${dir}.survey`);
    for (const dir of old.servers) await surveyToFile(dir, `${dir}.survey`, QUIET.onProgress);

    writeFileSync(old.path('cut'), readFileSync(surveys[1]!).subarray(0, -1));
    await assert.rejects(migrate(s1, { surveys: [old.path('cut')] }), cliError(/cut is no usable survey/));
    renameSync(path.join(s1, 'block'), old.path('block'));
    await assert.rejects(migrate(s1, { surveys }), cliError(/s1 has run since its survey/));
    renameSync(old.path('block'), path.join(s1, 'block'));

    const lagging = await migrate(s1, { surveys });
    const other = await migrate(s3, { surveys: surveys.toReversed() });
    assert.equal(lagging.metadata?.fingerprint, other.metadata?.fingerprint);
    assert.equal((await migrate(s4)).metadata, undefined, 'a block node needs no surveys');
    assert.equal(kindOf(s2), 'old');
    assert.deepEqual(await rowsOfServer(s1), await rowsOfServer(s3));
    const tree = treeOf(await rowsOfServer(s1), await blocksOf([s1, s3, s4]), old.tree('data'));
    assert.deepEqual(tree, old.tree('data'));
  });

  it('gets good metadata and blocks from the others, if one server has damaged ones', async (t) => {
    const old = oldData(t);
    const [, s2] = old.servers as [string, string];
    writeFileSync(path.join(s2, 'meta/CURRENT'), 'garbage');
    const segment = path.join(s2, 'block/seg-00000001.dat');
    const bytes = readFileSync(segment);
    bytes[bytes.indexOf('RREC') + 64]! ^= 1;
    writeFileSync(segment, bytes);
    appendFileSync(segment, 'RREC, cut off by a crash');
    const before = filesIn(old.data);

    const to = old.path('elsewhere');
    const full = (what: string): void => {
      if (what === 'verifying s1') throw new FsError('ENOSPC');
    };
    await assert.rejects(migrate(old.data, { to, onProgress: full }), { code: 'ENOSPC' });
    assert.throws(() => serversIn(to, ''), cliError(/interrupted\n.*--to/));
    const { servers } = await migrate(old.data, { to });
    assert.deepEqual(
      servers.map(({ badCopies }) => badCopies),
      [0, 1, 0, 0],
    );
    assert.match(servers[1]?.damage ?? '', /CURRENT/);
    await assertWhole(
      old,
      serversIn(to, '').map(({ id }) => path.join(to, id)),
    );
    assert.deepEqual(filesIn(old.data), before);
    await assert.rejects(migrate(old.data, { to }), cliError(/elsewhere is not empty/));
  });

  it('does not take a server that has lost its log for one without metadata', async (t) => {
    const old = oldData(t);
    rmSync(path.join(old.servers[1]!, 'meta/log'), { recursive: true });
    const { servers } = await migrate(old.data);
    assert.match(servers[1]?.damage ?? '', /no log/);
    await assertWhole(old, old.servers);
  });

  it('loses nothing without being told to', async (t) => {
    const old = oldData(t);
    const without = keepOnly(old, 's1');
    const before = filesIn(old.data);
    await assert.rejects(migrate(old.data), cliError(/missing: s2, s3, s4/));
    await assert.rejects(migrate(old.data, { without }), cliError(/no majority[\s\S]*--accept-loss/));
    const dump = { ...QUIET, dump: old.dump, out: old.path('new.dump'), data: old.data };
    await assert.rejects(migrateDump(dump), cliError(/without a good copy[\s\S]*\/first\/\S+ lacks a block/));
    assert.ok(!existsSync(dump.out));
    const full = (what: string): void => {
      if (what === 'writing s1') throw new FsError('ENOSPC');
    };
    await assert.rejects(migrate(old.data, { without, acceptLoss: true, onProgress: full }), {
      code: 'ENOSPC',
    });
    assert.deepEqual(filesIn(old.data), before);

    const { metadata } = await migrate(old.data, { without, acceptLoss: true });
    const [s1] = old.servers as [string];
    const expected = old.tree('dump');
    const tree = treeOf(await rowsOfServer(s1), await blocksOf([s1]), expected);
    assert.deepEqual(Object.keys(tree).sort(), Object.keys(expected).sort());
    assert.ok((metadata?.lostBlocks ?? 0) > 0);
    assert.deepEqual(tree['/first/size-8192'], expected['/first/size-8192']);
  });
});

describe('data of later releases', () => {
  for (const release of ['d28b2845', 'a24003d2', '1140d1bb', '9e3f7e73'] as const) {
    it(`of ${release} needs no migration, and its directories and dumps are whole`, async (t) => {
      const old = new ReleaseData(release);
      t.after(() => old.remove());
      assert.equal((await migrate(old.data)).outcome, 'current');
      const blocks = await blocksOf(old.servers);
      const dumped = await rowsOfDump(readDumpFile(old.dump));
      assert.ok(
        dumped.some(([key, value]) => key[0] === TABLE.block && BLOCK.decode(value).pack),
        'it has packs',
      );
      const chunks = dumped.filter(([key]) => key[0] === TABLE.chunk).map(([, value]) => CHUNK.decode(value));
      const hasLongRow = chunks.some(({ extents }) => extents.length > EXTENTS_PER_CHUNK_MAX);
      assert.equal(hasLongRow, release === '9e3f7e73');
      assert.deepEqual(treeOf(dumped, blocks, old.tree('dump')), old.tree('dump'));
      const trees = await Promise.all(
        old.servers.map(async (dir) => treeOf(await rowsOfServer(dir), blocks, old.tree('data'))),
      );
      // The directory for the unsent changes was made after the listing.
      assert.ok(trees.some(({ '/kept': _, ...tree }) => isDeepStrictEqual(tree, old.tree('data'))));
    });
  }
});
