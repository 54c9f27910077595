import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { modeOption } from '../support/processes/mount-mode.ts';
import { sh, TestCluster } from '../support/processes/test-cluster.ts';
import { FUSE_NATIVE_LACKS } from './posix-case.ts';
import { definePosixSuite, defineToolSuite } from './posix-suite.ts';

/** Defines the POSIX cases and common programs for a mount of a real cluster. */
export function defineClusterSuite(driver: 'devfuse' | 'fuse-native'): void {
  describe(`a cluster mounted with ${driver}`, () => {
    let cluster: TestCluster;
    before(async () => {
      cluster = await TestCluster.startWithDriver(driver, '-o', `suid,dev,${modeOption()}`);
    });
    after(() => cluster.remove());
    const target = {
      label: `${driver} on a cluster`,
      directory: () => cluster.mount,
      ...(driver === 'fuse-native' && { lacks: FUSE_NATIVE_LACKS }),
    };
    definePosixSuite(target);
    defineToolSuite(target);

    it('has logged no error for all of that, and for an unmount right after changes', async () => {
      sh('mkdir -p last/d && echo x > last/d/f && cat last/d/f', cluster.mount);
      assert.equal(await cluster.stop(), 0);
      assert.deepEqual(cluster.loggedErrors(), []);
    });
  });
}
