import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { decideFuseblk, type FuseblkMachine } from '../../../mount/devfuse/fuseblk.ts';

const SAFE: FuseblkMachine = {
  kernel: '6.18.0',
  isRoot: true,
  inInitialNamespaces: true,
  inInitialUserNamespace: true,
  hasLoopDevices: true,
};

describe('the type fuseblk', () => {
  it('is the default from Linux 6.18 on', () => {
    const isChosen = (kernel: string): boolean => decideFuseblk({ ...SAFE, kernel }).isChosen;
    const safe = ['6.18-rc1', '6.19.3+deb14-amd64', '7.0.0', '10.1.0'];
    const others = ['5.19.0', '6.1.0-40-amd64', '6.8.0', '6.17.13', '6', 'unknown', ''];
    assert.deepEqual([...safe, ...others].filter(isChosen), safe);
  });

  it('is not the default for a user, in a container or without loop devices', () => {
    const reasons = { isRoot: /root/, inInitialNamespaces: /container/, hasLoopDevices: /loop/ };
    for (const [missing, expected] of Object.entries(reasons)) {
      const { isChosen, reason } = decideFuseblk({ ...SAFE, [missing]: false });
      assert.equal(isChosen, false);
      assert.match(reason, expected);
    }
  });
});
