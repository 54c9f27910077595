import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { SyncPartner, WrongPartner } from '../../../../src/daemon/sync/sync-partner.ts';

const folder = mkdtempSync(path.join(tmpdir(), 'ringfs-partner-'));
after(() => rmSync(folder, { recursive: true }));
const stamp = { identity: 'a', epoch: '', level: 2, index: 100 };
const partner = (name: string, directory = '/d') =>
  new SyncPartner(path.join(folder, name), folder, { clusterId: 'c', directory });

describe('the partner of a synced folder', () => {
  it('continues only in the history that the last sync has seen', () => {
    partner('one').record(stamp);
    const again = partner('one');
    assert.ok(again.continuesIn({ ...stamp, index: 101 }));
    assert.ok(!again.continuesIn({ ...stamp, index: 99 }));
    assert.ok(!again.continuesIn({ ...stamp, epoch: 'x', index: 2 ** 40 }));
    assert.throws(() => again.continuesIn({ ...stamp, identity: 'b' }), WrongPartner);
    assert.throws(() => partner('one', '/other').continuesIn(stamp), WrongPartner);
    again.record({ ...stamp, epoch: 'x' });
    assert.ok(again.continuesIn({ ...stamp, epoch: 'x' }));
    assert.ok(!again.continuesIn(stamp));
  });

  it('is refused with the name of its file if that is damaged', () => {
    for (const text of ['', '{"format":1,"clu', '{"format":1}', 'null']) {
      writeFileSync(path.join(folder, 'bad'), text);
      assert.throws(() => partner('bad').continuesIn(stamp), {
        name: 'WrongPartner',
        message: /\/bad is damaged/,
      });
    }
  });

  it('that 0.1.0 has written continues in its upgraded cluster, and in no recovered or new one', () => {
    writeFileSync(path.join(folder, 'old'), '{"format":1,"clusterId":"c","directory":"/d"}\n');
    const upgraded = { ...stamp, identity: 'made-1.0' };
    const continues = [undefined, upgraded, { ...upgraded, epoch: 'x' }, stamp].map((each) =>
      partner('old').continuesIn(each),
    );
    assert.deepEqual(continues, [true, true, false, false]);
  });
});
