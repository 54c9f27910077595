import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import {
  chmodSync,
  chownSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { MIB } from '../../src/base/limits.ts';
import { ACL_ACCESS_NAME, formatAcl } from '../../src/core/namespace/posix-acl.ts';
import { setXattr } from '../../src/io/os/file-calls.ts';
import { localList } from '../../src/io/os/local-rights.ts';
import { acl } from '../support/namespace/acls.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { ringfs, TestCluster } from '../support/processes/test-cluster.ts';

useCommandThread();

/** The owner and one more user may write. The group may do nothing, although the mask allows it. */
const SHARED = formatAcl(acl('u::rwx,u:1002:rwx,g::---,m::rwx,o::---'));

const share = (file: string): void => setXattr(Buffer.from(file), ACL_ACCESS_NAME, SHARED);

function rights(file: string): string {
  const { mode, uid, gid } = statSync(file);
  const list = localList(Buffer.from(file));
  const kind = list === undefined ? 'plain' : Buffer.from(list).equals(SHARED) ? 'shared' : 'changed';
  return `${(mode & 0o7777).toString(8)} ${kind}${uid === 1001 ? ` of ${uid}:${gid}` : ''}`;
}

function write(file: string, content: string, mode?: number): string {
  mkdirSync(path.dirname(file), { recursive: true });
  writeFileSync(file, content);
  if (mode !== undefined) chmodSync(file, mode);
  return file;
}

describe('a copy between the cluster and a local disk', () => {
  let cluster: TestCluster;
  const local = mkdtempSync(path.join(tmpdir(), 'ringfs-rights-'));
  before(async () => {
    cluster = await TestCluster.startSingle();
  });
  after(async () => {
    await cluster.remove();
    rmSync(local, { recursive: true });
  });

  function run(...args: string[]): void {
    const { status, stderr } = ringfs(...args, '--data', cluster.data);
    assert.equal(status, 0, stderr);
  }

  const here = (name: string): string => path.join(local, name);
  const there = (name: string): string => cluster.path(name);
  const WAYS = [
    { command: ['put'], from: here, to: there },
    { command: ['get'], from: there, to: here },
    { command: ['cp', '-r'], from: there, to: there },
  ];
  for (const { command, from, to } of WAYS) {
    const [name] = command;
    const copy = (source: string, target: string): void =>
      run(
        ...command,
        from === here ? here(source) : `//${source}`,
        to === here ? here(target) : `//${target}`,
      );

    it(`by ${name} has the access lists of its source`, () => {
      share(write(from(`${name}-tree/file`), 'new'));
      share(from(`${name}-tree`));
      copy(`${name}-tree`, `${name}-copy`);
      assert.deepEqual([to(`${name}-copy`), to(`${name}-copy/file`)].map(rights), [
        '770 shared',
        '770 shared',
      ]);
    });

    it(`by ${name} changes no right of a file that exists, also when it is repeated`, () => {
      write(from(`${name}-new`), 'new', 0o644);
      const targets = [`${name}-listed`, `${name}-private`, `${name}-common`];
      share(write(to(targets[0]!), 'old'));
      write(to(targets[1]!), 'old', 0o600);
      write(to(targets[2]!), 'old', 0o664);
      if (process.getuid?.() === 0) chownSync(to(targets[2]!), 1001, 5000);
      const old = targets.map((target) => rights(to(target)));
      for (const target of [...targets, ...targets]) copy(`${name}-new`, target);
      assert.deepEqual(
        targets.map((target) => rights(to(target))),
        old,
      );
      for (const target of targets) assert.equal(readFileSync(to(target), 'utf8'), 'new');
    });
  }

  it('reaches all names of a file, and counts once in a quota', () => {
    const [old, fresh] = [randomBytes(5 * MIB), randomBytes(3 * MIB)].map((data) => data.toString('hex'));
    const link = there('limited/link');
    linkSync(write(there('limited/file'), old!), link);
    run('quota', 'set', '//limited', '--bytes', '12M');
    assert.ok(readFileSync(link, 'utf8') === old);
    run('put', write(here('fresh'), fresh!), '//limited/file');
    assert.ok(readFileSync(link, 'utf8') === fresh);
    const refused = ringfs(
      'put',
      write(here('large'), old! + fresh!),
      '//limited/file',
      '--data',
      cluster.data,
    );
    assert.match(refused.stderr, /quota/);
    assert.ok(readFileSync(link, 'utf8') === fresh);
  });

  for (const [name, listed, other] of [
    ['up', here, there],
    ['down', there, here],
  ] as const) {
    const sync = (): void => run('sync', here(name), `//${name}`);
    const both = (file: string): string[] =>
      [listed, other].map((side) => rights(side(path.join(name, file))));

    it(`by a sync ${name} gets no mask as the rights of its group`, () => {
      share(write(listed(`${name}/sub/file`), 'old'));
      for (const directory of [`${name}/sub`, name]) share(listed(directory));
      sync();
      sync();
      for (const file of ['', 'sub', 'sub/file']) assert.deepEqual(both(file), ['770 shared', '700 plain']);
    });

    it(`by a sync ${name} does not bring its narrower mode back`, () => {
      write(other(`${name}/sub/file`), 'the new one');
      sync();
      assert.equal(readFileSync(listed(`${name}/sub/file`), 'utf8'), 'the new one');
      assert.deepEqual(both('sub/file'), ['770 shared', '700 plain']);
      chmodSync(other(`${name}/sub/file`), 0o600);
      sync();
      assert.deepEqual(both('sub/file'), ['670 changed', '600 plain']);
    });

    it(`by a sync ${name} does not undo a chmod of the other side`, () => {
      write(listed(`${name}/plain`), 'old', 0o644);
      sync();
      chmodSync(listed(`${name}/plain`), 0o600);
      write(other(`${name}/plain`), 'the new one');
      sync();
      assert.deepEqual(both('plain'), ['600 plain', '600 plain']);
    });
  }
});
