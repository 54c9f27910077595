import { strict as assert } from 'node:assert';
import { describe, it } from 'node:test';
import type { ServerId } from '../../../../../src/base/ids.ts';
import { NO_MEMBERS } from '../../../../../src/core/raft/conf-change.ts';
import { createMessage } from '../../../../../src/core/raft/messages.ts';
import { EntryType, type RaftMessage, RaftMessageType } from '../../../../../src/gen/ringfs/v1/raft.ts';
import { PACE_BYTES_MAX, PACE_MESSAGES_MAX, PACE_MS } from '../../../../../src/server/meta/limits.ts';
import { ThriftySender } from '../../../../../src/server/meta/raft/thrifty-sender.ts';
import { SteppedTimers } from '../../../../support/clock/stepped-timers.ts';

const TERM = 3;
const id = (name: string): ServerId => name as ServerId;

/** A sender on leader s1. `sent` has its messages, as `to: first-last`. */
class Leader {
  readonly timers = new SteppedTimers();
  readonly sent: string[] = [];
  readonly sender: ThriftySender;
  readonly peers: readonly string[];
  last = 0;

  constructor(voters = ['s1', 's2', 's3'], learners: readonly string[] = []) {
    const send = (messages: readonly RaftMessage[]): void => {
      for (const message of messages) this.sent.push(shown(message));
    };
    this.sender = new ThriftySender({ timers: this.timers, send }, id('s1'));
    this.sender.configure({ ...NO_MEMBERS, voters, learners: [...learners] });
    this.peers = [...voters, ...learners].filter((peer) => peer !== 's1');
  }

  /** Appends one entry and sends it to all peers. */
  append(bytes = 10): void {
    this.last++;
    this.sender.send(this.peers.map((to) => append(to, this.last, bytes)));
  }

  answer(from: string, index = this.last): void {
    const message = createMessage(RaftMessageType.APPEND_RESPONSE, id(from), id('s1'), TERM);
    this.sender.onReceive({ ...message, index });
  }

  take(): string[] {
    return this.sent.splice(0);
  }
}

function append(to: string, index: number, bytes: number): RaftMessage {
  const message = createMessage(RaftMessageType.APPEND, id('s1'), id(to), TERM);
  const entry = { index, term: TERM, type: EntryType.NORMAL, data: new Uint8Array(bytes) };
  return { ...message, index: index - 1, logTerm: TERM, commit: index - 1, entries: [entry] };
}

function shown({ type, to, entries, commit }: RaftMessage): string {
  if (type === RaftMessageType.HEARTBEAT) return `${to}: heartbeat`;
  return `${to}: ${entries[0]?.index}-${entries.at(-1)?.index} commit ${commit}`;
}

/** A leader that has received its first answer from s2. */
function settled(): Leader {
  const leader = new Leader();
  leader.append();
  leader.answer('s2');
  leader.sender.onCommit(1);
  leader.take();
  return leader;
}

describe('ThriftySender', () => {
  it('sends all entries to all peers until one has answered', () => {
    const leader = new Leader();
    leader.append();
    leader.append();
    assert.deepEqual(leader.take(), [
      's2: 1-1 commit 0',
      's3: 1-1 commit 0',
      's2: 2-2 commit 1',
      's3: 2-2 commit 1',
    ]);
  });

  it('collects entries for a peer that commits do not need', () => {
    const leader = settled();
    for (let i = 0; i < 3; i++) {
      leader.append();
      leader.answer('s2');
      leader.sender.onCommit(leader.last);
    }
    assert.deepEqual(leader.take(), ['s2: 2-2 commit 1', 's2: 3-3 commit 2', 's2: 4-4 commit 3']);
    leader.timers.advance(10 * PACE_MS);
    assert.deepEqual(leader.take(), []);
    leader.sender.send([createMessage(RaftMessageType.HEARTBEAT, id('s1'), id('s3'), TERM)]);
    assert.deepEqual(leader.take(), ['s3: 2-4 commit 3', 's3: heartbeat']);
  });

  it('collects fewer messages than may be in flight', () => {
    const leader = settled();
    for (let i = 0; i < PACE_MESSAGES_MAX; i++) leader.append();
    assert.deepEqual(
      leader.take().filter((sent) => sent.startsWith('s3')),
      [`s3: 2-${leader.last} commit ${leader.last - 1}`],
    );
  });

  it('notices a late commit that began while an earlier one was watched', () => {
    const leader = settled();
    leader.append();
    leader.sender.onCommit(2);
    leader.timers.advance(PACE_MS - 1);
    leader.append();
    leader.take();
    leader.timers.advance(PACE_MS);
    assert.deepEqual(leader.take(), []);
    leader.timers.advance(1);
    assert.deepEqual(leader.take(), ['s3: 2-3 commit 2']);
  });

  it('sends collected entries before any other message to the same peer', () => {
    const leader = settled();
    leader.append();
    leader.take();
    leader.sender.send([createMessage(RaftMessageType.HEARTBEAT, id('s1'), id('s3'), TERM)]);
    assert.deepEqual(leader.take(), ['s3: 2-2 commit 1', 's3: heartbeat']);
  });

  it('collects only up to a limit', () => {
    const leader = settled();
    leader.append(PACE_BYTES_MAX);
    assert.deepEqual(leader.take(), ['s2: 2-2 commit 1', 's3: 2-2 commit 1']);
  });

  it('uses all peers when the fast one becomes slow, and then spares that one', () => {
    const leader = settled();
    leader.append();
    leader.take();
    leader.timers.advance(PACE_MS);
    assert.deepEqual(leader.take(), ['s3: 2-2 commit 1']);
    // One answer to several sends does not show the speed of a peer.
    leader.answer('s2');
    leader.append();
    assert.deepEqual(leader.take(), ['s2: 3-3 commit 2', 's3: 3-3 commit 2']);
    leader.answer('s3');
    leader.sender.onCommit(3);
    leader.append();
    assert.deepEqual(leader.take(), ['s3: 4-4 commit 3']);
  });

  it('uses all peers when the fast one is unreachable', () => {
    const leader = settled();
    leader.append();
    leader.take();
    leader.sender.unreachable(id('s2'));
    assert.deepEqual(leader.take(), ['s3: 2-2 commit 1']);
    leader.append();
    assert.deepEqual(leader.take(), ['s2: 3-3 commit 2', 's3: 3-3 commit 2']);
  });

  it('needs two fast peers in a cluster of five', () => {
    const leader = new Leader(['s1', 's2', 's3', 's4', 's5']);
    leader.append();
    leader.answer('s4');
    leader.take();
    leader.append();
    assert.equal(leader.take().length, 4);
    leader.answer('s2');
    leader.append();
    assert.deepEqual(leader.take(), ['s2: 3-3 commit 2', 's4: 3-3 commit 2']);
  });

  it('spares a learner, whose answer does not count, and no voter in a cluster of two', () => {
    const leader = new Leader(['s1', 's2'], ['s9']);
    leader.append();
    leader.answer('s9');
    leader.take();
    leader.append();
    assert.equal(leader.take().length, 2);
    leader.answer('s2');
    leader.append();
    assert.deepEqual(leader.take(), ['s2: 3-3 commit 2']);
  });

  it('spares no peer during a joint configuration', () => {
    const leader = settled();
    leader.sender.configure({
      ...NO_MEMBERS,
      voters: ['s1', 's2', 's3'],
      votersOutgoing: ['s1', 's2', 's4'],
    });
    leader.append();
    leader.answer('s2');
    leader.append();
    assert.equal(leader.take().length, 4);
  });

  it('forgets everything when leadership ends', () => {
    const leader = settled();
    leader.append();
    leader.take();
    leader.sender.drop();
    leader.timers.advance(PACE_MS);
    assert.deepEqual(leader.take(), []);
  });
});
