import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Backup, timeOf } from '../../../src/backup/manifests.ts';
import { Retention, type Rotation } from '../../../src/backup/retention.ts';
import { instantOfMs } from '../../../src/base/instant.ts';
import { BackupManifest } from '../../../src/gen/ringfs/v1/backup.ts';

const DAY_MS = 86_400_000;
const ROTATION = { days: 3, weeks: 2, months: 3, zone: 'UTC' };
const BLANK = { ...BackupManifest.decode(new Uint8Array()), path: '/', identity: 'one' };

const backupAt = (ms: number, more = {}): Backup => ({
  ...{ ...BLANK, id: String(ms), time: instantOfMs(ms), orderMs: ms },
  ...{ sums: { files: 1, directories: 1, bytes: 1 }, ...more },
});

function kept(backups: Backup[], rotation: Rotation = ROTATION) {
  const removed = new Retention({ newest: 1, rotation }, backups.at(-1)!.orderMs).removedOf(backups);
  return backups.filter((each) => !removed.has(each));
}

const dates = (backups: Backup[]) => backups.map((each) => new Date(timeOf(each)).toISOString().slice(0, 13));
const at = (...times: string[]) => times.map((time) => backupAt(Date.parse(`${time}:00Z`)));

describe('a rotation of backups', () => {
  const nightly = Array.from({ length: 100 }, (_, day) =>
    backupAt(Date.parse('2026-10-07T02:00Z') + day * DAY_MS),
  );

  it('keeps the last of each day, week and month, whether it prunes each night or once', () => {
    const expected = [
      '2026-11-30T02',
      '2026-12-31T02',
      '2027-01-10T02',
      '2027-01-12T02',
      '2027-01-13T02',
      '2027-01-14T02',
    ];
    assert.deepEqual(dates(kept(nightly)), expected);
    let left: Backup[] = [];
    for (const next of nightly) left = kept([...left, next]);
    assert.deepEqual(dates(left), expected);
  });

  it('counts only the days that have a backup', () => {
    const backups = at('2020-01-01T02', '2020-01-02T02', '2020-01-03T02', '2027-01-01T02');
    assert.deepEqual(kept(backups, { ...ROTATION, weeks: 0, months: 0 }), backups.slice(1));
  });

  it('has the days of its zone', () => {
    const backups = at('2027-01-01T13', '2027-01-01T16', '2027-01-09T02');
    assert.deepEqual(kept(backups, { ...ROTATION, zone: 'Asia/Tokyo' }), backups);
    assert.deepEqual(kept(backups), backups.slice(1));
  });

  it('keeps the backup of the morning after one that saves a mistake', () => {
    const backups = at('2027-01-09T02', '2027-01-09T11', '2027-01-09T12');
    assert.deepEqual(kept(backups), backups);
  });

  it('replaces no backup by empty ones', () => {
    const empty = { sums: { files: 0, directories: 1, bytes: 0 } };
    const backups = nightly.map((each, day) => (day === 0 ? each : backupAt(each.orderMs, empty)));
    assert.equal(kept(backups)[0], backups[0]);
  });
});
