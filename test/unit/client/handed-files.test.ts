import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { HistorySite } from '../../support/meta/history-site.ts';
import { type Team, withTeam } from '../../support/mount/team.ts';
import { bytes, ROOT } from '../../support/mount/vfs-fixture.ts';

const JOBS = 34;
const WARM_JOBS = 30;

/** The requests of each kind that one job takes, once it has become a habit. */
async function costOf({ cluster, users }: Team, kinds: string[], job: (name: string) => Promise<unknown>) {
  const repeat = async (from: number, jobs: number): Promise<void> => {
    for (let i = from; i < from + jobs; i++) {
      await job(`shared/${i}`);
      await cluster.timers.sleep(60);
    }
    await users[0].meta.durable();
  };
  await repeat(0, WARM_JOBS);
  const counts = kinds.map((kind) => cluster.count(kind));
  await repeat(WARM_JOBS, JOBS);
  return Object.fromEntries(kinds.map((kind, i) => [kind, Math.round(counts[i]!() / JOBS)]));
}

describe('a new file that another mount takes', () => {
  for (const [how, changes, isMoved, expected] of [
    ['written', 0, false, { commit: 3, looked: 0 }],
    ['written and renamed', 0, true, { commit: 4, looked: 0 }],
    ['written, given its mode, and renamed', 2, true, { commit: 5, looked: 1 }],
  ] as const) {
    it(`is delegated only where that saves commits, if it is ${how}`, () =>
      withTeam(2, async (team) => {
        const [writer, reader] = team.users;
        const cost = await costOf(team, ['commit', 'looked'], async (name) => {
          const first = isMoved ? 'shared/tmp' : name;
          await writer.put(first, name);
          for (let i = 0; i < changes; i++) await writer.chmod(first, 0o600 + i);
          if (isMoved) await writer.mv(first, name);
          assert.equal(await reader.cat(name), name);
          await reader.rm(name);
        });
        assert.deepEqual(cost, expected);
      }));
  }

  it('comes with one request, beside that for its directory', () =>
    withTeam(2, async (team) => {
      const [writer, reader] = team.users;
      const cost = await costOf(team, ['getAttr', 'getChunks', 'readDir', 'lookup'], async (name) => {
        await writer.put(name, name);
        assert.equal(await reader.cat(name), name);
      });
      assert.deepEqual(cost, { getAttr: 1, getChunks: 1, readDir: 0, lookup: 0 });
    }));
});

describe('a file that another mount keeps changing', () => {
  it('is read with one request, and without its layout once a program only asks for its size', () =>
    withTeam(2, async (team) => {
      const [writer, reader] = team.users;
      const costBy = (check: (content: string) => Promise<void>) =>
        costOf(team, ['getAttr', 'getChunks', 'readDir'], async (content) => {
          for (const name of ['a', 'b']) await writer.put(`shared/${name}`, content);
          await check(content);
        });
      const read = await costBy(async (content) => assert.equal(await reader.cat('shared/b'), content));
      assert.deepEqual(read, { getAttr: 0, getChunks: 1, readDir: 0 });
      const stat = await costBy(async ({ length }) =>
        assert.equal((await reader.stat('shared/b')).size, length),
      );
      assert.deepEqual(stat, { getAttr: 1, getChunks: 0, readDir: 0 });
    }));

  it('needs no layout, and so no block node, for the stat of a client with a path', () =>
    HistorySite.run(async (site) => {
      await site.make('/d/', '/d/f');
      const [guest, ino] = [await site.clientWith('guest', '/d'), await site.ino('/d/f')];
      for (const content of ['a', 'bb', 'ccc']) {
        await site.write('/d/f', content);
        const layouts = site.cluster.count('getChunks');
        assert.deepEqual([(await guest.getattr(ino)).size, layouts()], [content.length, 0]);
        await guest.getChunks(ino, 0, 1);
      }
    }));

  it('stays delegated beside other such files', () =>
    withTeam(2, async (team) => {
      const [writer, reader] = team.users;
      const logs = ['shared/a', 'shared/b', 'shared/c', 'shared/d'];
      const cost = await costOf(team, ['commit'], async (name) => {
        await reader.mkdir(name);
        for (const log of logs) await writer.append(log, name);
        assert.ok((await reader.cat(logs[0]!)).endsWith(name));
      });
      assert.ok(cost.commit! < logs.length, `${cost.commit} commits`);
    }));

  it('stays lent if each change is synced', () =>
    withTeam(2, async (team) => {
      const [writer, reader] = team.users;
      const { ino, handle } = await writer.open('shared/log');
      const cost = await costOf(team, ['reclaim', 'looked'], async (content) => {
        await writer.vfs.write(ROOT, ino, handle, 0, bytes(content));
        await writer.vfs.fsync(ROOT, ino, handle, false);
        assert.equal(await reader.cat('shared/log'), content);
      });
      assert.deepEqual(cost, { reclaim: 0, looked: 0 });
    }));
});
