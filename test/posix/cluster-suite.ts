import { after, before, describe } from 'node:test';
import { TestCluster } from '../support/processes/test-cluster.ts';
import { FUSE_NATIVE_LACKS } from './posix-case.ts';
import { definePosixSuite, defineToolSuite } from './posix-suite.ts';

/** Defines the POSIX cases and common programs for a mount of a real cluster. */
export function defineClusterSuite(driver: 'devfuse' | 'fuse-native'): void {
  describe(`a cluster mounted with ${driver}`, () => {
    let cluster: TestCluster;
    before(async () => {
      cluster = await TestCluster.startWithDriver(driver, '-o', 'suid,dev');
    });
    after(() => cluster.remove());
    const target = {
      label: `${driver} on a cluster`,
      directory: () => cluster.mount,
      ...(driver === 'fuse-native' && { lacks: FUSE_NATIVE_LACKS }),
    };
    definePosixSuite(target);
    defineToolSuite(target);
  });
}
