/** How a worker continues the mount of another one. */
import { ControlClient } from '../../../mount/control-socket.ts';
import { NAMES_EXPIRY_MS } from '../../../mount/devfuse/limits.ts';
import { placeOf } from '../../../mount/keeper/keeper-socket.ts';
import { hasWorker, memoryFolder, readKept } from '../../../mount/keeper/kept-mount.ts';
import type { Succession } from '../../../mount/keeper/messages.ts';
import { splitSource } from '../../../mount/source.ts';
import { ownUid } from '../../../mount/user-folder.ts';
import { VERSION } from '../../base/version.ts';
import { isOfSameCluster } from '../../client/meta/connection/session.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import type { Logger } from '../../ports/logger.ts';
import { noteOf, readNote } from './cluster-note.ts';
import { recordingSessions } from './dead-sessions.ts';
import type { KeeperLink } from './keeper-link.ts';
import { cacheOf, clientNameOf, connect, type MountOptions, servedFileSystem } from './mount-client.ts';
import { checkMountMemory } from './mount-memory.ts';
import { type RunningMount, serveMount } from './serve-mount.ts';
import { Survival } from './survival.ts';

const knownAddresses = (folder: string, { addresses }: MountOptions): string[] => [
  ...new Set([...(readNote(folder)?.addresses ?? []), ...addresses]),
];

/**
 * Rejects unless this program can continue the mount with these options. The old worker serves
 * meanwhile, and stores its data.
 */
export async function checkTakeover(folder: string, options: MountOptions, logger: Logger): Promise<void> {
  const timers = new SystemTimers();
  const [before, note] = [readKept(folder), readNote(folder)];
  if (before === undefined || note === undefined) throw new Error(`files are missing in ${folder}`);
  checkMountMemory(memoryFolder(folder));
  const addresses =
    options.source === before.state.settings.source ? knownAddresses(folder, options) : options.addresses;
  // The intent log has the root and the snapshot, whose names may have changed.
  const whole = { ...options, addresses, source: splitSource(options.source).servers, at: undefined };
  const client = await connect(whole, clientNameOf('replace'), { timers, logger }, undefined);
  const found = noteOf(client);
  const { ticket } = client.meta;
  await client.close();
  if (!isOfSameCluster(ticket, { ...ticket, ...note })) {
    throw new Error('the servers are those of another cluster');
  }
  if (note.client !== found.client) throw new Error('key cannot change to that of another client');
  const kept = readKept(folder) ?? before;
  const old = hasWorker(kept) ? await ControlClient.connect(placeOf(kept), timers) : undefined;
  const report = await old?.ask('store');
  old?.close();
  if (report?.state === 'pending') throw new Error(`the old worker cannot store its data: ${report.reason}`);
}

/** Needs no server. If it rejects, the session and the intent log stay for the next worker. */
export async function takeOver(
  folder: string,
  options: MountOptions,
  {
    link,
    logger,
    succession,
  }: { readonly link: KeeperLink; readonly logger: Logger; readonly succession: Succession },
): Promise<RunningMount> {
  const { reason, restarts, upgrades } = succession;
  const followsCrash = link.assignment.role === 'successor';
  logger[followsCrash ? 'warn' : 'info'](
    { reason, version: VERSION, restarts, upgrades },
    'taking the mount over',
  );
  const timers = new SystemTimers();
  // The hello tells the leader that nothing is cached. A successor was started after the death.
  await timers.sleep(Math.max(0, NAMES_EXPIRY_MS - (followsCrash ? performance.now() : 0)));
  const survival = await Survival.ofSuccessor(link, folder, succession);
  const client = await connect(
    { ...options, addresses: knownAddresses(folder, options) },
    clientNameOf(options.mountPoint, link.pid),
    {
      timers,
      logger,
      onSession: recordingSessions(logger, folder),
      intents: survival.components.memory?.intents,
    },
    undefined,
  );
  return await serveMount(
    client,
    { driver: 'devfuse', isRoot: ownUid() === 0, separateFrom: undefined },
    {
      ...options,
      served: { shared: servedFileSystem(client, options), cache: cacheOf(options), kept: folder },
    },
    { logger, timers, survival },
  );
}
