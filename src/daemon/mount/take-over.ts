/** How a worker continues the mount of another one. */
import { ControlClient } from '../../../mount/control-socket.ts';
import { NAMES_EXPIRY_MS } from '../../../mount/devfuse/limits.ts';
import { placeOf } from '../../../mount/keeper/keeper-socket.ts';
import { hasWorker, type KeptMount, readKept } from '../../../mount/keeper/kept-mount.ts';
import { ownProgram } from '../../../mount/keeper/kept-program.ts';
import type { Succession } from '../../../mount/keeper/messages.ts';
import { VERSION } from '../../base/version.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import type { Logger } from '../../ports/logger.ts';
import { readNote } from './cluster-note.ts';
import { recordingSessions } from './dead-sessions.ts';
import type { KeeperLink } from './keeper-link.ts';
import { cacheOf, clientNameOf, connect, type MountOptions, servedFileSystem } from './mount-client.ts';
import { type RunningMount, serveMount } from './serve-mount.ts';
import { Survival } from './survival.ts';
import { checkCluster, problemOfSuccession } from './takeover-checks.ts';
import { durableOf, writeModeOf } from './write-mode.ts';

/** The time in which the old worker stores its data, so that less depends on the takeover. */
const STORE_MS_MAX = 5_000;

const knownAddresses = (folder: string, { addresses }: MountOptions): string[] => [
  ...new Set([...(readNote(folder)?.addresses ?? []), ...addresses]),
];

/** Rejects unless this program can continue the mount with these options. The old worker serves. */
export async function checkTakeover(folder: string, options: MountOptions, logger: Logger): Promise<void> {
  const isSameSource = options.source === readKept(folder)?.state.settings.source;
  const addresses = isSameSource ? knownAddresses(folder, options) : options.addresses;
  await checkCluster(folder, { ...options, addresses }, logger);
  const kept = readKept(folder);
  if (kept !== undefined && hasWorker(kept)) await letStore(kept);
  const problem = await problemOfSuccession(folder, { program: ownProgram(), key: options.key });
  if (problem !== undefined) throw new Error(problem);
}

/** Rejects if the cluster refuses the data. What is only late passes through the intent log. */
async function letStore(kept: KeptMount): Promise<void> {
  const timers = new SystemTimers();
  const old = await ControlClient.connect(placeOf(kept), timers);
  const report = await Promise.race([old?.ask('store'), timers.sleep(STORE_MS_MAX).then(() => undefined)]);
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
  // serveMount() would come to the same mode, but with a second hello.
  const durable = durableOf(await writeModeOf(options, survival.inherited?.deviceNumber));
  const client = await connect(
    { ...options, durable, addresses: knownAddresses(folder, options) },
    clientNameOf(options.mountPoint, link.pid),
    {
      timers,
      logger,
      onSession: recordingSessions(logger, folder),
      intents: survival.components.memory?.intents,
    },
  );
  const served = { shared: servedFileSystem(client, options), cache: cacheOf(options), kept: folder };
  return await serveMount(client, 'devfuse', { ...options, served }, { logger, timers, survival });
}
