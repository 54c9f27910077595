/** A short run of the cases of several mounts, in the mode that users and containers get. */
import { after, before, describe, it } from 'node:test';
import { orLong } from '../support/long.ts';
import { crossMountCases } from './cross-mount-cases.ts';
import { MountedThrice } from './cross-mounts.ts';

describe('three synchronous mounts of a server', () => {
  let mounted: MountedThrice;
  before(async () => {
    mounted = await MountedThrice.start('devfuse', { mode: 'synchronous', isSingle: true });
  });
  after(() => mounted.remove());

  crossMountCases(orLong(0.5, 1), { wholeReads: true }).forEach(({ name, run }, index) => {
    it(name, () => mounted.inDirectory(`case-${index}`, run));
  });
});
