import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { DeathCount, KILLS_MAX, PROGRESS_MS } from '../../../mount/keeper/death-count.ts';
import { wantsKeeper } from '../../../mount/keeper/wants-keeper.ts';

describe('the count of dead workers', () => {
  it('allows any number of kills while some takeovers succeed', () => {
    const deaths = new DeathCount();
    for (let i = 1; i < 5 * KILLS_MAX; i++) {
      assert.equal(deaths.add('SIGKILL', i % KILLS_MAX ? undefined : 0), undefined);
    }
    assert.match(deaths.add('SIGKILL', undefined) ?? '', /killed during their takeover/);
  });

  it('gives up on a request that ends each worker, but not on rare failures', () => {
    const deaths = new DeathCount();
    for (let i = 0; i < 10; i++) assert.equal(deaths.add(1, PROGRESS_MS), undefined);
    assert.equal(deaths.add('SIGSEGV', 10), undefined);
    assert.match(deaths.add(1, 10) ?? '', /3 workers have failed/);
  });
});

it('a keeper starts for a mount in the foreground that can have an intent log', () => {
  const wanted = [
    'mount h:1 d -f',
    '--key k mount --foreground d',
    'mount -fo ro d',
    'mount -f d -o nointentlog,intentlog',
    'mount -f nointentlog',
  ];
  const others = [
    'mount h:1 d',
    'umount -f d',
    'mount -f d -o ro,nointentlog',
    'mount -f d --options driver=fuse-native',
  ];
  assert.deepEqual(
    [...wanted, ...others].filter((line) => wantsKeeper(line.split(' '))),
    wanted,
  );
});
