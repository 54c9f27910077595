/** The cases of cross-mount.test.ts through the second driver. */
import { after, before, describe, it } from 'node:test';
import { orLong } from '../support/long.ts';
import { crossMountCases } from './cross-mount-cases.ts';
import { MountedThrice } from './cross-mounts.ts';
import { FUSE_NATIVE_LACKS } from './posix-case.ts';
import { reasonToSkip } from './posix-suite.ts';

const SCALE = orLong(0.5, 1);

describe('three mounts of a cluster through fuse-native', () => {
  let mounted: MountedThrice;
  before(async () => {
    mounted = await MountedThrice.start('fuse-native');
  });
  after(() => mounted.remove());

  crossMountCases(SCALE, { wholeReads: false }).forEach((crossCase, index) => {
    const { name, run } = crossCase;
    it(name, { skip: reasonToSkip(crossCase, FUSE_NATIVE_LACKS) ?? false }, () =>
      mounted.inDirectory(`case-${index}`, run),
    );
  });
});
