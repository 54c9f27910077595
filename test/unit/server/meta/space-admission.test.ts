import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ERRNO } from '../../../../src/base/errno.ts';
import { AHEAD_BYTES_PER_MOUNT } from '../../../../src/core/space/budget.ts';
import type { Op } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { leaderFixture, turn } from '../../../support/meta/meta-server-fixture.ts';
import { inoOf } from '../../../support/meta/stub-meta-client.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';

const MIB = 1024 * 1024;

async function setUp() {
  const fixture = await leaderFixture();
  const client = await fixture.client(false);
  const ino = inoOf(await client.commit([op.mkfile(1, 'f')]));
  await client.commit([op.write(ino, [op.inline(0, 'hello')]), op.setXattr(ino, 'user.a', op.bytes('1'))]);
  await client.commit([op.mkdir(1, 'd')]);
  const outcome = async (request: ReturnType<typeof client.commitRequest>): Promise<string | undefined> => {
    const reply = await client.call(request);
    if (reply.$case === 'error' && reply.value.errno === ERRNO.ENOSPC) return 'ENOSPC';
    return reply.$case === 'commit' ? reply.value.body?.$case : reply.$case;
  };
  const commit = (...ops: Op[]) => outcome(client.commitRequest(ops));
  return { fixture, replica: fixture.replica, client, ino, outcome, commit };
}

describe('a leader without room for metadata', () => {
  it('refuses all that grows, before it reaches the log', async () => {
    const { replica, ino, commit } = await setUp();
    replica.room = 0;
    const proposed = replica.proposed.length;
    for (const grows of [
      op.mkfile(1, 'g'),
      op.mkdir(1, 'g'),
      op.symlink(1, 'g', 'f'),
      op.mktemp(1),
      op.link(ino, 1, 'g'),
      op.write(ino, [op.inline(5, '!')]),
      op.write(ino, [op.inline(0, 'hello')], { keepTimes: true }),
      op.append(ino, [op.inline(0, '!')]),
      op.setXattr(ino, 'user.b', op.bytes('2')),
    ]) {
      assert.equal(await commit(op.rmdir(1, 'd'), grows), 'ENOSPC', grows.body?.$case);
    }
    assert.equal(replica.proposed.length, proposed);
  });

  it('takes new sessions, and all that leads to less data', async () => {
    const { fixture, replica, ino, commit } = await setUp();
    replica.room = -MIB;
    await fixture.client();
    for (const allowed of [
      op.write(ino, [op.block(0, 5, 'a')], { keepTimes: true }),
      op.setAttr(ino, { mode: 0o600 }),
      op.punch(ino, 1, 1),
      op.truncate(ino, 1),
      op.removeXattr(ino, 'user.a'),
      op.rename(1, 'f', 1, 'g'),
      op.unlink(1, 'g'),
      op.rmdir(1, 'd'),
    ]) {
      assert.equal(await commit(allowed), 'ok', allowed.body?.$case);
    }
  });

  it('lets a directory be replaced by an empty one, as FLUSHDB does', async () => {
    const { replica, commit } = await setUp();
    replica.room = 0;
    assert.equal(await commit(op.rename(1, 'd', 1, 'old'), op.mkdir(1, 'other')), 'ENOSPC');
    assert.equal(await commit(op.rename(1, 'd', 1, 'old'), op.mkdir(1, 'd')), 'ok');
  });

  it('takes a change that a mount has answered', async () => {
    const { replica, client, outcome } = await setUp();
    replica.room = -MIB;
    const request = client.commitRequest([op.mkfile(1, 'g')]);
    assert(request.$case === 'commit');
    assert.equal(await outcome({ ...request, value: { ...request.value, answered: true } }), 'ok');
  });

  it('gives all copies of a commit the same answer', async () => {
    const { replica, client, outcome } = await setUp();
    const applied = client.commitRequest([op.mkfile(1, 'applied')]);
    assert.equal(await outcome(applied), 'ok');
    replica.room = 0;
    assert.equal(await outcome(applied), 'ok');

    replica.room = 100 * MIB;
    replica.hold();
    const logged = client.commitRequest([op.mkfile(1, 'logged')]);
    const first = outcome(logged);
    await turn();
    replica.room = 0;
    const second = outcome(logged);
    await turn();
    replica.release();
    assert.deepEqual(await Promise.all([first, second]), ['ok', 'ok']);

    const refused = client.commitRequest([op.mkfile(1, 'refused')]);
    assert.equal(await outcome(refused), 'ENOSPC');
    replica.room = 100 * MIB;
    assert.equal(await outcome(refused), 'ENOSPC');
  });

  it('takes new files again once there is more than a little room', async () => {
    const { replica, commit } = await setUp();
    const outcomes = [];
    for (const room of [1000, 0, 1000, 2 * MIB, 1000]) {
      replica.room = room;
      outcomes.push(await commit(op.mkfile(1, `g${outcomes.length}`)));
    }
    assert.deepEqual(outcomes, ['ok', 'ENOSPC', 'ENOSPC', 'ok', 'ok']);
  });
});

describe('a leader with little room', () => {
  it('counts each mount from its hello on, as a new leader must', async () => {
    const fixture = await leaderFixture();
    fixture.replica.room = 3.5 * AHEAD_BYTES_PER_MOUNT;
    const granted: boolean[] = [];
    for (const name of ['a', 'b', 'c', 'd']) {
      const ino = inoOf(await (await fixture.client()).commit([op.mkdir(1, name)]));
      const mount = await fixture.mount();
      await mount.commit([op.mkfile(ino, 'f')]);
      await turn();
      granted.push(mount.delegated.length > 0);
    }
    assert.deepEqual(granted, [true, true, false, false]);
  });
});
