import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { matcher } from '../../../../src/cli/commands/files/find.ts';
import type { FindFlags } from '../../../../src/cli/definitions/files.ts';
import type { FileInfo } from '../../../../src/client/files/file-info.ts';
import { flagsOf, refusedLine } from '../../../support/cli/command-line.ts';

const NOW = new Date('2026-06-01T12:00:00Z');
const file = (name: string, info: Partial<FileInfo> = {}): FileInfo & { name: string } => ({
  type: 'file',
  size: 10,
  allocatedBytes: 10,
  mode: 0o644,
  uid: 0,
  gid: 0,
  links: 1,
  ino: 2,
  modified: NOW,
  changed: NOW,
  version: '2-1',
  name,
  ...info,
});

/** Whether `ringfs find / ARGS` shows the file. */
const finds = (args: string, found: FileInfo & { name: string }, newerThan?: Date): boolean =>
  matcher(flagsOf<FindFlags>('find', '/', ...args.split(' ')), NOW, newerThan)(found);

describe('the tests of ringfs find', () => {
  it('know names as fnmatch does, with one dash or two', () => {
    assert.equal(finds('-name *.log', file('.a.log')), true);
    assert.equal(finds('--name *.log', file('a.LOG')), false);
    assert.equal(finds('-iname [ab].l?g', file('A.LOG')), true);
    assert.equal(finds('-name {a,b}', file('a')), false);
    assert.equal(finds('-name !a', file('b')), false);
  });

  it('round sizes up to whole units', () => {
    assert.equal(finds('-size 1M', file('a', { size: 1 })), true);
    assert.equal(finds('-size +1M', file('a', { size: 2 ** 20 })), false);
    assert.equal(finds('-size +1M', file('a', { size: 2 ** 20 + 1 })), true);
    assert.equal(finds('-size -1M', file('a', { size: 1 })), false);
    assert.equal(finds('-size 10c', file('a')), true);
  });

  it('combine type, age and emptiness', () => {
    const old = file('old', { modified: new Date('2026-05-20T12:00:00Z'), size: 0 });
    assert.equal(finds('-type f -mtime +7 -empty', old), true);
    assert.equal(finds('-type d,l', old), false);
    assert.equal(finds('-mtime -7', old), false);
    assert.equal(finds('-type f', old, NOW), false);
  });

  it('are refused with an example', () => {
    assert.throws(() => finds('-size 1X', file('a')), refusedLine(/such as \+100M/));
    assert.throws(() => finds('-type x', file('a')), refusedLine(/f for files/));
  });
});
