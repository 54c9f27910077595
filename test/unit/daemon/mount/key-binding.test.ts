import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import {
  checkMountOfKey,
  checkOptionsOfKey,
  squashesOf,
  squashOfKey,
} from '../../../../src/daemon/mount/key-binding.ts';
import { parseMountOptions, squashOf } from '../../../../src/daemon/mount/options/parse.ts';
import type { ClientRights } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { CliError } from '../../../../src/text/cli-error.ts';
import { bytes, Cluster, USER } from '../../../support/mount/vfs-fixture.ts';

const ROOT: ClientRights = { name: 'a', keyId: '', readOnly: false, added: undefined };
const MACHINE: ClientRights = { ...ROOT, rootSquash: true };
const PERSON: ClientRights = { ...ROOT, squash: { uid: 1001, gid: 100 }, groups: { all: [7] } };

/** The refused option, or `ok`. */
function verdict(rights: ClientRights | undefined, options: string): string {
  try {
    checkOptionsOfKey(squashOfKey(rights), parseMountOptions(options));
    return 'ok';
  } catch (error) {
    assert.ok(error instanceof CliError);
    return /cannot have (\S+),/.exec(error.message)?.[1] ?? error.message;
  }
}

describe('the key of a mount', () => {
  it('refuses each option that asks for another user', () => {
    const table = [
      ['', 'ok', 'ok'],
      ['root_squash', 'ok', 'ok'],
      ['all_squash', 'ok', 'ok'],
      ['no_root_squash', 'no_root_squash', 'no_root_squash'],
      ['no_all_squash', 'ok', 'no_all_squash'],
      ['root_squash,anonuid=0', 'anonuid=0', 'anonuid=0'],
      ['root_squash,anongid=0', 'anongid=0', 'anongid=0'],
      ['all_squash,anonuid=1001,anongid=100', 'anonuid=1001', 'ok'],
    ] as const;
    for (const [options, ofMachine, ofPerson] of table) {
      const verdicts = [undefined, ROOT, MACHINE, PERSON].map((rights) => verdict(rights, options));
      assert.deepEqual(verdicts, ['ok', 'ok', ofMachine, ofPerson], options);
    }
  });

  it('shows a person no directory below a closed one, also if the leader does not check that', async () => {
    const { vfs, meta: tree } = new Cluster().mount();
    const home = (await vfs.mkdir(USER, ROOT_INO, bytes('home'), 0o700)).ino as Ino;
    const inner = (await vfs.mkdir(USER, home, bytes('inner'), 0o777)).ino as Ino;
    const steps = [
      { name: 'home', ino: home },
      { name: 'inner', ino: inner },
    ];
    const check = (rights: ClientRights, depth: number): Promise<void> =>
      checkMountOfKey({ rights, tree }, parseMountOptions(''), 'devfuse', steps.slice(0, depth));
    await assert.rejects(check(PERSON, 2), /may not enter \/home in the cluster/);
    await check(PERSON, 1);
    await check(MACHINE, 2);
  });

  it('holds against the options of a running mount when its rights change', () => {
    const client = { presentRights: ROOT };
    const under = (options: string) => squashesOf(client, squashOf(parseMountOptions(options)));
    const [root, all] = [under('root_squash,anonuid=0'), under('all_squash,anonuid=1001,anongid=100')];
    assert.deepEqual([root().ofKey, root().ofOptions?.uid], [undefined, 0]);
    client.presentRights = MACHINE;
    assert.deepEqual(root(), { ofKey: { users: 'root', uid: 65_534, gid: 65_534 }, ofOptions: undefined });
    assert.deepEqual(all().ofOptions, { users: 'all', uid: 65_534, gid: 65_534 });
    client.presentRights = PERSON;
    assert.deepEqual([all().ofKey?.users, all().ofOptions?.groups], ['person', [7]]);
    assert.equal(all(), all());
  });
});
