import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import type { SessionLoad, SessionReport } from '../../src/admin/sessions.ts';
import { connect, type QuotaInfo } from '../../src/library/index.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { openProtocols } from '../support/processes/open-protocols.ts';
import { PeopleSite } from '../support/processes/people-site.ts';
import { ringfs, TestCluster, until } from '../support/processes/test-cluster.ts';

useCommandThread();

type UsageJson = Partial<
  Record<'users' | 'groups' | 'directories', (QuotaInfo & { name?: string | null })[]>
>;

/** Numbers that no machine has names for. */
const [ALICE, BOB] = [3_000_001, 3_000_002];
const SIZE = 90_000;

describe('who fills and who loads a cluster', () => {
  let cluster: TestCluster;
  const run = (...args: string[]) => ringfs(...args, '--data', cluster.data);
  const done = (...args: string[]): string => {
    const { status, stdout, stderr } = run(...args);
    assert.equal(status, 0, stderr);
    return stdout;
  };
  const json = <T>(...args: string[]): T => JSON.parse(done(...args, '--json')) as T;
  const sessions = (...args: string[]): SessionReport[] =>
    json<{ sessions: SessionReport[] }>('sessions', ...args).sessions;
  const as = (uid: number) => connect({ servers: cluster.addresses, uid, gid: uid });

  before(async () => {
    cluster = await TestCluster.startSingle();
    await using alice = await as(ALICE);
    await using bob = await as(BOB);
    await alice.write('/home/alice/thesis', randomBytes(3000), { parents: true });
    await bob.write('/home/bob/notes', randomBytes(2000), { parents: true });
    await bob.write('/data/results', randomBytes(4000), { parents: true });
  });
  after(() => cluster.remove());

  it('is told by usage, with the default quota', () => {
    assert.match(
      run('quota', 'set', '--default', '--bytes', '5000').stderr,
      /user 3000002 has 6000 bytes.*--force/s,
    );
    done('quota', 'set', '--default', '--bytes', '1M');
    const { users = [], directories = [] } = json<UsageJson>('usage');
    assert.deepEqual(
      users
        .slice(0, 2)
        .map(({ id, name, usedBytes, bytes, fromDefault }) => [id, name, usedBytes, bytes, fromDefault]),
      [
        [BOB, null, 6000, 2 ** 20, ['bytes']],
        [ALICE, null, 3000, 2 ** 20, ['bytes']],
      ],
    );
    assert.deepEqual(
      directories.map((each) => [each.path, each.usedBytes]),
      [
        ['/home', 5000],
        ['/data', 4000],
      ],
    );
    assert.match(done('usage', '--by', 'user'), /^3000002 +5\.9 KiB +1\.0 MiB\* +0 %.*^\S+ \(\d+\) +0 B/ms);
    assert.match(
      done('usage', cluster.path('home'), '-n', '1'),
      /^\/home\/alice .*\nall of \/home .*\n1 more directory;/m,
    );
    assert.deepEqual(json('quota', 'list'), { quotas: [], default: { bytes: 2 ** 20, files: null } });
    assert.match(done('quota', 'remove', '--default'), /removed/);
    assert.match(run('quota', 'remove', '--default').stderr, /no default quota/);
    for (const wrong of [
      ['usage', '/home', '--by', 'user'],
      ['quota', 'get', '/home', '--default'],
    ]) {
      assert.equal(run(...wrong).status, 2);
    }
  });

  it('is not told to a client key', () => {
    const key = path.join(cluster.data, 'alice.key');
    writeFileSync(key, done('client', 'add', 'alice', '--root', '--path', '/home'), { mode: 0o600 });
    const { users, groups, directories } = json<UsageJson>('usage', '--key', key);
    assert.deepEqual(
      [users, groups, directories?.map((each) => each.path)],
      [undefined, undefined, ['/alice', '/bob']],
    );
    assert.match(run('usage', '--by', 'user', '--key', key).stderr, /may not list users/);
    assert.deepEqual(sessions('--key', key), []);
    assert.deepEqual(json<{ clients: unknown }>('top', '-i', '1', '--key', key).clients, []);
  });

  it('names the busiest user and directory of a mount', async () => {
    mkdirSync(cluster.path('data', 'run'));
    await until('top names them', () => {
      for (let i = 0; i < 20; i++) writeFileSync(cluster.path('data', 'run', `${i}`), randomBytes(SIZE));
      const [first] = json<{ clients: SessionReport[] }>('top', '-i', '1').clients;
      const { user, directory, writtenBytesPerSecond } = first?.load ?? {};
      return (
        (user?.uid === process.getuid?.() && directory === '/data/run' && writtenBytesPerSecond! > 0) ||
        undefined
      );
    });
  });

  it('counts the bytes of each protocol', async () => {
    const { protocols, close } = await openProtocols(cluster);
    const sum = (field: keyof SessionLoad & `${string}Bytes`): number =>
      sessions().reduce((all, { kind, load }) => all + (kind === 'mount' ? 0 : (load?.[field] ?? 0)), 0);
    try {
      let count = 0;
      for (const [name, { write, read }] of Object.entries(protocols)) {
        if (name === 'mount') continue;
        await write(name, randomBytes(SIZE));
        await read(name);
        count++;
        const counted = () =>
          (['readBytes', 'writtenBytes'] as const).map((field) => Math.floor(sum(field) / SIZE));
        await until(
          `the bytes of ${name} count once`,
          () => counted().every((each) => each === count) || undefined,
        );
      }
    } finally {
      await close();
    }
  });
});

it('the busiest user of a gateway is the login', async (t) => {
  const site = await PeopleSite.make();
  t.after(() => site.close());
  await site.start(1);
  const token = await site.token('home', 'carol', '--owner', '3000003:3000003');
  await site.confine('carol', token);
  await site.done('/v1/files/f', { method: 'PUT', token, body: 'text' });
  assert.match(await site.ok('usage', '--by', 'user'), /^carol \(3000003\) +4 B/m);
  await until('sessions names her', async () => {
    for (let i = 0; i < 20; i++) await site.done('/v1/files/f', { token });
    const { sessions } = JSON.parse(await site.ok('sessions', '--json')) as { sessions: SessionReport[] };
    const { user, directory } = sessions.find(({ kind }) => kind === 'gateway g0')?.load ?? {};
    return user?.login === 'carol' && user.uid === null && directory === '/home/carol';
  });
});
