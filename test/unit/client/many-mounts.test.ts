import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LOCK_END_MAX } from '../../../src/core/namespace/locks/ranges.ts';
import type { PathUser } from '../../support/mount/path-user.ts';
import { type Team, withTeam } from '../../support/mount/team.ts';
import { ROOT } from '../../support/mount/vfs-fixture.ts';

const WRITERS = 24;
const JOBS = 100;
const outputOf = (writer: number): string => `shared/${10 + writer}`;

/** Each mount but the first makes a directory, and has a pending change there. */
async function writeOutputs({ users: [, ...writers] }: Team): Promise<void> {
  const write = async (writer: PathUser, i: number): Promise<void> => {
    await writer.mkdir(outputOf(i));
    for (const name of 'abc') await writer.put(`${outputOf(i)}/${name}`, name);
  };
  await Promise.all(writers.map(write));
}

describe('directories that each have another holder', () => {
  it('are borrowed side by side in a walk', () =>
    withTeam(1 + WRITERS, async (team) => {
      const { cluster, users } = team;
      await writeOutputs(team);
      const looks = cluster.count('looked');
      let waits = 0;
      for (let i = 0; i < WRITERS; i++) {
        const startMs = cluster.timers.nowMs();
        assert.equal((await users[0].stat(outputOf(i))).size, 3);
        if (cluster.timers.nowMs() > startMs) waits++;
      }
      assert.ok(looks() >= WRITERS - 1 && waits <= WRITERS / 2, `${waits} waits for ${looks()} looks`);
    }));

  it('are mostly left alone by a program that watches two of them', () =>
    withTeam(1 + WRITERS, async (team) => {
      const [reader, ...writers] = team.users;
      await writeOutputs(team);
      const looks = team.cluster.count('looked');
      for (let round = 1; round <= 6; round++) {
        for (const i of [3, 4]) await reader.stat(outputOf(i));
        await team.cluster.timers.sleep(500);
        await Promise.all(writers.map((writer, i) => writer.put(`${outputOf(i)}/${round}`, 'x')));
      }
      assert.ok(looks() <= 6 * 5, `${looks()} looks`);
    }));
});

it('readers that come together share one look', () =>
  withTeam(5, async ({ cluster, users: [writer, ...readers] }) => {
    for (const name of 'abcd') await writer.put(`shared/${name}`, name);
    const looks = cluster.count('looked');
    const sizes = await Promise.all(readers.map(async (reader) => (await reader.stat('shared')).size));
    assert.deepEqual([sizes, looks()], [[4, 4, 4, 4], 1]);
  }));

describe('mounts that wait for one lock', () => {
  const request = { owner: 1n, flock: true, first: 0n, last: LOCK_END_MAX, pid: 1 };
  for (const mounts of [3, 5]) {
    it(`leave its queue and take turns, if they are ${mounts}`, () =>
      withTeam(mounts, async ({ cluster, users }) => {
        for (const name of ['lock', 'count']) await users[0].put(`shared/${name}`, '0');
        const count = async (user: PathUser): Promise<void> => {
          const { ino, handle } = await user.open('shared/lock');
          for (let i = 0; i < JOBS; i++) {
            await user.vfs.setlk(ROOT, ino, handle, { ...request, type: 'write' }, true);
            await user.put('shared/tmp', String(Number(await user.cat('shared/count')) + 1));
            await user.mv('shared/tmp', 'shared/count');
            await user.vfs.setlk(ROOT, ino, handle, { ...request, type: 'unlock' }, false);
            await cluster.timers.sleep(1);
          }
        };
        const commits = cluster.count('commit');
        await Promise.all(users.map(count));
        assert.equal(await users[0].cat('shared/count'), String(mounts * JOBS));
        assert.ok(commits() < mounts * JOBS, `${commits()} commits`);
      }));
  }
});
