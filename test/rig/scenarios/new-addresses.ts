import assert from 'node:assert/strict';
import type { Scenario } from '../scenario.ts';

export const newAddresses: Scenario = {
  name: 'new-addresses',
  summary: 'every server moves to another address, and then all restart with their old --peers',
  async run(stage) {
    const { rig } = stage;
    for (const server of rig.servers) {
      await rig.stop(server);
      rig.move(server);
      await rig.start(server);
      stage.note(`started ${server} at ${rig.address(server)}`);
      await stage.whole();
      await stage.worksOn(stage.some(rig.mounts));
    }
    for (const server of rig.servers) await rig.stop(server);
    for (const server of rig.servers) await rig.start(server);
    stage.note('restarted all servers; no address of --peers is right');
    await stage.whole();
    const listed = (await rig.status()).servers.map(({ id }) => id);
    assert.deepEqual(listed, rig.servers, 'the status lists each server once');
  },
};
