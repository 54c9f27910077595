import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it } from 'node:test';
import { msOfInstant } from '../../../src/base/instant.ts';
import { differenceLine } from '../../../src/cli/commands/history/diff.ts';
import { historyLines } from '../../../src/cli/commands/history/history.ts';
import { quoted } from '../../../src/cli/commands/history/session.ts';
import { mountPathOf } from '../../../src/cli/mount-paths.ts';
import { parseWhen } from '../../../src/core/namespace/history/when.ts';
import { snapshotInfo } from '../../../src/library/snapshots.ts';
import { whenText } from '../../../src/text/local-time.ts';
import { printable } from '../../../src/text/terminal-text.ts';
import { all, HistorySite } from '../../support/meta/history-site.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

describe('the commands of history', () => {
  it('print paths that a shell takes as they are', () => {
    for (const name of ['/a/b.txt', "it's", 'a b $(c) `d` *', 'line\nfeed', "\u001b[2J 'é' \\"]) {
      assert.equal(printable(quoted(name)), quoted(name));
      assert.equal(execFileSync('bash', ['-c', `printf %s ${quoted(name)}`], { encoding: 'utf8' }), name);
    }
    assert.equal(quoted('-f'), './-f');
  });

  it('print times that they take, in every zone', () => {
    const [time, before] = [new Date('2026-01-31T17:00:05.042Z'), process.env['TZ']];
    for (const zone of ['UTC', 'Asia/Kolkata', 'America/St_Johns']) {
      process.env['TZ'] = zone;
      const when = parseWhen(whenText(time));
      assert.equal(when !== undefined && 'time' in when && msOfInstant(when.time), time.getTime(), zone);
    }
    if (before === undefined) delete process.env['TZ'];
    else process.env['TZ'] = before;
  });

  it('print for each version a time that names it', () =>
    HistorySite.run(async (site) => {
      for (const text of ['a', 'bb', 'ccc']) {
        await site.later();
        await site.write('/f', text);
        await site.cluster.timers.sleep(50);
        await site.write('/other', text);
      }
      const taken = snapshotInfo(await site.admin.snapshots.take('s', '/', false)).taken;
      const times = [taken, ...(await all(site.history.versions('/f'))).map(({ time }) => time!)];
      const sizes: number[] = [];
      for (const time of times) {
        sizes.push((await site.history.restore('/f', { at: whenText(time), to: '/g', dryRun: true })).bytes);
      }
      assert.deepEqual(sizes, [3, 3, 2, 1]);
    }));

  it('follow a link that is typed with a slash', () =>
    HistorySite.run(async (site) => {
      await site.make('/v1/', '/v1/f');
      await site.commit(op.symlink(1, 'current', 'v1'));
      const from = await site.later();
      await site.write('/v1/f', 'broken');
      assert.deepEqual(await site.history.diff('/current', { from }), []);
      assert.equal((await site.history.diff('/current/', { from }))[0]?.pathText, '/v1/f');
      await site.history.restore('/current/.', { at: from, replace: true });
      await site.later();
      await site.remove('/v1');
      await site.history.undelete('/current/');
      assert.equal(await site.text('/v1/f'), '/v1/f');
    }));

  it('say what to type, and keep each name in its line', () =>
    HistorySite.run(async (site) => {
      await site.make('/d/', '/d/a\nb');
      const from = await site.later();
      await site.remove('/d/a\nb');
      const [versions, deleted] = [
        await all(site.history.versions('/d')),
        await all(site.history.deleted('/d')),
      ];
      const commands = historyLines('d/', versions, deleted).map((line) => /ringfs .*/.exec(line)?.[0] ?? '');
      const expected = [
        '',
        '',
        `ringfs restore d/ --at ${from} --replace`,
        '',
        '',
        "ringfs undelete $'d/a\\x0ab'",
      ];
      assert.deepEqual(commands, expected);
      assert.deepEqual((await site.history.diff('/d', { from })).map(differenceLine), ['removed  /d/a?b']);
    }));

  it('take paths that lead into a mount, also through a link and to what is gone', async (t) => {
    const top = realpathSync(mkdtempSync(path.join(tmpdir(), 'ringfs-paths-')));
    t.after(() => rmSync(top, { recursive: true }));
    mkdirSync(`${top}/ring/d`, { recursive: true });
    symlinkSync('ring/d', `${top}/link`);
    const mounts = `1 0 8:1 / / rw - ext4 /dev/sda rw\n2 1 0:9 /part ${top}/ring rw - fuse.ringfs a:1 rw\n`;
    const found = async (typed: string) => {
      const { path: inTree, anchor } = (await mountPathOf(typed, mounts)) ?? {};
      return [inTree, anchor?.path];
    };
    assert.deepEqual(await found(`${top}/ring`), ['/part', '/part']);
    assert.deepEqual(await found(`${top}/link/`), ['/part/d', '/part']);
    assert.deepEqual(await found(`${top}/link/gone/f`), ['/part/d/gone/f', '/part/d']);
    assert.deepEqual(await found(path.relative('.', `${top}/ring/d/../f`)), ['/part/f', '/part']);
    assert.deepEqual(await found(`${top}/link/../f`), ['/part/f', '/part']);
    for (const typed of [`${top}/link`, `${top}/ringer/f`, `/${top}/ring/f`]) {
      assert.deepEqual(await found(typed), [undefined, undefined]);
    }
  });
});
