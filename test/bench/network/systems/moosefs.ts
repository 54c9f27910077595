import type { Site } from '../site.ts';
import type { Recipe } from './recipe.ts';

const AS_ROOT = ['WORKING_USER = root', 'WORKING_GROUP = root'];

/** By default, MooseFS answers fsync before it syncs a disk. */
export const moosefs = (name: string, syncsDisks: boolean): Recipe => ({
  name,
  programs: ['mfsmaster', 'mfschunkserver', 'mfsmount', 'mfssetgoal', 'mfsfileinfo'],
  versionCommand: ['mfsmaster', '-v'],
  setup: {
    servers: 'one master, three chunk servers',
    syncs: syncsDisks ? 'content on two servers, metadata on one' : 'nothing',
    encrypts: 'nothing',
    checksum: 'CRC-32',
  },
  async start(site) {
    await startMaster(site, syncsDisks);
    for (const host of site.hosts) await startChunkServer(site, host, syncsDisks);
    for (const directory of site.mountPoints) {
      await site.clients.run('mfsmount', directory, '-H', site.master);
    }
    const [a] = site.mountPoints;
    await site.clients.run('mfssetgoal', '-r', '2', a);
    // Until the chunk servers have joined, a file gets fewer copies.
    const hasTwoCopies = 'echo >"$0/$$"; mfsfileinfo "$0/$$" | grep "copy 2"';
    await site.clients.until('sh', '-c', hasTwoCopies, a);
  },
});

async function startMaster(site: Site, syncsDisks: boolean): Promise<void> {
  const data = await site.disk('master');
  await site.servers.run('sh', '-c', 'printf "MFSM NEW" >"$0/metadata.mfs"', data);
  const config = site.file('master.cfg', [
    ...AS_ROOT,
    `DATA_PATH = ${data}`,
    `EXPORTS_FILENAME = ${site.file('exports.cfg', ['* / rw,alldirs,maproot=0'])}`,
    `CHANGELOG_SAVE_MODE = ${syncsDisks ? 2 : 0}`,
    ...['MATOML', 'MATOCS', 'MATOCL'].map((port) => `${port}_LISTEN_HOST = ${site.master}`),
  ]);
  await site.servers.run('mfsmaster', '-c', config, 'start');
}

async function startChunkServer(site: Site, host: string, syncsDisks: boolean): Promise<void> {
  const config = site.file(`${host}.cfg`, [
    ...AS_ROOT,
    `DATA_PATH = ${await site.disk(host)}`,
    `HDD_CONF_FILENAME = ${site.file(`${host}-disks.cfg`, [await site.disk(`${host}-chunks`)])}`,
    `HDD_FSYNC_BEFORE_CLOSE = ${syncsDisks ? 1 : 0}`,
    `MASTER_HOST = ${site.master}`,
    `BIND_HOST = ${host}`,
    `CSSERV_LISTEN_HOST = ${host}`,
  ]);
  await site.servers.run('mfschunkserver', '-c', config, 'start');
}
