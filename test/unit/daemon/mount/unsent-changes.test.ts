import assert from 'node:assert/strict';
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { BATCH_DELAY_MS } from '../../../../src/client/limits.ts';
import { LOCK_END_MAX } from '../../../../src/core/namespace/locks/ranges.ts';
import { deliverUnsent, keepUnsent } from '../../../../src/daemon/mount/unsent-changes.ts';
import { ClientRights } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { lockFile } from '../../../../src/io/folder/lock-file.ts';
import { listUnsent, readUnsent, writeUnsent } from '../../../../src/io/os/unsent-folder.ts';
import {
  AFTER_EVERY_KIND,
  all,
  append,
  CASES,
  EVERY_KIND,
  LARGE,
  look,
  put,
  Scene,
  START,
  type Work,
} from '../../../support/mount/replay-scene.ts';
import { ROOT } from '../../../support/mount/vfs-fixture.ts';
import { collectGarbage } from '../../../support/namespace/collect-garbage.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';
import { REPOSITORY } from '../../../support/releases/fixtures.ts';

async function begin(t: TestContext) {
  const folder = mkdtempSync(path.join(tmpdir(), 'ringfs-unsent-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const scene = await Scene.begin();
  const logger = new RecordingLogger();
  const same = { clusterId: 'c', rights: undefined as ClientRights | undefined };
  const keep = (): string =>
    keepUnsent({ meta: scene.a.meta, ...same }, 'a', folder) ?? assert.fail('not kept');
  const deliver = async (other = {}): Promise<void> => {
    const connect = async () => {
      const { meta, blocks } = scene.mount('a', true);
      await meta.topology();
      return { meta, blocks, ...same, close: () => meta.close() };
    };
    const mount = { ...(await scene.run(connect())), ...other };
    await scene.run(deliverUnsent({ mount, connect, logger }, folder));
    await scene.run(mount.close());
  };
  const end = async (work: Work): Promise<string> => {
    await scene.cutOff(work);
    const file = keep();
    scene.cluster.network.heal();
    // A replay tells changes apart by their times.
    await scene.cluster.timers.advance(1);
    return file;
  };
  const endings = (): string[] => readdirSync(folder).map((name) => path.extname(name));
  return { scene, folder, logger, keep, deliver, end, endings };
}

describe('changes that a mount has left on the local disk', () => {
  for (const [what, own, others, tree] of CASES) {
    it(`are stored by the next mount if ${what}`, async (t) => {
      const { scene, deliver, end, endings } = await begin(t);
      assert.equal(statSync(await end(own)).mode & 0o777, 0o600);
      await scene.run(others(scene.b));
      await deliver();
      await scene.checkTree(scene.b, tree);
      assert.deepEqual([endings(), scene.a.meta.stats().changesLost], [[], 0]);
    });
  }

  for (const [what, others, tree] of [
    ['has written', put('d/f', 'B'), { ...START, 'd/f': 'B', 'd/journal!': 'A' }],
    ['has not used', look, { ...START, 'd/journal': 'A' }],
  ] as const) {
    it(`remember the lock beside them, whose file another mount ${what}`, async (t) => {
      const { scene, deliver, end, folder } = await begin(t);
      const { ino, handle } = await scene.run(scene.a.open('d/f'));
      const lock = { owner: 1n, flock: true, type: 'write', first: 0n, last: LOCK_END_MAX } as const;
      await scene.run(scene.a.vfs.setlk(ROOT, ino, handle, { ...lock, pid: ROOT.caller.pid }, false));
      await end(put('d/journal', 'A'));
      const changes = readUnsent(listUnsent(folder)[0]!).batches.flatMap((batch) => batch.changes);
      assert.deepEqual(
        changes.map(({ lockedFiles }) => lockedFiles.map((attr) => attr.ino)),
        [[ino], [ino]],
      );
      await scene.expire();
      await scene.run(others(scene.b));
      await deliver();
      await scene.checkTree(scene.b, tree);
    });
  }

  it('take effect once if the cluster had them, and only its answer was lost', async (t) => {
    const { scene, keep, deliver } = await begin(t);
    const isLost = scene.loseAnswer(1);
    await scene.run(EVERY_KIND(scene.a));
    await scene.cluster.timers.until(isLost, 10 * BATCH_DELAY_MS, 'the batch');
    keep();
    scene.cluster.network.heal();
    await deliver();
    await scene.checkTree(scene.b, AFTER_EVERY_KIND);
  });

  it('bring their blocks again', async (t) => {
    const { scene, deliver, end } = await begin(t);
    await end(put('d/n', LARGE));
    await scene.expire();
    collectGarbage(scene.cluster.machine);
    scene.blocks.clear();
    await deliver();
    await scene.checkTree(scene.b, { ...START, 'd/n': LARGE });
  });

  it('name inodes by the numbers of the cluster, after an earlier replay has changed them', async (t) => {
    const { scene, deliver, end } = await begin(t);
    await scene.cutOff(put('d/n', 'one'));
    await scene.expire();
    await scene.heal();
    for (let i = 0; scene.a.meta.stats().delegations === 0; i++) await scene.run(scene.a.put(`d/${i}`, ''));
    await scene.run(scene.a.tree());
    await end(append('d/n', ' two'));
    await deliver();
    assert.equal((await scene.run(scene.b.tree()))['d/n'], 'one two');
  });

  it('lose nothing, and append nothing twice, if their replay is cut off after any commit', async (t) => {
    for (let commits = 1, isCut = () => true; isCut(); commits++) {
      const { scene, deliver, end, endings } = await begin(t);
      await end(all(append('d/f', '+'), put('d/1', 'one'), put('d/2', 'two')));
      isCut = scene.loseAnswer(commits);
      await deliver();
      assert.deepEqual(endings(), isCut() ? ['.begun'] : []);
      scene.cluster.network.heal();
      await deliver();
      const contents = new Set(Object.values(await scene.run(scene.b.tree())));
      contents.delete('');
      assert.deepEqual(contents, new Set(['old+', 'other', 'one', 'two']), `cut after ${commits}`);
      assert.deepEqual(endings(), []);
    }
  });

  it('are kept as copies after a recovery of the cluster', async (t) => {
    const { scene, deliver, end } = await begin(t);
    await end(all(put('d/n', 'A'), append('d/f', 'A')));
    await scene.recover();
    await scene.cluster.timers.advance(5_000);
    await deliver();
    await scene.checkTree(scene.b, { ...START, 'recovered!/d/n': 'A', 'recovered!/d/f': 'oldA' });
  });

  it('wait for a mount of their cluster that has the same rights', async (t) => {
    const { scene, deliver, end, folder, endings, logger } = await begin(t);
    const kept = await end(put('d/n', 'A'));
    const rights = ClientRights.decode(new Uint8Array());
    await deliver({ clusterId: 'other' });
    assert.ok(JSON.stringify(logger.lines).includes(kept), 'the log names the file');
    await deliver({ rights: { ...rights, readOnly: true } });
    await deliver({ rights: { ...rights, subtree: { ino: 2, path: '/d' } } });
    await deliver({ rights: { ...rights, squash: { uid: 1, gid: 1 } } });
    const [file] = listUnsent(folder);
    const unsent = readUnsent(file!);
    rmSync(file!.path);
    for (const other of [{ identity: 'other' }, { index: 1e9 }]) {
      writeUnsent(folder, { ...unsent, cluster: { ...unsent.cluster!, ...other } }, new Date());
    }
    await deliver();
    await scene.checkTree(scene.b, START);
    assert.deepEqual(endings(), ['.unsent', '.unsent']);
  });

  it('open as version 1 of the format has written them', async (t) => {
    const { scene, deliver, folder, endings } = await begin(t);
    const bytes = gunzipSync(readFileSync(path.join(REPOSITORY, 'test/fixtures/unsent-1.gz')));
    writeFileSync(path.join(folder, 'old.unsent'), bytes);
    // The blocks of the file were never stored in this cluster.
    await scene.run(scene.b.put('d/g', 'other'));
    collectGarbage(scene.cluster.machine);
    await deliver();
    await scene.checkTree(scene.b, { ...START, 'd/sub/moved': 'one two', 'd/large': LARGE });
    assert.deepEqual(endings(), []);
  });

  const obstacles: Record<string, (file: string) => unknown> = {
    'a byte is wrong': (file) => writeFileSync(file, readFileSync(file).fill(7, 40, 41)),
    'the file is cut': (file) => writeFileSync(file, readFileSync(file).subarray(0, 10)),
    'others may write to the folder': (file) => chmodSync(path.dirname(file), 0o777),
    'another mount is storing them': (file) => lockFile(file.replace(/unsent$/, 'lock')),
  };
  for (const [what, obstruct] of Object.entries(obstacles)) {
    it(`stay, with a line in the log, if ${what}`, async (t) => {
      const { scene, deliver, end, endings, logger } = await begin(t);
      obstruct(await end(put('d/n', 'A')));
      await deliver();
      await scene.checkTree(scene.b, START);
      assert.deepEqual([endings().includes('.unsent'), logger.lines.length], [true, 1]);
    });
  }

  it('stay in the mount if the folder cannot be written', async (t) => {
    const { scene, keep, folder } = await begin(t);
    await scene.cutOff(put('d/n', 'A'));
    chmodSync(folder, 0o777);
    assert.throws(keep, /must belong to this user/);
    await scene.heal();
    await scene.check({ ...START, 'd/n': 'A' });
  });
});
