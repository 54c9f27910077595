import { roomBytes } from '../../../../src/core/space/budget.ts';
import type { MetaMachine } from '../meta-machine.ts';
import type { Site } from '../site.ts';
import type { User } from '../user.ts';

const MIB = 2 ** 20;
const TOTAL_BYTES = 256 * MIB;
/** A few dozen files take this much. */
const LAST_BYTES = 8_000;
const FILES_MAX = 200;

/** The disks of the metadata fill up. Space comes back, and the operator does nothing else. */
export async function fullDisks(site: Site): Promise<void> {
  await site.work(200, 1_500);
  if (site.chance(0.4)) await noWrites(site);
  else await noRoom(site);
  site.world.trace('space comes back');
  for (const { disk } of site.servers) {
    disk.full = false;
    disk.memory.disk = undefined;
  }
}

/** Another program takes the last byte of some disks, so that writes fail. */
async function noWrites(site: Site): Promise<void> {
  const full = site.shuffled(site.servers).slice(0, site.between(1, site.servers.length));
  await site.maybePause();
  site.world.trace(`no write succeeds on ${full.map(({ id }) => id).join(' ')}`);
  for (const { disk } of full) disk.full = true;
  await site.sleep(site.chance(0.1) ? 33_000 : site.between(500, 5_000));
}

/** The disks have no room for growth. What is left is kept for reading and deleting. */
async function noRoom(site: Site): Promise<void> {
  const { world, users } = site;
  const user = site.pick(users);
  for (const each of users) each.stop();
  await site.until('recovery', 'the programs pause', () => !user.isWorking);
  await site.until(
    'recovery',
    'a file is stored',
    async () => (await user.attempt(() => user.make(true))) === 'ok',
  );
  const file = user.files.pop()!;
  for (const each of users) if (each !== user) each.start();
  const bytes = site.chance(0.5) ? site.between(0, LAST_BYTES) : -site.between(0, 5 * MIB);
  world.trace(`the disks have room for ${bytes} bytes`);
  for (const server of site.servers) leaveRoom(server, bytes);
  await site.sleep(1_000);
  world.expect(await runsOutOfSpace(user), 'no-space', `${FILES_MAX} small files get no ENOSPC`);
  world.expect(site.problems().length > 0, 'health', 'all is ok with full disks');
  await site.work(0, 2_000);
  const path = `${file.directory}/${file.name}`;
  const read = await user.attempt(async () => {
    const opened = await user.mount.open(path);
    await user.mount.read(opened).finally(() => user.mount.vfs.release(opened.ino, opened.handle));
  });
  const removed = await user.attempt(() => user.remove(file).then(() => user.mount.meta.durable()));
  world.expect(
    read === 'ok' && removed === 'ok',
    'full-use',
    `reading gives ${read}, and deleting ${removed}`,
  );
}

function leaveRoom({ disk: { memory } }: MetaMachine, bytes: number): void {
  memory.disk = { totalBytes: TOTAL_BYTES, otherBytes: 0 };
  memory.disk.otherBytes = roomBytes(memory.useNow()) - bytes;
}

async function runsOutOfSpace(user: User): Promise<boolean> {
  for (let files = 0; files < FILES_MAX; files++) {
    if ((await user.attempt(() => user.make(true))) === 'ENOSPC') return true;
  }
  return false;
}
