import type { CommandUnknownOpts } from 'commander';
import type { ChosenCluster } from '../../admin/discovery/chosen-cluster.ts';
import { DEFAULT_DATA, SERVERS_VARIABLE } from '../../admin/discovery/cluster-choice.ts';
import { CLUSTER_FLAGS, leadingOptions } from '../../base/leading-options.ts';
import { KEY_VARIABLE } from '../../text/settings.ts';
import { mountNamedBy } from './mount-path.ts';

/** --servers, --data and --key, with which every command names a cluster. */

export const CLUSTER_HELP = `
Which cluster, before or after the name of a command:
  --servers <addresses>  its servers, as host:port[,host:port...] (default: ${SERVERS_VARIABLE})
  --data <dir>           the data directory of ringfs up (default: ${DEFAULT_DATA})
  --key <file>           its key (default: the one in --data, or ${KEY_VARIABLE})
Inside a mount, the default is the cluster and the key of that mount.
Elsewhere, a machine that is set up has both in /etc/ringfs.`;

/** It runs if its group is named alone. */
export const DEFAULT_SUBCOMMAND = 'run';

const has = (command: CommandUnknownOpts, flag: string): boolean =>
  command.options.some(({ long }) => long === flag);

/**
 * `args` with the options of a cluster behind the name of the command, which parses them. A command
 * that has none of them needs no cluster, and does not get them.
 */
export function withCommandFirst(root: CommandUnknownOpts, args: readonly string[]): string[] {
  const [names, options, rest]: [string[], string[], string[]] = [[], [], [...args]];
  let command = root;
  while (command.commands.length > 0) {
    options.push(...rest.splice(0, leadingOptions(rest)));
    const next = command.commands.find((each) => each.name() === rest[0]);
    if (next === undefined) break;
    command = next;
    names.push(...rest.splice(0, 1));
  }
  const runs = command.commands.find((each) => each.name() === DEFAULT_SUBCOMMAND) ?? command;
  const takesThem = CLUSTER_FLAGS.some((flag) => has(runs, flag));
  return [...names, ...(takesThem ? options : []), ...rest];
}

/** These have further sources of a key, or go on without one. They choose by themselves. */
const CHOOSING_ITSELF: readonly string[] = ['server', 'mount', 'keeper', 'debug'];

export const getsChosenCluster = (command: CommandUnknownOpts): boolean =>
  has(command, '--key') && (!CHOOSING_ITSELF.includes(command.name()) || command.parent?.name() === 'invite');

/** `ringfs key rotate FILE` needs no cluster. */
const onlyPrintsKey = (command: CommandUnknownOpts): boolean =>
  command.parent?.name() === 'key' && command.args.length > 0;

/** Gives a command its servers and its key, before it runs. Throws CliError. */
export async function chooseCluster(_root: CommandUnknownOpts, command: CommandUnknownOpts): Promise<void> {
  if (!getsChosenCluster(command) || onlyPrintsKey(command)) return;
  const flags = command.opts() as ChosenCluster;
  const servers = flags.servers ?? serversInArgument(command);
  const [{ chosenCluster, warnOfRealCluster }, { useAdministratorKeys }, { SystemTimers }] =
    await Promise.all([
      import('../../admin/discovery/chosen-cluster.ts'),
      import('../../admin/discovery/keys.ts'),
      import('../../io/os/system-timers.ts'),
    ]);
  const chosen = await chosenCluster(
    { servers, data: flags.data, key: flags.key },
    await mountNamedBy(command),
  );
  if (servers === undefined && chosen.servers !== undefined) {
    command.setOptionValue('servers', chosen.servers);
  }
  warnOfRealCluster(chosen);
  const keys = useAdministratorKeys(chosen.key);
  // A long command must outlast a replacement of the key.
  keys?.watch(new SystemTimers());
  // `doctor` tells of a refused key among its other findings.
  if (keys?.principal.role !== 'client' || command.name() === 'doctor') return;
  const [{ checkClientKey }, { addressesFor }] = await Promise.all([
    import('../../admin/discovery/key-check.ts'),
    import('../../admin/discovery/find-servers.ts'),
  ]);
  await checkClientKey(addressesFor(chosen));
}

/** `ringfs status HOST:PORT`. Other arguments that make a list are paths. */
const serversInArgument = ({
  registeredArguments,
  processedArgs,
}: CommandUnknownOpts): readonly string[] | undefined =>
  registeredArguments[0]?.name() === 'addresses' ? (processedArgs[0] as string[] | undefined) : undefined;
