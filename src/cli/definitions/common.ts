import { type Command, Option } from 'commander';
import { DEFAULT_DATA, SERVERS_VARIABLE } from '../../admin/discovery/cluster-choice.ts';
import { duration } from '../../text/duration.ts';
import { parseAddresses } from '../../text/values.ts';

/**
 * Modules of the commands, loaded when one runs: to load them all takes longer than most commands.
 */
export const commands = {
  backupCreate: () => import('../commands/backup/create.ts'),
  backupLs: () => import('../commands/backup/ls.ts'),
  backupRestore: () => import('../commands/backup/restore.ts'),
  backupUpkeep: () => import('../commands/backup/upkeep.ts'),
  bench: () => import('../commands/bench/bench.ts'),
  cat: () => import('../commands/files/cat.ts'),
  changeAttributes: () => import('../commands/files/change-attributes.ts'),
  client: () => import('../commands/client.ts'),
  cluster: () => import('../commands/cluster.ts'),
  completion: () => import('../commands/completion.ts'),
  cp: () => import('../commands/files/cp.ts'),
  csi: () => import('../../volumes/processes/csi.ts'),
  csiLinger: () => import('../../volumes/processes/linger.ts'),
  csiKeys: () => import('../../volumes/processes/keys.ts'),
  debug: () => import('../commands/debug/debug.ts'),
  diff: () => import('../commands/history/diff.ts'),
  doctor: () => import('../commands/doctor/doctor.ts'),
  down: () => import('../../daemon/local-cluster/down.ts'),
  du: () => import('../commands/files/du.ts'),
  find: () => import('../commands/files/find.ts'),
  fsck: () => import('../commands/fsck.ts'),
  gc: () => import('../commands/gc.ts'),
  get: () => import('../commands/files/get.ts'),
  history: () => import('../commands/history/history.ts'),
  info: () => import('../commands/files/info.ts'),
  invite: () => import('../commands/invite.ts'),
  init: () => import('../../setup/init.ts'),
  install: () => import('../../setup/install.ts'),
  join: () => import('../../setup/join.ts'),
  leave: () => import('../../setup/leave.ts'),
  key: () => import('../commands/key.ts'),
  link: () => import('../commands/link.ts'),
  logger: () => import('../../io/log/pino-logger.ts'),
  ls: () => import('../commands/files/ls.ts'),
  mcp: () => import('../../daemon/mcp-process.ts'),
  metaCheck: () => import('../commands/meta-check.ts'),
  metaDump: () => import('../commands/meta-dump.ts'),
  metaLoad: () => import('../commands/meta-load.ts'),
  metaRecover: () => import('../commands/meta-recover.ts'),
  mirrorRoles: () => import('../commands/mirror/roles.ts'),
  mirrorRun: () => import('../commands/mirror/run.ts'),
  mirrorStatus: () => import('../commands/mirror/status.ts'),
  mkdir: () => import('../commands/files/mkdir.ts'),
  mount: () => import('../../daemon/mount/start/run-mount.ts'),
  mountReplace: () => import('../../daemon/mount/start/replace.ts'),
  mv: () => import('../commands/files/mv.ts'),
  node: () => import('../commands/node.ts'),
  profile: () => import('../commands/profile/profile.ts'),
  put: () => import('../commands/files/put.ts'),
  quota: () => import('../commands/quota.ts'),
  rm: () => import('../commands/files/rm.ts'),
  server: () => import('../../daemon/server/run-server.ts'),
  sessions: () => import('../commands/sessions.ts'),
  purge: () => import('../commands/purge.ts'),
  restore: () => import('../commands/history/restore.ts'),
  retention: () => import('../commands/retention.ts'),
  snapshot: () => import('../commands/snapshot.ts'),
  stat: () => import('../commands/files/stat.ts'),
  status: () => import('../commands/status.ts'),
  tier: () => import('../commands/tier.ts'),
  disk: () => import('../commands/disk.ts'),
  top: () => import('../commands/top/top.ts'),
  sync: () => import('../commands/sync.ts'),
  umount: () => import('../commands/mounts.ts'),
  up: () => import('../../daemon/local-cluster/up.ts'),
  usage: () => import('../commands/usage.ts'),
  volume: () => import('../commands/volume.ts'),
  volumePlugin: () => import('../../volumes/processes/plugin.ts'),
  watch: () => import('../commands/files/watch.ts'),
  warmup: () => import('../commands/warmup.ts'),
};

/** An action that loads its module first. */
export function lazily<M, A extends unknown[]>(
  load: () => Promise<M>,
  pick: (module: M) => (...args: A) => Promise<void>,
): (...args: A) => Promise<void> {
  return async (...args) => pick(await load())(...args);
}

/** Resolves with the name of the first SIGINT, SIGTERM or SIGHUP. */
export function stopSignal(): Promise<string> {
  return new Promise((resolve) => {
    for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(name, () => resolve(name));
  });
}

const DAY_SECONDS = 86_400;
export const SERVERS_HELP = `servers to ask, as host:port[,host:port...] (default: ${SERVERS_VARIABLE}, else those of --data or /etc/ringfs)`;

export const json = (): Option => new Option('--json', 'print JSON');

export const data = (description = 'data directory of ringfs up'): Option =>
  new Option('--data <dir>', description).default(DEFAULT_DATA);

export const key = (): Option =>
  new Option(
    '--key <file>',
    'key of the cluster or of a client (default: the one in --data, RINGFS_KEY_FILE, or that of the mount or of /etc/ringfs)',
  );

/**
 * Adds the options of commands that look for a running cluster: its data directory (see
 * findServers()), and its key (see keyFileFor()).
 */
export const ofCluster = (command: Command, dataHelp = 'data directory of ringfs up'): Command =>
  command
    .option('--data <dir>', `${dataHelp} (default: ${DEFAULT_DATA}, else the mount of this directory)`)
    .addOption(key());

export const servers = (description = SERVERS_HELP): Option =>
  new Option('--servers <addresses>', description).argParser(parseAddresses);

export const timeout = (description = 'time limit'): Option =>
  new Option('--timeout <seconds>', description).argParser(duration(1, DAY_SECONDS)).default(60);

export const scratch = (): Option =>
  new Option(
    '--scratch <dir>',
    'directory to sort in; needs as much space as the metadata (default: TMPDIR)',
  );

/** -o may be given more than once, as for mount(8). */
export const mountOptions = (description: string): Option =>
  new Option('-o, --options <list>', description).argParser((value: string, previous?: string) =>
    previous === undefined ? value : `${previous},${value}`,
  );

/** Adds the options of commands for the leader of a running cluster. */
export const askingLeader = (command: Command, timeoutHelp?: string): Command =>
  ofCluster(command.addOption(servers())).addOption(timeout(timeoutHelp)).addOption(json());
