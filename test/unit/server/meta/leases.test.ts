import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { S_IFREG } from '../../../../src/base/posix.ts';
import type { ChangedInode } from '../../../../src/core/namespace/types.ts';
import type { Recall } from '../../../../src/gen/ringfs/v1/meta.ts';
import { Attr } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { DirectoryRecalls } from '../../../../src/server/meta/leader/coherence/leases/directory-recalls.ts';
import { GracePeriod } from '../../../../src/server/meta/leader/coherence/leases/grace-period.ts';
import type { LeaseHolder } from '../../../../src/server/meta/leader/coherence/leases/lease-holder.ts';
import { LeaseTable } from '../../../../src/server/meta/leader/coherence/leases/leases.ts';
import type { ReadTicket } from '../../../../src/server/meta/leader/coherence/leases/reads-in-progress.ts';
import { LEASE_EVICTION_BATCH, LEASE_MARGIN_MS, LEASE_TTL_MS } from '../../../../src/server/meta/limits.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { isSettled } from '../../../support/meta/meta-server-fixture.ts';

class Stream {
  readonly recalls: Recall[] = [];
  closed = false;
  recall(recall: Recall): void {
    this.recalls.push(recall);
  }
  close(): void {
    this.closed = true;
  }
}

function touched(ino: number, version: number): ChangedInode {
  const attr = { ...Attr.decode(new Uint8Array(0)), ino, version, dataVersion: version };
  return { attr, previousVersion: version - 1, previousDataVersion: version - 1, removed: false };
}

function table(leasesPerSessionMax = 100, leasesMax = 1_000_000) {
  const timers = new VirtualTimers();
  const leases = new LeaseTable({ timers }, { leasesPerSessionMax, leasesMax });
  const open = (session: number): { holder: LeaseHolder; stream: Stream } => {
    const stream = new Stream();
    const holder = leases.open(session, stream);
    leases.grant(holder);
    return { holder, stream };
  };
  /** A read that has got its rows. */
  const begin = (holder: LeaseHolder, inos: number[]): ReadTicket => {
    const ticket = leases.begin(holder, inos);
    leases.extend(ticket, inos);
    return ticket;
  };
  const read = (holder: LeaseHolder, ...inos: number[]): boolean => {
    const reply = { leased: false };
    leases.finish(begin(holder, inos), reply);
    return reply.leased;
  };
  return { timers, leases, open, begin, read };
}

describe('the recall of a directory, with a file that the session has had for itself', () => {
  function scene() {
    const { timers, leases, open, read } = table();
    const [own, other] = [open(1), open(2)];
    const recall = (session: number, holder?: number) =>
      new DirectoryRecalls({ timers, leases, holderOf: () => holder }, 2).recall([5], session);
    const readFile = (holder: LeaseHolder, ino = 7): void => {
      read(holder, ino);
      leases.noteDirectories([{ ...touched(ino, 1).attr, mode: S_IFREG, nlink: 1, parent: 5 }]);
    };
    readFile(own.holder);
    assert.equal(recall(1), undefined);
    return { timers, leases, own, other, readFile, recall };
  }

  it('waits for a later reader, also if an earlier recall has ended its lease', async () => {
    const { leases, other, readFile, recall } = scene();
    readFile(other.holder);
    const waits = [1, 2, 3].map(() => Promise.resolve(recall(1)));
    for (const wait of waits) assert.equal(await isSettled(wait), false);
    leases.acknowledge(other.holder, other.stream.recalls[0]!.recallId);
    assert.equal(await isSettled(Promise.all(waits)), true);
  });

  it('takes the file from the session if another one holds it, even without a lease', () => {
    const { own, readFile, recall } = scene();
    readFile(own.holder);
    void recall(1, 2);
    assert.deepEqual(
      own.stream.recalls.map(({ inodes }) => inodes[0]!.ino),
      [7],
    );
  });

  it('takes the file from it for another session', () => {
    const { own, recall } = scene();
    void recall(2);
    assert.equal(own.stream.recalls.length, 1);
  });

  it('sends many files in parts, each after the last one was confirmed', async () => {
    const { timers, leases, other, readFile, recall } = scene();
    for (let ino = 10; ino < 15; ino++) readFile(other.holder, ino);
    const wait = recall(1)!;
    for (const part of [[10, 11], [12, 13], [14]]) {
      assert.equal(await isSettled(wait), false);
      const sent = other.stream.recalls.splice(0);
      assert.deepEqual(
        sent.map(({ inodes }) => inodes.map(({ ino }) => ino)),
        [part],
      );
      leases.acknowledge(other.holder, sent[0]!.recallId);
      await timers.advance(10);
    }
    assert.equal(await isSettled(wait), true);
  });

  it('waits one lease time for all parts of a silent reader', async () => {
    const { timers, other, readFile, recall } = scene();
    for (let ino = 10; ino < 20; ino++) readFile(other.holder, ino);
    const wait = recall(1)!;
    await timers.advance(LEASE_TTL_MS + LEASE_MARGIN_MS + 10);
    assert.deepEqual([await isSettled(wait), other.stream.recalls.length], [true, 5]);
  });
});

describe('LeaseTable', () => {
  it('keeps leases that a disconnected client may still use, and drops them later', async () => {
    const { timers, leases, open, read } = table();
    const { holder, stream } = open(1);
    read(holder, 7);
    leases.detach(holder);
    await timers.advance(LEASE_TTL_MS + LEASE_MARGIN_MS - 1);
    leases.prune();
    assert.equal(leases.stats().leases, 1);
    leases.change([{ session: 2, inodes: [touched(7, 5)] }]);
    const settled = leases.settled([7], 2);
    assert.ok(settled !== undefined);
    assert.equal(stream.recalls.length, 0);
    await timers.advance(1);
    assert.equal(await isSettled(settled), true);
    leases.prune();
    assert.equal(leases.stats().leases, 0);
    assert.equal(leases.settled([7], 2), undefined);
  });

  for (const [what, commands] of Object.entries({
    'the same command': [[7, 8]],
    'a command that follows it in one inode': [
      [7, 9],
      [9, 8],
    ],
    'a command that changes an inode whose recall is under way': [[7], [7, 8]],
  })) {
    it(`lets a read of an inode wait for the recall of another inode of ${what}`, async () => {
      const { leases, open, read } = table();
      const { holder, stream } = open(1);
      read(holder, 7);
      for (const [at, inos] of commands.entries()) {
        leases.change([{ session: 2, inodes: inos.map((ino) => touched(ino, 5 + at)) }]);
      }
      leases.change([{ session: 2, inodes: [touched(20, 5)] }]);
      const settled = leases.settled([8], 3);
      assert.ok(settled !== undefined);
      assert.deepEqual([leases.settled([8], 1), leases.settled([20], 3)], [undefined, undefined]);
      leases.acknowledge(holder, stream.recalls[0]!.recallId);
      assert.equal(await isSettled(settled), true);
      assert.equal(leases.allSettled(3), undefined);
    });
  }

  it('grants nothing on a closed stream', async () => {
    const { leases, open, read } = table();
    const { holder } = open(1);
    const until = holder.validUntilMs;
    leases.detach(holder);
    leases.grant(holder);
    assert.equal(holder.validUntilMs, until);
    assert.equal(read(holder, 7), false);
  });

  it('can revoke the lease of a reply until that is on the stream', async () => {
    const { timers, leases, open, begin } = table();
    const { holder } = open(1);
    const early = { leased: false };
    leases.finish(begin(holder, [7]), early);
    assert.equal(early.leased, true);
    leases.change([{ session: 2, inodes: [touched(7, 5)] }]);
    assert.equal(early.leased, false);

    const late = { leased: false };
    leases.finish(begin(holder, [7]), late);
    await timers.advance(10);
    leases.change([{ session: 2, inodes: [touched(7, 6)] }]);
    assert.equal(late.leased, true, 'a reply sent before the recall keeps its lease');
  });

  it('a change disturbs a read that waits for its rows, and recalls nothing from its client', () => {
    const { leases, open } = table();
    const { holder, stream } = open(1);
    const ticket = leases.begin(holder, [7]);
    leases.change([{ session: 2, inodes: [touched(7, 5)] }]);
    leases.extend(ticket, [7]);
    const reply = { leased: false };
    leases.finish(ticket, reply);
    assert.deepEqual([reply.leased, stream.recalls], [false, []]);
  });

  it('a change by the same session also disturbs a read', () => {
    const { leases, open, begin } = table();
    const { holder, stream } = open(1);
    const ticket = begin(holder, [7]);
    leases.change([{ session: 1, inodes: [touched(7, 5)] }]);
    const reply = { leased: false };
    leases.finish(ticket, reply);
    assert.equal(reply.leased, false);
    assert.equal(stream.recalls.length, 0);
  });

  it('grants no more leases to a client that acknowledges no eviction', () => {
    const { leases, open, read } = table(10);
    const { holder, stream } = open(1);
    let last = true;
    for (let ino = 1; last; ino++) last = read(holder, ino);
    assert.equal(stream.recalls.length, 1);
    assert.equal(leases.stats().leases, 10 + LEASE_EVICTION_BATCH);
    // The client caches the answer to its commit without asking. Closing the stream empties that
    // cache.
    leases.change([{ session: 1, inodes: [touched(1_000_000, 5)] }]);
    assert.equal(stream.closed, true);
  });

  it('grants leases again once a client with too many has acknowledged an eviction', () => {
    const { leases, open, read } = table(4 * LEASE_EVICTION_BATCH);
    const { holder, stream } = open(1);
    const page = (at: number): number[] =>
      Array.from({ length: LEASE_EVICTION_BATCH }, (_, i) => 1 + at * LEASE_EVICTION_BATCH + i);
    // The last two listings are under way together.
    for (let at = 0; at < 6; at++) read(holder, ...page(at));
    for (const { recallId } of stream.recalls) leases.acknowledge(holder, recallId);
    assert.equal(read(holder, 1_000_000), true);
    leases.change([{ session: 1, inodes: [touched(1_000_000, 5)] }]);
    assert.equal(stream.closed, false);
  });

  it('keeps a budget for all sessions, at the cost of the largest holder', async () => {
    const { leases, open, read } = table(100, 120);
    const [idle, small, reader, writer] = [open(1), open(2), open(3), open(4)];
    for (let ino = 100; ino < 200; ino++) read(idle.holder, ino);
    read(small.holder, 7, 8);
    for (let ino = 1000; ino < 1200; ino++) {
      assert.ok(read(reader.holder, ino));
      leases.change([{ session: 4, inodes: [touched(ino + 1000, 2)] }]);
      assert.ok(leases.stats().leases <= 120);
    }
    assert.deepEqual(small.stream.recalls, []);
    assert.equal(idle.stream.recalls[0]?.inodes[0]?.ino, 100);
    assert.ok(reader.stream.recalls.length > 0 && writer.stream.recalls.length > 0);
    // A change of an evicted inode waits for that recall.
    const settled = leases.settled([100], 4);
    assert.ok(settled !== undefined);
    leases.acknowledge(idle.holder, idle.stream.recalls[0]!.recallId);
    await settled;
  });

  it('close ends all waits and revokes the leases of all unsent replies', async () => {
    const { timers, leases, open, begin, read } = table();
    const a = open(1);
    read(a.holder, 7);
    leases.change([{ session: 2, inodes: [touched(7, 5)] }]);
    const settled = leases.allSettled(2);
    assert.ok(settled !== undefined);
    const reply = { leased: false };
    leases.finish(begin(a.holder, [8]), reply);
    leases.close();
    await settled;
    assert.equal(reply.leased, false);
    assert.equal(timers.waiting, 0);
    assert.equal(read(a.holder, 9), false);
  });
});

describe('GracePeriod', () => {
  it('waits for the full time while the sessions are unknown', async () => {
    const timers = new VirtualTimers();
    const gracePeriod = new GracePeriod({ timers });
    gracePeriod.heard(1);
    assert.ok(gracePeriod.wait() !== undefined);
    await timers.advance(LEASE_TTL_MS + LEASE_MARGIN_MS);
    assert.equal(gracePeriod.wait(), undefined);
  });

  it('counts hellos from before the sessions were known, and expired sessions', () => {
    const timers = new VirtualTimers();
    const gracePeriod = new GracePeriod({ timers });
    gracePeriod.heard(1);
    gracePeriod.expect([1, 2]);
    assert.ok(gracePeriod.wait() !== undefined);
    gracePeriod.heard(2);
    assert.equal(gracePeriod.wait(), undefined);
    assert.equal(timers.waiting, 0);
  });
});
