import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BootstrapReply, BootstrapRequest } from '../../../../src/gen/ringfs/v1/admin.ts';
import {
  Bootstrap,
  BootstrapRefusedError,
  bootstrapReply,
} from '../../../../src/server/meta/voters/bootstrap.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const PEERS = ['s1', 's2', 's3'].map((id) => ({ id, address: `${id}:1` }));
const INITIAL_MEMBERS = { s1: 'i1', s2: 'i2', s3: 'i3' };

const self = (id: string) => ({ id, clusterId: 'c', instanceId: `i${id.slice(1)}` });
const blank = (id: string): BootstrapReply =>
  bootstrapReply(self(id), { meta: true, peers: PEERS, initialMembers: undefined });
const formed = (id: string, initialMembers: Record<string, string>): BootstrapReply =>
  bootstrapReply(self(id), { meta: true, peers: PEERS, initialMembers });

/** s1 asks its peers. The test provides their answers. */
class Fixture {
  readonly timers = new VirtualTimers();
  readonly logger = new RecordingLogger();
  readonly answers = new Map<string, BootstrapReply | 'hangs'>();
  readonly abort = new AbortController();
  asked = 0;
  readonly bootstrap: Bootstrap;

  constructor() {
    const ask = async (address: string, request: BootstrapRequest): Promise<BootstrapReply> => {
      assert.deepEqual(request, { id: 's1', instanceId: 'i1' });
      this.asked++;
      const answer = this.answers.get(address.slice(0, 2));
      if (answer === undefined) throw new Error(`${address}: connection refused`);
      if (answer === 'hangs') return await new Promise<never>(() => undefined);
      return answer;
    };
    const parts = { ask, timers: this.timers, logger: this.logger };
    this.bootstrap = new Bootstrap(parts, { ...self('s1'), peers: PEERS });
  }

  decided(): Promise<Record<string, string>> {
    return this.bootstrap.decided(this.abort.signal);
  }
}

describe('the bootstrap of a cluster', () => {
  it('completes after two rounds if all servers are blank', async () => {
    const f = new Fixture();
    f.answers.set('s2', blank('s2')).set('s3', blank('s3'));
    assert.deepEqual(await f.decided(), INITIAL_MEMBERS);
    assert.equal(f.asked, 4);
    assert.deepEqual(f.bootstrap.waiting, []);
  });

  it('continues at growing intervals while a peer is silent, and names that peer', async () => {
    const f = new Fixture();
    f.answers.set('s2', blank('s2'));
    const decided = f.decided();
    await f.timers.advance(600_000);
    assert.deepEqual(f.bootstrap.waiting, ['s3']);
    const rounds = f.asked / 2;
    assert.ok(rounds > 590 && rounds < 615, `${rounds} rounds in 600 s`);
    const notices = f.logger.lines.filter(({ level }) => level === 'warn');
    assert.ok(notices.length >= 5 && notices.length <= 12, `${notices.length} notices`);
    assert.match(JSON.stringify(notices[0]?.fields), /s3.*connection refused/);
    f.answers.set('s3', blank('s3'));
    await f.timers.advance(1_000);
    assert.deepEqual(await decided, INITIAL_MEMBERS);
  });

  it('asks at once after a message from a new peer, but not from a known one', async () => {
    const f = new Fixture();
    f.answers.set('s2', blank('s2'));
    const decided = f.decided();
    await f.timers.advance(60_000);
    const before = f.asked;
    f.bootstrap.heard({ id: 's2', instanceId: 'i2' });
    f.bootstrap.heard({ id: 's9', instanceId: 'i9' });
    await f.timers.advance(0);
    assert.equal(f.asked, before, 'a known instance causes no new round');
    f.answers.set('s3', blank('s3'));
    f.bootstrap.heard({ id: 's3', instanceId: 'i3' });
    await f.timers.advance(0);
    assert.deepEqual(await decided, INITIAL_MEMBERS);
  });

  it('completes when a peer reports a cluster with this server, whatever the others say', async () => {
    const f = new Fixture();
    f.answers.set('s3', formed('s3', INITIAL_MEMBERS));
    assert.deepEqual(await f.decided(), INITIAL_MEMBERS);
  });

  it('fails when a peer has a cluster without this server', async () => {
    const f = new Fixture();
    f.answers.set('s2', blank('s2')).set('s3', formed('s3', { ...INITIAL_MEMBERS, s1: 'i0' }));
    await assert.rejects(
      f.decided(),
      (error) => error instanceof BootstrapRefusedError && error.peer === 's3' && error.address === 's3:1',
    );
  });

  it('can be stopped between rounds and during one', async () => {
    for (const answer of [undefined, 'hangs'] as const) {
      const f = new Fixture();
      if (answer !== undefined) f.answers.set('s2', answer);
      const decided = f.decided();
      decided.catch(() => undefined);
      await f.timers.advance(100);
      f.abort.abort(new Error('enough'));
      await assert.rejects(decided, /enough/);
      assert.equal(f.timers.waiting, 0);
    }
  });
});
