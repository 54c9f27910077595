import assert from 'node:assert/strict';
import { it } from 'node:test';
import { optionsOf } from '../../../src/daemon/mount/start/settings.ts';

it('RINGFS_MOUNT_MEMORY is the budget of a mount without the option', (t) => {
  const budget = (options: string): number | undefined =>
    optionsOf({ source: 'a:1', addresses: ['a:1'], mountPoint: '/mnt', options }).memoryBytes;
  t.after(() => delete process.env['RINGFS_MOUNT_MEMORY']);
  process.env['RINGFS_MOUNT_MEMORY'] = '300M';
  assert.deepEqual([budget(''), budget('memory=1G')], [300 * 2 ** 20, 2 ** 30]);
  process.env['RINGFS_MOUNT_MEMORY'] = 'much';
  assert.throws(() => budget(''), /RINGFS_MOUNT_MEMORY: 'much' is invalid/);
});
