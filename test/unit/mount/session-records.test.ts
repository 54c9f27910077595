import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { deadSessions, SessionRecord } from '../../../mount/session-records.ts';
import { isOfSameCluster } from '../../../src/client/meta/connection/session.ts';

const TICKET = { clusterId: 'c', identity: 'i', id: 7, nonce: Buffer.alloc(16, 0xab) };
const GONE = { pid: spawnSync('true').pid };

/** A folder with the record of this process, in which `changes` are made. */
function recorded(t: TestContext, changes: object = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'ringfs-sessions-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const record = new SessionRecord();
  record.set({ ...TICKET, id: 1 }, folder);
  record.set(TICKET, folder);
  const file = join(folder, readdirSync(folder).join());
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), ...changes }));
  return { folder, file, record };
}

describe('the record of a session', () => {
  it('is hidden from other users, and goes with the goodbye', (t) => {
    const { folder, file, record } = recorded(t);
    assert.equal(statSync(file).mode & 0o777, 0o600);
    record.set(undefined, folder);
    assert.deepEqual(readdirSync(folder), []);
  });

  for (const [whose, changes, tickets] of [
    ['a living process', {}, []],
    ['a process that is gone', GONE, [TICKET]],
    ['a process whose number another one has', { startTicks: 1 }, [TICKET]],
    ['a process of another container', { ...GONE, pidSpace: 'pid:[1]' }, []],
  ] as const) {
    it(`of ${whose} gives ${tickets.length} to end`, (t) => {
      const { folder } = recorded(t, changes);
      writeFileSync(join(folder, 'half-written'), '{"pid":');
      const dead = deadSessions(folder);
      assert.deepEqual(
        dead.map(({ ticket }) => ticket),
        tickets,
      );
      for (const { forget } of dead) forget();
      assert.equal(readdirSync(folder).length, 2 - tickets.length);
    });
  }

  it('belongs to no other cluster of the same name', () => {
    const others = [{}, { identity: '' }, { identity: 'j' }, { clusterId: 'd' }];
    assert.deepEqual(
      others.map((other) => isOfSameCluster(TICKET, { ...TICKET, ...other })),
      [true, true, false, false],
    );
  });
});
