import { type Command, Option, type OptionValues } from 'commander';
import { DEFAULT_DATA, SERVERS_VARIABLE } from '../../admin/discovery/cluster-choice.ts';
import type { FileFlags } from '../../admin/file-session.ts';
import { duration, parseAddresses } from '../../text/values.ts';

/** The flags of one of the commands that a function defines and returns. */
export type Flags<
  Define extends (...args: never[]) => object,
  Name extends keyof ReturnType<Define>,
> = ReturnType<Define>[Name] extends { opts(): infer Options } ? Readonly<Options> : never;

type Work<Args extends unknown[]> = (...args: Args) => Promise<void>;

/**
 * The flags that a work expects and its command lacks. Optional ones would pass unnoticed. Only the
 * fields of `FileFlags` are shared by commands that do not have all of them.
 */
type Missing<W, Args> = W extends (...args: infer Taken) => unknown
  ? [Taken, Args] extends [[...unknown[], infer Expected], [...unknown[], infer Defined, unknown]]
    ? Exclude<Expected extends object ? keyof Expected : never, keyof Defined | keyof FileFlags>
    : never
  : never;

/** An action that loads its module first. To load all modules takes longer than most commands. */
export const lazily =
  <Args extends unknown[], Name extends string, Module extends Record<Name, Work<Args>>>(
    load: () => Promise<Module>,
    name: Name &
      ([Missing<Module[Name], Args>] extends [never] ? unknown : { lacks: Missing<Module[Name], Args> }),
  ): Work<Args> =>
  async (...args) =>
    (await load())[name as Name](...args);

/** Lets `add` extend any command, which keeps the types of its arguments and of its other flags. */
export const sharedOptions = <Added extends OptionValues, More extends unknown[]>(
  add: (command: Command, ...more: More) => Command<[], Added>,
) =>
  add as unknown as <Args extends unknown[], Options extends OptionValues>(
    command: Command<Args, Options>,
    ...more: More
  ) => Command<Args, Options & Added>;

const DAY_SECONDS = 86_400;
export const SERVERS_HELP = `servers to ask, as host:port[,host:port...] (default: ${SERVERS_VARIABLE}, else those of --data or /etc/ringfs)`;

export const json = () => new Option('--json', 'print JSON');

export const data = (description = 'data directory of ringfs up') =>
  new Option('--data <dir>', description).default(DEFAULT_DATA);

export const key = () =>
  new Option(
    '--key <file>',
    'key of the cluster or of a client (default: the one in --data, RINGFS_KEY_FILE, or that of the mount or of /etc/ringfs)',
  );

/**
 * Adds the options of commands that look for a running cluster: its data directory (see
 * findServers()), and its key (see keyFileFor()).
 */
export const ofCluster = sharedOptions((command, dataHelp: string = 'data directory of ringfs up') =>
  command
    .option('--data <dir>', `${dataHelp} (default: ${DEFAULT_DATA}, else the mount of this directory)`)
    .addOption(key()),
);

export const servers = (description = SERVERS_HELP) =>
  new Option('--servers <addresses>', description).argParser(parseAddresses);

export const TIMEOUT_SECONDS_DEFAULT = 60;

export const timeout = (description = 'time limit') =>
  new Option('--timeout <seconds>', description)
    .argParser(duration(1, DAY_SECONDS))
    .default(TIMEOUT_SECONDS_DEFAULT);

export const scratch = () =>
  new Option(
    '--scratch <dir>',
    'directory to sort in; needs as much space as the metadata (default: TMPDIR)',
  );

/** -o may be given more than once, as for mount(8). */
export const mountOptions = (description: string) =>
  new Option('-o, --options <list>', description).argParser((value: string, previous?: string) =>
    previous === undefined ? value : `${previous},${value}`,
  );

/** Adds the options of commands for the leader of a running cluster. */
export const askingLeader = sharedOptions((command, timeoutHelp?: string) =>
  ofCluster(command.addOption(servers())).addOption(timeout(timeoutHelp)).addOption(json()),
);
