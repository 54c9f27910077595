import { BlockDisk, REPORT_INTERVAL_MS } from '../block-machine.ts';
import { MetaDisk } from '../meta-disk.ts';
import { outcomeOf } from '../mount.ts';
import type { Site } from '../site.ts';

/** By then each block node has reported to a new leader. */
const NOTICE_MS = 2.5 * REPORT_INTERVAL_MS;
const LOOK_MS = 250;

/** One of three metadata servers starts with an empty disk, or with an old image. */
export async function memberDisk(site: Site): Promise<void> {
  const { world } = site;
  const server = site.pick(site.servers);
  const isEmpty = site.chance(0.4);
  const wrong = isEmpty ? new MetaDisk(world) : server.disk.image();
  await site.work(200, 4_000);
  server.stop();
  const right = server.disk;
  // Raft counts on the disk of each voter. So the others must have all entries before it goes back.
  const committed = (await site.leader()).replica!.status().commitIndex;
  await site.until('recovery', 'the others have all entries', () =>
    site.servers.every((other) => other === server || (other.replica?.appliedIndex() ?? 0) >= committed),
  );
  server.disk = wrong;
  server.joins = false;
  server.start();
  await site.sleep(site.between(500, 3_000));
  if (isEmpty) {
    world.expect(server.running === undefined, 'health', `${server.id} takes part with an empty disk`);
  }
  if (site.chance(0.5)) {
    if (isEmpty) await site.rejoin(server);
    return;
  }
  server.stop();
  await site.leader();
  await site.sleep(500);
  server.disk = right;
  server.start();
}

/** All metadata servers start with empty disks, and make a new cluster of the same name. */
export async function emptyDisks(site: Site): Promise<void> {
  await site.work(200, 1_500);
  const right = await runWith(
    site,
    site.servers.map(() => new MetaDisk(site.world)),
  );
  // The other cluster keeps running while the right disks come back one by one.
  const oneByOne = site.chance(0.5);
  if (!oneByOne) site.stopServers();
  for (const server of site.shuffled(site.servers)) {
    const isMixed = site.servers.some(({ disk }) => !disk.isWrong);
    if (isMixed) {
      site.world.expect(site.problems().length > 0, 'health', 'all is ok with disks of two clusters');
    }
    server.stop();
    server.disk = right[site.servers.indexOf(server)]!;
    server.start();
    if (oneByOne) await site.sleep(site.between(500, 2_500));
  }
}

/** All metadata servers start with the images of one earlier moment. */
export async function oldImages(site: Site): Promise<void> {
  // A mount that sleeps from now on knows nothing that the images lack.
  if (site.world.random('early sleeper').next() < site.world.options.sleepers) {
    await site.pause(site.pick(site.users), site.between(1_500, 3_000));
  }
  const images = site.servers.map(({ disk }) => disk.image());
  const lastIndex = Math.max(...site.servers.map(({ replica }) => replica?.status().lastIndex ?? 0));
  const termNow = (): number => Math.max(...site.servers.map(({ replica }) => replica?.status().term ?? 0));
  const term = termNow();
  // The log of a young image soon grows to the length of the right one.
  await site.work(0, site.chance(0.6) ? 300 : 5_000);
  // The empty entry of an election is the same in both histories, so it tells a node nothing.
  await site.until('recovery', 'the block nodes see a later index', () =>
    site.ring.nodes.every(({ knownIndex }) => knownIndex > lastIndex + termNow() - term),
  );
  const right = await runWith(site, images);
  site.stopServers();
  for (const [at, server] of site.servers.entries()) server.disk = right[at]!;
  await site.startServers();
}

/** Runs the servers with wrong disks for a while. Returns the right ones. */
async function runWith(site: Site, disks: readonly MetaDisk[]): Promise<MetaDisk[]> {
  const { world, servers } = site;
  await site.maybePause();
  site.stopServers();
  const right = servers.map(({ disk }) => disk);
  site.ring.disksAside = right;
  for (const [at, server] of servers.entries()) {
    server.disk = disks[at]!;
    server.disk.isWrong = true;
    server.joins = false;
  }
  await site.startServers();
  const leads = (): boolean => servers.some(({ replica }) => replica?.isLeader());
  for (let lives = site.chance(0.25) ? 2 : 1; lives > 0; lives--) {
    await site.until('recovery', 'the wrong metadata gets a leader', leads);
    await site.sleep(NOTICE_MS);
    await watchAlarm(site, site.chance(0.1) ? 32_000 : site.between(0, 7_000));
    if (lives === 1) break;
    // An operator's first remedy is a restart.
    site.stopServers();
    await site.startServers();
  }
  world.trace('the right disks come back');
  return right;
}

/** The alarm must last, and a new mount must not get in. */
async function watchAlarm(site: Site, ms: number): Promise<void> {
  const { world } = site;
  const newcomer = site.chance(0.3)
    ? site.mount({ name: `new${world.moment()}`, worksAhead: false })
    : undefined;
  const tried = newcomer && outcomeOf(newcomer.mkdir('stray'));
  void tried?.then((outcome) =>
    world.expect(outcome !== 'ok', 'fence', 'a new mount writes into the wrong metadata'),
  );
  for (let left = ms; left >= 0; left -= LOOK_MS) {
    world.expect(site.problems().length > 0, 'health', 'all is ok with the wrong disks');
    await site.sleep(LOOK_MS);
  }
  if (newcomer !== undefined) world.kill(newcomer.process);
}

/** A block node starts with an empty disk, or with an old image. It may get its own disk back. */
export async function nodeDisk(site: Site): Promise<void> {
  const node = site.pick(site.ring.nodes);
  const wrong = site.chance(0.4) ? new BlockDisk() : site.pick([node.disk.image(), node.firstImage]);
  await site.work(200, 4_000);
  await node.stop();
  // Repair has completed the copies that a crash has left out.
  site.ring.repair();
  const right = node.disk;
  node.disk = wrong.image();
  node.start();
  await site.sleep(site.between(1_000, 7_000));
  if (site.chance(0.5)) return;
  await node.stop();
  node.disk = right;
  node.start();
}
