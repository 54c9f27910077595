import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { msOfInstant } from '../../../src/base/instant.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { LAST_BACKUPS_MAX, readLastBackups } from '../../../src/core/namespace/last-backups.ts';
import { HistorySite } from '../../support/meta/history-site.ts';

const note = (client: MetaClient, path: string, timeMs: number): Promise<void> =>
  client.versions.noteBackup({ path, timeMs, files: 1, bytes: 2 });

const noted = async ({ cluster }: HistorySite): Promise<[string, number][]> =>
  (await readLastBackups(cluster.leader!.replica.state)).backups.map(({ path, timeMs }) => [path, timeMs]);

describe('the last backups of a cluster', () => {
  it('are one for each directory, and those of homes never push out that of the tree', () =>
    HistorySite.run(async (site) => {
      await note(site.admin, '/', 1);
      await note(site.admin, '/', 2);
      for (let i = 1; i <= LAST_BACKUPS_MAX; i++) await note(site.admin, `/home/u${i}`, 10 + i);
      const all = await noted(site);
      assert.equal(all.length, LAST_BACKUPS_MAX);
      assert.deepEqual(
        [all[0], all[1], all.at(-1)],
        [
          ['/', 2],
          ['/home/u16', 26],
          ['/home/u2', 12],
        ],
      );
    }));

  it('take the word of a client only for its own directory, and not for the future', () =>
    HistorySite.run(async (site) => {
      await site.make('/alice/');
      await note(await site.clientWith('alice', '/alice'), '/', 2 ** 50);
      const [[path, timeMs] = ['', 0]] = await noted(site);
      assert.equal(path, '/alice');
      assert.ok(timeMs <= msOfInstant(site.cluster.timers.wallTime()));
      await assert.rejects(note(await site.clientWith('reader', '/alice', true), '/', 1), /may only read/);
    }));
});
