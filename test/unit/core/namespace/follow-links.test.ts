import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { SAVE_SEC_MAX, WRITTEN_SEC_MAX } from '../../../../src/core/namespace/follow-links.ts';
import { LINKS_KEY } from '../../../../src/core/namespace/keys.ts';
import { LEVEL, rowsVersionOf } from '../../../../src/core/namespace/level.ts';
import { LINKS } from '../../../../src/core/namespace/rows.ts';
import type { Op } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { NamespaceFixture } from '../../../support/namespace/namespace-fixture.ts';
import * as ops from '../../../support/namespace/namespace-ops.ts';

const [MAKER, OWNER, OTHER] = [1001, 1002, 1003];
const KEY_ID = '1'.repeat(32);

/**
 * Runs steps such as `mv f f~` in the top directory, where a link leads to the file `f`. Each step
 * is a commit. Returns the name of the link's file, and whether that is still the first inode.
 */
function after(steps: string, level: number = LEVEL.followingLinks): string {
  const site = new NamespaceFixture({}, undefined, rowsVersionOf(level));
  const make = (name: string, uid = OWNER, mode = 0o644): Op =>
    ops.makeNode(1, name, ops.REG | mode, { uid });
  const first = site.ino(make('f'));
  const client = { name: 'alice', keyId: KEY_ID, readOnly: false, added: undefined };
  site.machine.apply({ body: { $case: 'setClient', value: { client } } });
  const follows = { at: { parent: 1, name: ops.bytes('f') }, owner: OWNER, makerUid: MAKER };
  const target = { ino: first, isDirectory: false, path: ops.bytes('/f'), follows };
  const add = { ...target, id: '1'.repeat(16), maker: 'alice', keyId: KEY_ID, createdSec: 0, expiresSec: 9 };
  site.machine.apply({ body: { $case: 'changeLinks', value: { nowSec: 0, revoke: [], add } } });
  const rename = (from: string, to: string, flags = 0): Op => ops.rename(1, from, 1, to, flags);
  const commands: Record<string, (a: string, b: string, c: string) => unknown> = {
    new: (name, uid) => site.ok(make(name, Number(uid || OWNER))),
    private: (name) => site.ok(make(name, OWNER, 0o600)),
    mv: (from, to, uid) => site.commit([rename(from, to)], { uid: Number(uid || OWNER) }),
    swap: (from, to) => site.ok(rename(from, to, ops.RENAME_FLAGS.exchange)),
    rm: (name) => site.ok(ops.unlink(1, name)),
    ln: (from, to) => site.ok(ops.link(site.entry(1, from)!, 1, to)),
    symlink: (name) => site.ok(ops.symlink(1, name, 'elsewhere')),
    write: (name) => site.ok(ops.write(site.entry(1, name)!, [ops.inline(0, 'x')])),
    upload: (name) => site.ok(ops.unlink(1, name), make(name)),
    restore: (name, aside) => site.ok(rename(name, aside), make(name)),
    wait: (seconds) => {
      site.now += Number(seconds);
    },
  };
  const names = new Set(['f']);
  for (const step of steps.split('; ')) {
    const [command = '', a = '', b = '', c = ''] = step.split(' ');
    site.now++;
    commands[command]!(a, b, c);
    names.add(a).add(b);
  }
  const { ino } = LINKS.decode(site.machine.store.getSync(LINKS_KEY)!).links[0]!;
  const name = [...names].find((each) => site.entry(1, each) === ino);
  return name === undefined ? 'lost' : `${ino === first ? 'old' : 'new'} ${name}`;
}

const LONG = WRITTEN_SEC_MAX + 1;

describe('a link to a file', () => {
  const cases: readonly (readonly [string, string, string])[] = [
    ['follows an upload', 'upload f; upload f', 'new f'],
    ['follows sed -i', 'new t; mv t f', 'new f'],
    ['follows a save that has taken long', `new t; wait ${LONG}; write t; mv t f`, 'new f'],
    ['follows a save by its maker, and then by root', `new t ${MAKER}; mv t f; new t 0; mv t f`, 'new f'],
    ['follows a save through a private file', 'private t; mv t f', 'new f'],
    ['follows vim', 'mv f f~; new f; rm f~', 'new f'],
    ['follows Emacs, which keeps its backup', 'mv f f~; new f; mv f f~; new f', 'new f'],
    ['follows sed -i.bak', 'new t; mv f f.bak; mv t f', 'new f'],
    ['follows a backup by a hard link', 'ln f g; new t; mv t f', 'new f'],
    ['follows Office', 'new t; mv f u; mv t f; rm u', 'new f'],
    ['follows a program that removes the old file first', 'new t; rm f; mv t f', 'new f'],
    ['follows an exchange', 'new t; swap t f; rm t', 'new f'],
    ['follows a restore', 'restore f f.replaced-2027-01-01T00.00.00Z', 'new f'],
    ['follows a rename, and then a save', `mv f g; wait ${LONG}; mv g g~; new g; rm g~`, 'new g'],
    ['follows a save that is taken back', 'mv f f~; mv f~ f; upload f', 'new f'],
    ['stays with a renamed file whose name is used again', 'mv f g; new f; upload f', 'old g'],
    ['stays with a backup whose name is used later', `mv f f~; wait ${SAVE_SEC_MAX}; new f`, 'old f~'],
    ['stays with a backup whose name another user takes', `mv f f~; new f ${OTHER}`, 'old f~'],
    ['stays in an exchange with an old file', `new g; wait ${LONG}; swap g f`, 'old g'],
    ['stays if another name of its file is saved', 'ln f g; upload g', 'old f'],
    [
      'is lost with a renamed file that is removed later',
      `mv f g; new f; wait ${SAVE_SEC_MAX}; rm g`,
      'lost',
    ],
    ['is lost if the new file has left the name', 'mv f g; new f; mv f h; rm g', 'lost'],
    ['is lost to a new file after a removal', 'rm f; new f; upload f', 'lost'],
    ['is lost to a file that is written after a removal', 'rm f; new t; mv t f', 'lost'],
    ['is lost to a file that comes later', `new t; rm f; wait ${SAVE_SEC_MAX}; mv t f`, 'lost'],
    ["is lost to another user's file, for good", `new t ${OTHER}; mv t f; upload f`, 'lost'],
    ['is lost to an old file, also after a rename', `new g; wait ${LONG}; mv g h; mv h f`, 'lost'],
    ['is lost to a private file that another user moves', `private g; mv g f ${OTHER}`, 'lost'],
    ['is lost to a further name of a file', 'new g; ln g t; mv t f', 'lost'],
    ['is lost to a symbolic link', 'symlink t; mv t f', 'lost'],
  ];
  for (const [what, steps, wanted] of cases) it(what, () => assert.equal(after(steps), wanted));

  it('keeps its inode below level 7, as a replica of the last release computes it', () => {
    assert.equal(after('upload f', LEVEL.people), 'lost');
  });
});
