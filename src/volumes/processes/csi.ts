/** The processes of the CSI driver. Each runs until `stopped`, and throws CliError. */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describeMount } from '../../../mount/local-mounts.ts';
import { ownUid } from '../../../mount/user-folder.ts';
import { ClusterClient, find, type Member } from '../../admin/cluster-client.ts';
import { type ChosenCluster, chosenCluster } from '../../admin/discovery/chosen-cluster.ts';
import { findAddresses } from '../../admin/discovery/find-servers.ts';
import { keyFileInUse } from '../../admin/discovery/keys.ts';
import { NodeClient } from '../../admin/node-client.ts';
import { deferred } from '../../base/async.ts';
import { ControllerService, NodeService } from '../../gen/ringfs/kubernetes/csi.ts';
import { RegistrationService } from '../../gen/ringfs/kubernetes/registration.ts';
import { BlockNodeMode } from '../../gen/ringfs/v1/namespace.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import type { Logger } from '../../ports/logger.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { CsiController } from '../csi/controller.ts';
import { csiServer, registration } from '../csi/identity.ts';
import { CsiNode } from '../csi/node.ts';
import { podApi } from '../kubernetes/api.ts';
import { FullClaims } from '../kubernetes/full-claims.ts';
import { isLeaving, untilUnused } from '../kubernetes/linger.ts';
import type { ClusterChange } from '../kubernetes/servers/plan.ts';
import { ServerOperator } from '../kubernetes/servers/server-operator.ts';
import { warnWaitingPod } from '../kubernetes/waiting-pods.ts';
import { MountRunner, mountProblem } from '../node/mount-runner.ts';
import { NodeMount } from '../node/node-mount.ts';
import { SpareHolder } from '../node/spare-holder.ts';
import { VolumeLocks } from '../node/volume-locks.ts';
import { volumeChore } from '../volume-chore.ts';
import { VolumeClient } from '../volume-client.ts';
import { driverLogger, mountPointOf, serving } from './serving.ts';

/** After this time the controller plans again, from what it finds then. */
const CHANGE_MS_MAX = 15_000;
/** The kubelet reports a shutdown while it begins to stop the pods. */
const REPORT_MS = 500;

interface DriverFlags {
  readonly socket: string;
  readonly name: string;
  readonly root: string;
}

interface NodeFlags extends DriverFlags {
  readonly reach: string;
  readonly nodeId: string;
  readonly hold: number;
  readonly events?: boolean;
}

interface KeeperFlags extends ChosenCluster {
  readonly options?: string;
  readonly stateFile: string;
  readonly linger: number;
}

const QUOTA_INTERVAL_MS = 30_000;
const SERVERS_INTERVAL_MS = 2_000;
const HOLDER_INTERVAL_MS = 500;

function requireRoot(): void {
  if (ownUid() !== 0) throw new CliError('only root can mount volumes', 'run this in a privileged container');
}

export async function runController(
  flags: DriverFlags & ChosenCluster & { readonly events?: boolean; readonly serverSet?: string },
  stopped: Promise<string>,
): Promise<void> {
  const { socket, name, root, events, serverSet } = flags;
  const servers = findAddresses(flags);
  const logger = driverLogger();
  const claims = events === true ? new FullClaims(podApi(), root) : undefined;
  await using client = new VolumeClient(async () => ({ servers, keyFile: keyFileInUse(), root }));
  using _server = await serving(
    csiServer(name, logger).add(ControllerService, new CsiController(client, logger)),
    socket,
  );
  using _sweeper = client.sweeping(logger);
  using _watcher =
    claims &&
    volumeChore(logger, 'looking for full volumes', QUOTA_INTERVAL_MS, async () =>
      claims.check(await client.use((_, { quotas }) => quotas.list()), performance.now()),
    );
  using _operator = serverSet === undefined ? undefined : operating(serverSet, logger);
  await stopped;
}

function operating(name: string, logger: Logger): Disposable {
  const components = { api: podApi(), clock: new SystemTimers(), logger, change: changeCluster };
  const operator = new ServerOperator(components, { name });
  return volumeChore(logger, 'looking after the servers', SERVERS_INTERVAL_MS, () => operator.round());
}

const keeping = (locks: VolumeLocks, logger: Logger): Disposable =>
  volumeChore(logger, 'locking a volume', HOLDER_INTERVAL_MS, () => locks.poll());

export async function runNode(directory: string, flags: NodeFlags, stopped: Promise<string>): Promise<void> {
  const { socket, name, root, reach, nodeId, hold } = flags;
  if (path.relative(reach, root).split('/')[0] === '..') {
    throw usageError(`--root ${root} is outside of --reach ${reach}`);
  }
  requireRoot();
  const logger = driverLogger();
  const mountPoint = mountPointOf(directory);
  const advice = (): string =>
    mountProblem(mountPoint) ??
    `see kubectl describe for RingFS's mount pod on ${nodeId}, and for its keys pod`;
  const mount = new NodeMount({ logger, describe: describeMount, advice }, { mountPoint, reach, root });
  const api = flags.events === true ? podApi() : undefined;
  const onHeld = (target: string, reason: string): void => {
    if (api === undefined) return;
    const message = `the pod cannot end: ${reason}; if a drain has stopped the servers, uncordon their node`;
    warnWaitingPod(api, nodeId, target, message).catch((err: unknown) =>
      logger.warn({ err }, 'cannot add an event'),
    );
  };
  await using holder = new SpareHolder(logger, mountPoint, hold * 1000);
  // Kubernetes takes the socket as the sign that the other pod may go. A failure is logged below.
  await holder.poll().catch(() => {});
  using _holder = volumeChore(logger, 'holding the mount', HOLDER_INTERVAL_MS, () => holder.poll());
  using locks = new VolumeLocks(mountPoint);
  using _locks = keeping(locks, logger);
  const refused = deferred<string>();
  const server = csiServer(name, logger)
    .add(NodeService, new CsiNode(mount, locks, { nodeId, root }, onHeld))
    .add(RegistrationService, registration(name, refused.resolve));
  using _server = await serving(server, socket);
  // A new socket makes the kubelet try again.
  const reason = await Promise.race([refused.promise, stopped.then(() => undefined)]);
  if (reason !== undefined) throw new CliError(`the kubelet refuses the driver: ${reason}`);
}

export async function runKeeper(
  directory: string,
  { options, stateFile, linger, ...named }: KeeperFlags,
  stopped: Promise<string>,
): Promise<void> {
  requireRoot();
  const cluster = await chosenCluster(named);
  const source = findAddresses(cluster).join(',');
  const [logger, mountPoint] = [driverLogger(), mountPointOf(directory)];
  using locks = new VolumeLocks(mountPoint);
  using _locks = keeping(locks, logger);
  const runner = new MountRunner(logger, {
    source,
    keyFile: cluster.key,
    mountPoint,
    options,
    stateFile,
    lingerMs: linger * 1000,
  });
  await Promise.race([runner.run(), stopped]).catch((error: Error) => {
    throw new CliError(`cannot run the mount: ${error.message}`);
  });
  if (await runner.stop()) return;
  throw new CliError(
    'not all written data is stored',
    'the next mount of this node stores the closed files, also after a restart; do not remove the node before',
  );
}

/** Takes a step of the chart's controller, as `ringfs cluster` or `node` would. Throws CliError. */
export async function changeCluster(step: ClusterChange, leader: string, address: string): Promise<void> {
  const { id } = step;
  const cluster = new ClusterClient([leader], CHANGE_MS_MAX);
  const setMode = (mode: BlockNodeMode, force = false): Promise<unknown> =>
    new NodeClient(cluster).change({ id, mode, force });
  const isMember = (all: readonly Member[]): boolean => find(all, id) !== undefined;
  const changes: Record<ClusterChange['kind'], () => Promise<unknown>> = {
    add: () => cluster.change({ $case: 'add', value: { id, address, learner: true } }, isMember),
    promote: () =>
      cluster.change({ $case: 'promote', value: id }, (all) => find(all, id)?.role !== 'learner'),
    removeMember: () =>
      cluster.change({ $case: 'remove', value: { id, force: false } }, (all) => !isMember(all)),
    activate: () => setMode(BlockNodeMode.UNSPECIFIED),
    drain: () => setMode(BlockNodeMode.DRAINING, step.kind === 'drain' && step.force),
    removeNode: () => setMode(BlockNodeMode.REMOVED),
  };
  await changes[step.kind]();
}

/** The hook that delays the stop of a server. Its error becomes an event of the pod. */
export async function runLinger(
  metricsUrl: string,
  { nodeId, atMost }: { readonly nodeId: string; readonly atMost: number },
): Promise<void> {
  await sleep(REPORT_MS);
  if (!(await isLeaving(podApi(), nodeId)) || (await untilUnused(metricsUrl, atMost * 1000))) return;
  throw new CliError(
    `pods on ${nodeId} still have volumes after ${atMost} s, and this server stops now`,
    'if they need more time, raise servers.lingerSeconds',
  );
}
