import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { HostNames } from '../../../../src/io/os/host-names.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';

const OLD = ['192.0.2.1'];
const NEW = ['192.0.2.2'];
/** Virtual time that a connection may wait for a name that it has used before. */
const SOON_MS = 200;

class NameServer {
  readonly timers = new VirtualTimers();
  /** Addresses, or the code of an error. */
  answer: readonly string[] | string = OLD;
  delayMs = 1;
  lookUps = 0;
  readonly names = new HostNames(this.timers, async () => {
    this.lookUps++;
    await this.timers.sleep(this.delayMs);
    if (typeof this.answer === 'string') throw Object.assign(new Error('getaddrinfo'), { code: this.answer });
    return this.answer;
  });

  ask(limitMs = SOON_MS): Promise<readonly string[]> {
    return this.timers.resolve(this.names.addressesOf('s1'), limitMs);
  }
}

describe('HostNames', () => {
  it('waits for a slow first answer, with one look-up for all callers', async () => {
    const dns = new NameServer();
    dns.delayMs = 10_000;
    const other = dns.names.addressesOf('s1');
    assert.ok(dns.names.isPending('s1'));
    assert.deepEqual([await dns.ask(11_000), await other, await dns.ask()], [OLD, OLD, OLD]);
    assert.equal(dns.lookUps, 1);
    assert.ok(!dns.names.isPending('s1'));
  });

  it('follows a changed address at the next connection', async () => {
    const dns = new NameServer();
    await dns.ask();
    dns.answer = NEW;
    await dns.timers.advance(1_000);
    assert.deepEqual(await dns.ask(), NEW);
  });

  it('uses the last address while the name server is slow, and then the new one', async () => {
    const dns = new NameServer();
    await dns.ask();
    Object.assign(dns, { answer: NEW, delayMs: 60_000 });
    for (let i = 0; i < 5; i++) {
      await dns.timers.advance(10_000);
      assert.deepEqual(await dns.ask(), OLD);
    }
    await dns.timers.advance(20_000);
    assert.deepEqual(await dns.ask(), NEW);
    assert.equal(dns.lookUps, 2);
  });

  for (const [answer, message] of [
    ['ENOTFOUND', 'DNS does not know the name s1'],
    [[], 'DNS does not know the name s1'],
    ['EAI_AGAIN', 'DNS has failed for s1 (EAI_AGAIN)'],
  ] as const) {
    it(`names DNS after ${JSON.stringify(answer)}, recovers, and then keeps the address`, async () => {
      const dns = new NameServer();
      dns.answer = answer;
      await assert.rejects(dns.ask(), { message });
      for (const next of [OLD, answer]) {
        dns.answer = next;
        await dns.timers.advance(1_000);
        assert.deepEqual(await dns.ask(), OLD);
      }
      assert.equal(dns.lookUps, 3);
    });
  }

  it('waits only once for a name server that hangs, and takes its late answer', async () => {
    const dns = new NameServer();
    dns.delayMs = 30_000;
    await assert.rejects(dns.ask(13_000), /DNS has not answered for s1 within 12 s/);
    await assert.rejects(dns.ask(), /DNS has not answered/);
    await dns.timers.advance(20_000);
    assert.deepEqual(await dns.ask(), OLD);
  });
});
