/** Volumes through real processes. `npm run test:containers` adds Kubernetes and Docker. */
import { after, before, describe } from 'node:test';
import { TestCluster } from '../support/processes/test-cluster.ts';
import { CsiDriver } from '../support/volumes/csi-driver.ts';
import { csiCalls } from './volumes/csi-calls.ts';
import { csiFailures } from './volumes/csi-failures.ts';
import { csiNodes } from './volumes/csi-nodes.ts';
import { dockerCalls } from './volumes/docker-calls.ts';
import { storedVolumes } from './volumes/stored-volumes.ts';

describe('volumes', () => {
  let cluster: TestCluster;
  let driver: CsiDriver;
  before(async () => {
    cluster = await TestCluster.startSingle();
    driver = new CsiDriver(cluster);
    await driver.start();
  });
  after(async () => {
    await driver?.remove();
    await cluster?.remove();
  });

  describe('in the tree', () => storedVolumes(() => cluster));
  describe('of Docker', () => dockerCalls(() => cluster));
  describe('of CSI', () => csiCalls(() => driver));
  describe('of CSI for one node', () => csiNodes(() => cluster));
  describe('of CSI under failures', () =>
    csiFailures(
      () => driver,
      () => cluster,
    ));
});
