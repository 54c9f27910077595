import assert from 'node:assert/strict';
import { it } from 'node:test';
import { processId } from '../../../../mount/keeper/kept-mount.ts';
import { refuseOldKeeper } from '../../../../src/daemon/mount/start/replace.ts';

const keeper = processId(process.pid);

it('refuses to replace a mount whose keeper is older than 0.4.0, and names its process', () => {
  assert.throws(() => refuseOldKeeper('/mnt', { keeper }), {
    name: 'CliError',
    message: '/mnt was not replaced: its keeper runs a RingFS before 0.4.0',
    hint: new RegExp(`^run kill -KILL ${process.pid} `),
  });
});

it('accepts a newer keeper, and an old one that has ended', () => {
  refuseOldKeeper('/mnt', { keeper, keepsPackages: true });
  refuseOldKeeper('/mnt', { keeper: { ...keeper, startTicks: keeper.startTicks + 1 } });
});
