import type { BlockId } from '../../../../src/base/ids.ts';
import { newEpoch } from '../../../../src/core/namespace/identity.ts';
import { decodeDump } from '../../../../src/server/meta/maintenance/dump-format.ts';
import { MaintenanceError } from '../../../../src/server/meta/maintenance/errors.ts';
import { forceSingleMember, surveySurvivor } from '../../../../src/server/meta/maintenance/force-single.ts';
import { loadDump } from '../../../../src/server/meta/maintenance/load-dump.ts';
import { offlineDump } from '../../../../src/server/meta/maintenance/offline-dump.ts';
import { fileOf, inOrder } from '../../../support/meta/dumps.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';
import { SimLogger } from '../../harness/world.ts';
import { audit } from '../audit.ts';
import type { Line } from '../ledger.ts';
import { MetaDisk } from '../meta-disk.ts';
import type { MetaMachine } from '../meta-machine.ts';
import type { Site } from '../site.ts';
import { CLUSTER_ID, GRACE_MS } from '../world.ts';

/** Time in which garbage collection finds and condemns a copy without a row. */
const COLLECTION_MS = 8 * GRACE_MS;

interface Dump {
  readonly file: Uint8Array;
  /** The lines that were durable before the dump began. */
  readonly lines: readonly Line[];
}

/** Dumps the metadata, and restores it later. The restore may be repeated, or regretted. */
export async function restore(site: Site): Promise<void> {
  const { world, ledger, servers } = site;
  const dump = site.chance(0.7) ? await dumpOnline(site) : await dumpOffline(site);
  await site.work(0, 5_000);
  await site.maybePause();
  const leader = await site.leader();
  const before = { disk: leader.disk, lines: ledger.synced() };
  await load(site, dump);
  const sequel = site.pick(['none', 'none', 'again', 'undo']);
  if (sequel !== 'none') await site.work(500, 3_000);
  if (sequel === 'again') {
    world.counts.repeatedRestores++;
    if (site.chance(0.5)) await auditAndGoOn(site);
    await load(site, dump);
  } else if (sequel === 'undo') {
    world.counts.undoneRestores++;
    const abandoned = (await site.leader()).disk;
    site.stopServers();
    leader.disk = before.disk;
    await recoverFrom(site, leader, abandoned, () => before.lines);
    for (const server of servers) if (server !== leader) await site.rejoin(server);
  }
  await expectBrake(site);
}

async function auditAndGoOn(site: Site): Promise<void> {
  await expectBrake(site);
  await audit(site);
  for (const user of site.users) user.start();
}

async function dumpOnline(site: Site): Promise<Dump> {
  const lines = site.ledger.synced();
  const file = await site.ask('a dump is made', async ({ replica }) => {
    await replica.readBarrier();
    return await fileOf(await replica.capture());
  });
  return { file, lines };
}

/** The dump of a copy of the leader's disk. */
async function dumpOffline(site: Site): Promise<Dump> {
  const lines = site.ledger.synced();
  const { id, disk } = await site.leader();
  const onDamaged = (reason: string): void => site.world.expect(false, 'dump', reason);
  const parts = offlineDump(disk.image().memory, { clusterId: CLUSTER_ID, serverId: id }, onDamaged);
  return { file: await fileOf(parts), lines };
}

async function load(site: Site, { file, lines }: Dump): Promise<void> {
  const { world, servers } = site;
  const abandoned = (await site.leader()).disk;
  site.stopServers();
  world.trace('a dump is restored');
  const members = servers.map(({ id, address }) => ({ id, address }));
  for (const server of servers) {
    server.disk = new MetaDisk(world);
    server.disk.initialMembers = {};
    await loadDump(decodeDump(inOrder([file])), server.disk.memory, { id: server.id, members });
  }
  await beginAnew(site, lines, abandoned, () => site.startServers());
}

/** A majority is lost, or the only server has only an old image. One server goes on alone. */
export async function recovery(site: Site): Promise<void> {
  const { world, servers, ledger } = site;
  const chosen = site.pick(servers);
  const image = servers.length === 1 ? chosen.disk.image() : undefined;
  await site.work(200, 2_000);
  if (servers.length > 1 && site.chance(0.6)) chosen.stop(site.chance(0.5));
  await site.sleep(site.between(0, 4_000));
  await site.maybePause();
  const leader = await site.leader();
  const abandoned = leader.disk.image();
  site.stopServers();
  chosen.disk = image ?? chosen.disk;
  const survivor = await firstVoter([chosen, ...servers]);
  const others = servers.filter((server) => server !== survivor);
  await recoverFrom(site, survivor, abandoned, (index) => ledger.synced(index));
  if (others.length > 0 && site.chance(0.5)) {
    world.counts.returnedMajorities++;
    await returnOfMajority(site, others, survivor);
  }
  for (const server of others) await site.rejoin(server);
  await expectBrake(site);
}

/**
 * A server that has just joined may have lost its promotion with the power. `meta recover` refuses
 * it, and the operator takes another one, as the message says.
 */
async function firstVoter(servers: readonly MetaMachine[]): Promise<MetaMachine> {
  for (const server of servers) {
    try {
      await surveySurvivor(server.disk.image().memory, new RecordingLogger());
      return server;
    } catch (error) {
      if (!(error instanceof MaintenanceError && error.message.includes('is not a voter'))) throw error;
    }
  }
  throw new Error('no server is a voter by its own disk');
}

/** `linesUpTo` gives the lines that must survive, by the last index that is surely committed. */
async function recoverFrom(
  site: Site,
  survivor: MetaMachine,
  abandoned: MetaDisk,
  linesUpTo: (index: number) => readonly Line[],
): Promise<void> {
  const { world } = site;
  const command = world.spawn('recover');
  const epoch = newEpoch(site.random, command.wallTime());
  const { commit, last } = await forceSingleMember(survivor.disk.memory, new SimLogger(command), epoch);
  world.trace(`${survivor.id} is recovered, with entries up to ${last.index}`);
  const shared = abandoned.termAt(last.index) === last.term ? last.index : commit;
  await beginAnew(site, linesUpTo(shared), abandoned, async () => survivor.start());
}

/** Starts the new epoch, and notes the blocks that only the abandoned history refers to. */
async function beginAnew(
  site: Site,
  kept: readonly Line[],
  abandoned: MetaDisk,
  start: () => Promise<void>,
): Promise<void> {
  const { ledger, logs, ring } = site;
  ledger.goBackTo(kept);
  site.wentBack = true;
  logs.recovering();
  await site.sleep(site.between(0, 2_000));
  await start();
  const { disk } = await site.leader();
  const isLost = (id: BlockId): boolean =>
    (abandoned.referencesTo(id) ?? 0) > 0 && ring.nodes.every((node) => node.disk.store.blocks.has(id));
  const lost = [...ring.nodes[0]!.disk.store.blocks.keys()].filter(isLost);
  // Mounts hand over their pending changes now, which may refer to some of these blocks. Programs
  // delete others.
  await site.sleep(3 * GRACE_MS);
  logs.guard(lost.filter((id) => isLost(id) && disk.referencesTo(id) === undefined));
}

/** The servers that were thought lost start again, and elect a leader of the old epoch. */
async function returnOfMajority(
  site: Site,
  lost: readonly MetaMachine[],
  survivor: MetaMachine,
): Promise<void> {
  const { world, users } = site;
  await site.until(
    'recovery',
    'all mounts follow the recovery',
    () =>
      world.options.blindSpots > 0 ||
      users.every(
        ({ mount }) =>
          !mount.process.paused &&
          mount.meta.stats().leaseHeld &&
          mount.meta.stats().leader === survivor.address,
      ),
  );
  site.ring.disksAside = [survivor.disk];
  for (const server of lost) {
    server.disk.isWrong = true;
    server.start();
  }
  await site.sleep(2_000);
  world.expect(site.problems().length > 0, 'health', 'all is ok with servers of two epochs');
  if (site.chance(0.6)) {
    // Mounts and block nodes look for another leader, and find the wrong one.
    survivor.stop();
    await site.sleep(site.between(1_000, COLLECTION_MS));
    survivor.start();
  }
  await site.sleep(site.between(0, 2_000));
  for (const server of lost) server.stop();
}

/** Many blocks of lost files must raise an alarm. The audit gives them up. */
async function expectBrake(site: Site): Promise<void> {
  const { world, logs } = site;
  if (logs.isGuarding) {
    await site.ask('the brake is set', async ({ server }) =>
      (await server.garbage(false))?.held === true || !logs.isGuarding ? true : undefined,
    );
  }
  if (logs.isGuarding) {
    world.counts.brakes++;
    world.expect(site.problems().length > 0, 'health', 'all is ok while garbage collection has stopped');
  }
  logs.guard([]);
}
