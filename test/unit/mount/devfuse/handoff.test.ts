import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Handoff } from '../../../../mount/devfuse/handoff.ts';
import { OPCODE } from '../../../../mount/devfuse/protocol/constants.ts';
import { MIB } from '../../../../src/base/limits.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

interface Call {
  readonly pid?: number;
  readonly opcode?: number;
  readonly bytes?: number;
  readonly replyBytes?: number;
  readonly gapMs?: number;
}

class Machine {
  nowMs = 0;
  /** The time until the mount runs again. */
  handoffMs = 0.01;
  isAvailable = true;
  joined = Promise.resolve(true);
  startError: Error | undefined;
  starts = 0;
  readonly logger = new RecordingLogger();
  readonly joins: number[] = [];
  #handoffs = 0;
  readonly #handoff = new Handoff({
    clock: { nowMs: () => this.nowMs },
    logger: this.logger,
    cpu: {
      start: () => {
        this.starts++;
        return this.startError ? Promise.reject(this.startError) : Promise.resolve(this.isAvailable);
      },
      join: (thread) => {
        this.joins.push(thread);
        return this.joined;
      },
      yieldTo: (wake) => {
        this.#handoffs++;
        this.nowMs += this.handoffMs;
        return wake();
      },
    },
  });

  /** Answers so many calls, and returns the number of handoffs. */
  async calls(count: number, callAt: (i: number) => Call = () => ({})): Promise<number> {
    this.#handoffs = 0;
    for (let i = 0, writes = 0; i < count; i++) {
      const { pid = 7, opcode = OPCODE.LOOKUP, bytes = 50, replyBytes = 144, gapMs = 0.05 } = callAt(i);
      this.nowMs += gapMs;
      assert.equal(
        this.#handoff.reply({ pid, opcode, bytes }, replyBytes, () => writes++),
        i,
      );
      await Promise.resolve();
    }
    return this.#handoffs;
  }
}

describe('the handoff of the CPU', () => {
  it('is off if the watchdog fails to start, and the log has the cause', async () => {
    const machine = new Machine();
    machine.startError = new Error('no threads');
    assert.equal(await machine.calls(100), 0);
    assert.deepEqual(
      machine.logger.lines.map(({ fields }) => fields),
      [{ err: machine.startError }],
    );
  });

  it('follows each thread that makes many calls, and seldom looks for it', async () => {
    const machine = new Machine();
    assert.ok((await machine.calls(1000)) > 900);
    assert.ok((await machine.calls(1000, () => ({ pid: 8 }))) > 980);
    assert.deepEqual([...new Set(machine.joins)], [7, 8]);
    assert.ok(machine.joins.length > 10 && machine.joins.length < 50);
    assert.equal(machine.starts, 1);
  });

  const others: Record<string, (i: number) => Call> = {
    'threads that call side by side': (i) => ({ pid: 7 + (i % 2) }),
    'a thread that calls now and then': () => ({ gapMs: 50 }),
    'threads of another PID namespace': () => ({ pid: 0 }),
    'large writes': () => ({ bytes: MIB }),
    'large reads': () => ({ replyBytes: MIB }),
  };
  for (const [name, callAt] of Object.entries(others)) {
    it(`leaves ${name} alone`, async () => {
      const machine = new Machine();
      await machine.calls(200, callAt);
      assert.equal(machine.starts, 0);
      await machine.calls(200, () => ({ pid: 99 }));
      assert.equal(await machine.calls(200, callAt), 0);
    });
  }

  it('goes on between releases, for which no thread waits', async () => {
    const machine = new Machine();
    await machine.calls(100);
    assert.equal(
      await machine.calls(100, (i) => (i % 2 === 0 ? {} : { opcode: OPCODE.RELEASE, pid: 9 })),
      50,
    );
  });

  it('tries only once without the privilege', async () => {
    const machine = new Machine();
    machine.isAvailable = false;
    assert.deepEqual([await machine.calls(500), machine.starts, machine.joins], [0, 1, []]);
  });

  it('pauses while the mount may not run on the CPU of the thread', async () => {
    const machine = new Machine();
    machine.joined = Promise.resolve(false);
    assert.equal(await machine.calls(500), 0);
    machine.joined = Promise.resolve(true);
    assert.ok((await machine.calls(500)) > 400);
  });

  it('goes on answering while /proc hangs, and occupies only one thread with it', async () => {
    const machine = new Machine();
    machine.joined = new Promise(() => {});
    await machine.calls(500);
    assert.equal(machine.joins.length, 1);
  });

  for (const handoffMs of [1, 4, 30]) {
    it(`loses little time if other work takes the CPU for ${handoffMs} ms each time`, async () => {
      const machine = new Machine();
      machine.handoffMs = handoffMs;
      const lostMs = handoffMs * (await machine.calls(10_000, () => ({ gapMs: 0.5 })));
      assert.ok(lostMs > 0 && lostMs < 0.06 * machine.nowMs, `${lostMs} of ${machine.nowMs} ms`);
    });
  }

  it('resumes soon after the process was stopped for an hour', async () => {
    const machine = new Machine();
    await machine.calls(100);
    machine.handoffMs = 3_600_000;
    assert.equal(await machine.calls(1), 1);
    machine.handoffMs = 0.01;
    assert.ok((await machine.calls(100)) > 80);
  });
});
