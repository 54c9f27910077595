import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { HandshakeWatch } from '../../../../src/io/grpc/handshake-watch.ts';

/** The time after which an attempt is given up. `answersMs`: when bytes of the server arrive. */
function failsAfterMs(
  timers: TestContext['mock']['timers'],
  watch: HandshakeWatch,
  { isAccepted = true, answersMs = [] as number[], endsMs = 60_000 } = {},
) {
  let [nowMs, isSilent] = [0, false];
  const client = {
    isAccepted: () => isAccepted,
    traffic: () => ({ sentBytes: 0, receivedBytes: answersMs.filter((ms) => ms <= nowMs).length }),
  };
  const end = watch.watch('a:1', client, 1_000, () => {
    isSilent = true;
  });
  while (!isSilent && nowMs < endsMs) {
    nowMs += 100;
    timers.tick(100);
  }
  end();
  return isSilent ? nowMs : undefined;
}

describe('HandshakeWatch', () => {
  const scene = ({ mock: { timers } }: TestContext) => {
    timers.enable({ apis: ['setInterval'] });
    const watch = new HandshakeWatch();
    return (options = {}) => failsAfterMs(timers, watch, options);
  };

  it('gives each step of a handshake the whole time', (t) => {
    assert.equal(scene(t)({ answersMs: [900, 1_800] }), 2_800);
  });

  it('waits longer for a process whose kernel keeps accepting, until an attempt succeeds', (t) => {
    const attempt = scene(t);
    const timesMs = Array.from({ length: 6 }, () => attempt());
    assert.deepEqual(timesMs, [1_000, 1_000, 2_000, 4_000, 8_000, 8_000]);
    assert.equal(attempt({ isAccepted: false }), 1_000);
    assert.equal(attempt({ endsMs: 5_000 }), undefined);
    assert.equal(attempt(), 1_000);
  });
});
