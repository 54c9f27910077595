import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Principal } from '../../../../src/core/rules/access.ts';
import {
  DiskState,
  DiskUse,
  HealthCheckReply,
  HealthDetail,
  type HealthReply,
  type HealthRequest,
  type PeerHealth,
} from '../../../../src/gen/ringfs/v1/health.ts';
import type { WatchedReplica } from '../../../../src/ports/cluster-health.ts';
import type { RpcConnector } from '../../../../src/ports/rpc.ts';
import { HealthMonitor } from '../../../../src/server/health/health-monitor.ts';
import { OwnHealth } from '../../../../src/server/health/own-health.ts';
import { SteppedTimers } from '../../../support/clock/stepped-timers.ts';
import { MemoryNetwork } from '../../../support/net/memory-rpc.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const IDS = ['s1', 's2', 's3'];
/** 8 Mbit/s. */
const SLOW_BYTES_PER_MS = 1_000;
const DISK = {
  use: DiskUse.BLOCKS,
  path: 'p'.repeat(900),
  state: DiskState.WORKING,
  error: '',
  delayMs: 1,
  waitingMs: 0,
};

/** Three monitors whose replicas are fakes. Replies of the server `slow` pass a slow link. */
class Monitors {
  readonly timers = new SteppedTimers();
  readonly network = new MemoryNetwork<HealthRequest, HealthReply>({ timers: this.timers });
  readonly own = new Map(IDS.map((id) => [id, new OwnHealth()]));
  readonly all = new Map(IDS.map((id) => [id, this.#start(id)]));
  leader = 's1';
  slow: string | undefined;
  bytesPerMs = SLOW_BYTES_PER_MS;
  /** Padded checks from and to this server are lost. */
  hole: string | undefined;

  constructor() {
    this.network.onDeliver = ({ from, to, body }) =>
      ![from, to].includes(`${this.hole}:1`) || (body.value as HealthCheckReply).padding.length === 0;
    for (const monitor of this.all.values()) monitor.start();
  }

  get leading(): HealthMonitor {
    return this.all.get(this.leader)!;
  }

  async pass(ms: number, eachStep?: () => void): Promise<void> {
    for (let passed = 0; passed < ms; passed += 10) {
      eachStep?.();
      this.timers.advance(10);
      await new Promise((resolve) => setImmediate(resolve));
    }
  }

  #start(id: string): HealthMonitor {
    const { timers, network } = this;
    const replica: WatchedReplica = {
      leadTerm: () => (this.leader === id ? 1 : undefined),
      members: () => IDS.map((each) => ({ id: each, address: `${each}:1`, voter: true })),
      followers: () => IDS.filter((each) => each !== id),
      ring: async () => ({
        replicas: 3,
        nodes: IDS.map((each) => ({ id: each, address: `${each}:1`, domain: undefined, alive: true })),
      }),
      resign: (successor) => {
        this.leader = successor;
      },
      ...{ mayLead: () => true, logWaitMs: () => 0, abstain: () => undefined },
    };
    const own = this.own.get(id)!;
    own.add({ disks: () => [DISK] });
    const connector: RpcConnector<HealthRequest, HealthReply> = network.connector(`${id}:1`);
    const components = { timers, logger: new RecordingLogger(), connector, own, replica: () => replica };
    const monitor = new HealthMonitor(components, { id, clusterId: 'c' });
    network.listen(`${id}:1`, (peer) => {
      const handler = monitor.accept(peer);
      return {
        ...handler,
        onRequest: async (body) => {
          if (this.slow === id) await timers.sleep(body.value.replyPaddingBytes / this.bytesPerMs);
          return await handler.onRequest(body);
        },
      };
    });
    return monitor;
  }
}

const accusing = (slow: string): PeerHealth[] =>
  IDS.map((id) => ({
    id,
    delayMs: id === slow ? 300 : 3,
    samples: 1,
    failures: 0,
    unreachable: false,
    losesFullFrames: false,
  }));

describe('the health monitors of three servers', () => {
  it('confirm what one client says of a slow leader, which hands over with its finding', async () => {
    const monitors = new Monitors();
    monitors.slow = 's1';
    await monitors.pass(12_000, () => monitors.leading.noteClient('a', accusing('s1')));
    assert.equal(monitors.leader, 's2');
    const [finding, ...others] = monitors.leading.findings()!.findings;
    assert.deepEqual([finding?.server, finding?.kind, others], ['s1', 'slow', []]);
    assert.deepEqual(finding?.actions, ['avoided', 'handed-over']);
    // The measuring goes on although clients now go around the server.
    await monitors.pass(30_000);
    assert.deepEqual(monitors.leading.verdict(), { slow: ['s1'], out: [] });
    monitors.slow = undefined;
    await monitors.pass(15_000);
    assert.equal(monitors.leading.verdict(), undefined);
  });

  it('name a server whose full link takes seconds for each transfer, without waiting for three', async () => {
    const monitors = new Monitors();
    await monitors.pass(2_000);
    monitors.slow = 's3';
    monitors.bytesPerMs = SLOW_BYTES_PER_MS / 12;
    await monitors.pass(9_000, () => monitors.leading.noteClient('a', accusing('s3')));
    assert.deepEqual(monitors.leading.verdict(), { slow: ['s3'], out: [] });
  });

  it('take one long transfer for no sign', async () => {
    const monitors = new Monitors();
    await monitors.pass(2_000);
    monitors.slow = 's3';
    monitors.bytesPerMs = SLOW_BYTES_PER_MS / 12;
    const accuse = () => {
      monitors.leading.noteClient('a', accusing('s3'));
      assert.equal(monitors.leading.verdict(), undefined);
    };
    await monitors.pass(3_000, accuse);
    monitors.slow = undefined;
    await monitors.pass(12_000, accuse);
  });

  it('tell the next leader of a hand-over, although only small messages pass', async () => {
    const monitors = new Monitors();
    await monitors.pass(2_000);
    monitors.hole = 's1';
    await monitors.pass(5_000);
    assert.equal(monitors.leader, 's2');
    const { findings } = monitors.leading.findings()!;
    assert.deepEqual(
      findings.map(({ server, kind, actions }) => [server, kind, actions.sort()]),
      [['s1', 'full-frames', ['avoided', 'handed-over']]],
    );
  });

  it('refute what one client says of a sound server', async () => {
    const monitors = new Monitors();
    await monitors.pass(26_000, () => monitors.leading.noteClient('a', accusing('s3')));
    assert.deepEqual(monitors.leading.findings()?.findings, []);
  });

  it('keep a node out that an earlier leader has sent out, until its disk is seen to work', async () => {
    const monitors = new Monitors();
    const left = { ...monitors.own.get('s3')!.report(), leftRing: true };
    monitors.leading.noteServer('s3', left);
    assert.deepEqual(monitors.leading.verdict()?.out, ['s3']);
    await monitors.pass(12_000, () => monitors.leading.noteServer('s3', left));
    assert.equal(monitors.leading.verdict(), undefined);
  });

  it('answer only servers, within the limit of the padding, and briefly if asked', async () => {
    const { leading } = new Monitors();
    const ask = (role: Principal['role'], replyPaddingBytes: number) => {
      const peer = {
        remote: '',
        principal: { role, name: 'x', keyId: '' },
        push: () => undefined,
        close: () => undefined,
      };
      const value = { padding: new Uint8Array(0), replyPaddingBytes, detail: HealthDetail.BRIEF };
      return leading.accept(peer).onRequest({ $case: 'check', value });
    };
    assert.deepEqual([await ask('client', 0), await ask('server', 2 ** 30)], [undefined, undefined]);
    assert.ok(HealthCheckReply.encode((await ask('server', 0))!.value).finish().length < 200);
  });
});
