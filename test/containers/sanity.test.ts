import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { after, before, it } from 'node:test';
import { readMounts } from '../../mount/mount-point.ts';
import { sh, shAsync, TestCluster } from '../support/processes/test-cluster.ts';
import { useOwnSettings } from '../support/sandbox/sandbox.ts';
import { CsiDriver } from '../support/volumes/csi-driver.ts';
import { cached } from './box.ts';

const sanity = cached('csi-sanity');
const settings = mkdtempSync(`${tmpdir()}/sanity-`);
let cluster: TestCluster;
let driver: CsiDriver;

before(async () => {
  useOwnSettings(settings);
  cluster = await TestCluster.startSingle();
  driver = new CsiDriver(cluster);
  await driver.start();
});
after(async () => {
  await driver.remove();
  await cluster.remove();
  sh(`chattr -if ${driver.mountPoint} || true; rm -rf --one-file-system ${driver.folder} ${settings}`);
});

/** Resident memory of the node's plugin, and of the processes of its mount. */
function nodeMib(): number {
  const kib = sh(`ps -o rss= -p $(pgrep -d, -f '${driver.mountPoint.replace('/', '[/]')}')`);
  return Math.round(
    kib
      .trim()
      .split(/\s+/)
      .reduce((sum, each) => sum + Number(each), 0) / 1024,
  );
}

it('a node takes 100 volumes, and then 100 more pods at once', async (t) => {
  const ids: string[] = [];
  const times: number[] = [];
  for (let n = 0; n < 100; n++) {
    ids.push(await driver.create(`v${n}`));
    const start = performance.now();
    const target = await driver.publish(ids[n]!, `first-${n}`);
    times.push(Math.round(performance.now() - start));
    sh(`echo ${n} >${target}/file`);
    if (n === 0 || n === 99) t.diagnostic(`memory with ${n + 1}: ${nodeMib()} MiB`);
  }
  times.sort((a, b) => a - b);
  t.diagnostic(`publishing: median ${times[50]} ms, longest ${times[99]} ms`);
  const targets = await Promise.all(ids.map((id, n) => driver.publish(id, `second-${n}`)));
  assert.equal(sh(`cat ${targets.map((target) => `${target}/file`).join(' ')}`), sh('seq 0 99'));
  for (const [n, id] of ids.entries()) {
    for (const pod of ['first', 'second']) {
      await driver.node.nodeUnpublishVolume({ id, target: driver.path(`${pod}-${n}`) });
    }
    await driver.controller.deleteVolume({ id });
  }
  assert.equal(
    (await readMounts()).filter(({ mountPoint }) => mountPoint.startsWith(driver.folder)).length,
    1,
  );
});

it('csi-sanity finds no fault', async (t) => {
  const output = await shAsync(`cd ${driver.folder}; ${sanity} --ginkgo.no-color --csi.endpoint $PWD/n.sock \
    --csi.controllerendpoint $PWD/c.sock --csi.mountdir $PWD/pods --csi.stagingdir $PWD/staging`);
  t.diagnostic(/^SUCCESS! -- [1-9].*/m.exec(output)?.[0] ?? assert.fail(output));
});
