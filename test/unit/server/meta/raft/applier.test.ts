import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../../../src/base/errno.ts';
import { LEVEL_MAX } from '../../../../../src/core/namespace/level.ts';
import { NO_ROWS_HASH } from '../../../../../src/core/namespace/row-hash.ts';
import { Command, type Op, Snapshot } from '../../../../../src/gen/ringfs/v1/namespace.ts';
import { EntryType, RaftEntry } from '../../../../../src/gen/ringfs/v1/raft.ts';
import { Applier, type ApplierComponents } from '../../../../../src/server/meta/raft/applier.ts';
import { BLOCKING_READS_MS_MAX } from '../../../../../src/server/meta/raft/blocking-reads.ts';
import { NamespaceFixture } from '../../../../support/namespace/namespace-fixture.ts';
import * as op from '../../../../support/namespace/namespace-ops.ts';

const FILES = 100;
const NAMES = Array.from({ length: FILES }, (_, i) => `f${i}`);
const TIME = { sec: 9, nsec: 0 };

/** Files with a block and an extended attribute each, in a snapshot. */
function tree(): { fs: NamespaceFixture; inos: number[] } {
  const fs = new NamespaceFixture();
  const inos = fs.ok(...NAMES.map((name) => op.mkfile(1, name))).results.map(({ ino }) => ino);
  fs.ok(...inos.map((ino) => op.write(ino, [op.block(0, 10, ino)])));
  fs.ok(...inos.map((ino) => op.setXattr(ino, 'user.a', op.bytes('a'))));
  const value = { ...Snapshot.decode(new Uint8Array()), name: 's', root: 1, time: TIME };
  const body = { $case: 'createSnapshot', value } as const;
  assert.equal(fs.machine.apply({ body }).result.body?.$case, 'ok');
  return { fs, inos };
}

function commitOf({ session, sequence }: NamespaceFixture, ops: Op[]): Command['body'] {
  const value = { session, sequence: sequence + 1, ackedBelow: 1, time: TIME, preconditions: [], ops };
  return { $case: 'commit', value };
}

/** Applies a command with an empty cache. Each blocking read calls `read`, for its duration. */
async function applyCold(
  { machine }: NamespaceFixture,
  body: Command['body'],
  read: () => number = () => 0,
  computedMs = () => 0,
) {
  const seen = { rounds: 0, turns: 0, blockedMs: 0, blockedMsMax: 0 };
  let turnMs = 0;
  const getSync = (key: Uint8Array): Uint8Array | undefined => {
    const ms = read();
    seen.blockedMs += ms;
    turnMs += ms;
    seen.blockedMsMax = Math.max(seen.blockedMsMax, turnMs);
    return machine.store.getSync(key);
  };
  const sleep = async (): Promise<void> => {
    seen.turns++;
    turnMs = 0;
  };
  const applied = { index: machine.index, term: 1, stateHash: NO_ROWS_HASH };
  const applier = new Applier({
    state: { view: machine.store, blocking: { getSync }, applied },
    timers: { nowMs: () => seen.blockedMs + computedMs(), sleep },
    gate: { levelMax: LEVEL_MAX },
    failpoint: () => seen.rounds++,
  } as unknown as ApplierComponents);
  const data = Command.encode({ body }).finish();
  const entry = {
    ...RaftEntry.decode(new Uint8Array()),
    index: machine.index + 1,
    type: EntryType.NORMAL,
    data,
  };
  for (;;) {
    const { load, outcomes } = applier.apply([entry]);
    if (load === undefined) return { ...seen, outcome: outcomes[0]!.outcome };
    await load();
  }
}

describe('A command on rows that are not cached', () => {
  const kinds: Readonly<Record<string, (ino: number, name: string) => Op>> = {
    unlink: (_, name) => op.unlink(1, name),
    rename: (_, name) => op.rename(1, name, 1, `${name}.new`),
    'rename over a file': (_, name) => op.rename(1, name, 1, 'target'),
    link: (ino, name) => op.link(ino, 1, `${name}.link`),
    write: (ino) => op.write(ino, [op.block(0, 10, ino + FILES)]),
    append: (ino) => op.append(ino, [op.block(0, 10, ino)]),
    truncate: (ino) => op.truncate(ino, 0),
    setXattr: (ino) => op.setXattr(ino, 'user.b', op.bytes('b')),
    removeXattr: (ino) => op.removeXattr(ino, 'user.a'),
  };
  for (const [kind, opFor] of Object.entries(kinds)) {
    it(`is applied once, as a commit and as a batch: ${kind}`, async () => {
      const { fs, inos } = tree();
      const ops = NAMES.map((name, i) => opFor(inos[i]!, name));
      const commit = await applyCold(fs, commitOf(fs, ops));
      assert.deepEqual([commit.rounds, commit.outcome.result.body?.$case], [1, 'ok']);

      const { session, sequence } = fs;
      const { granted } = fs.machine.apply({ body: { $case: 'delegate', value: { session, inos: [1] } } });
      const changes = ops.map((each) => ({ time: TIME, ops: [each] }));
      const ids = { session, sequence: sequence + 1, ackedBelow: 1, after: 0 };
      const value = { ...ids, reliesOn: [...granted!.delegations], changes, giveBack: [] };
      const batch = await applyCold(fs, { $case: 'batch', value });
      assert.deepEqual([batch.rounds, batch.outcome.result.body?.value], [1, { lost: false, failures: [] }]);
    });
  }

  it('is applied once if it reaps many orphans', async () => {
    const { fs, inos } = tree();
    fs.ok(...NAMES.map((name) => op.unlink(1, name)));
    const { rounds, outcome } = await applyCold(fs, {
      $case: 'reapOrphans',
      value: { inos, chunksMax: 1000 },
    });
    assert.deepEqual([rounds, outcome.reaped], [1, inos]);
  });

  it('is applied once if it walks many ancestors', async () => {
    const fs = new NamespaceFixture();
    fs.ok(op.mkdir(fs.ino(op.mkdir(1, 'moved')), 'child'));
    let deepest = 1;
    for (let depth = 0; depth < 500; depth++) deepest = fs.ino(op.mkdir(deepest, 'd'));
    const { rounds, outcome } = await applyCold(fs, commitOf(fs, [op.rename(1, 'moved', deepest, 'moved')]));
    assert.deepEqual([rounds, outcome.result.body?.$case], [1, 'ok']);
  });

  const removal = (fs: NamespaceFixture) =>
    commitOf(
      fs,
      NAMES.map((name) => op.unlink(1, name)),
    );

  it('gives the event loop its turns on a slow disk, and has the same outcome', async () => {
    const { fs } = tree();
    const slow = await applyCold(fs, removal(fs), () => 5);
    assert.equal(slow.blockedMsMax, BLOCKING_READS_MS_MAX);
    assert.equal(slow.rounds, slow.turns + 1);
    assert.ok(slow.turns > 0 && slow.turns <= slow.blockedMs / BLOCKING_READS_MS_MAX, `${slow.turns} turns`);
    assert.deepEqual(slow.outcome, (await applyCold(fs, removal(fs))).outcome);
  });

  it('is not applied again and again if it computes for longer than it reads', async () => {
    const { fs } = tree();
    // The clock is read before and after each read, so every second step lies between two reads.
    let looks = 0;
    const { rounds, blockedMs } = await applyCold(
      fs,
      removal(fs),
      () => 1,
      () => 2 * Math.floor(++looks / 2),
    );
    assert.ok(blockedMs > 5 * BLOCKING_READS_MS_MAX);
    assert.equal(rounds, 1);
  });

  it('does not take the error of a disk for its own refusal', async () => {
    const { fs } = tree();
    let reads = 0;
    const failing = await applyCold(fs, removal(fs), () => {
      if (++reads === 50) throw new FsError('EIO', 'the disk');
      return 0;
    });
    assert.equal(failing.rounds, 2);
    assert.deepEqual(failing.outcome, (await applyCold(fs, removal(fs))).outcome);
  });
});
