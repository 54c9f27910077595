import { accessSync, constants, existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { splitSource } from '../../../mount/source.ts';
import { isAddress, isWildcard } from '../../base/address.ts';
import { DEFAULT_CONFIG_DIRECTORY } from '../../io/os/config-directory.ts';
import { ifReadable } from '../../io/os/if-readable.ts';
import { CliError } from '../../text/cli-error.ts';
import { flagText } from '../../text/config-file.ts';
import { spelledAs } from '../../text/spelling.ts';
import { parseYamlFile } from '../../text/yaml-file.ts';

/** The clusters that the files of this machine name. `ringfs join` or a person has written them. */

export interface MachineCluster {
  readonly file: string;
  /** A `server` is of the machine's own cluster. A `client` may use another one. */
  readonly kind: 'server' | 'client';
  /** Not empty. A server's own address comes first. */
  readonly servers: readonly string[];
  /** Undefined: the file names none. */
  readonly keyFile: string | undefined;
}

export interface MachineFiles {
  readonly directory: string;
  /** The machine's own cluster first. */
  readonly clusters: readonly MachineCluster[];
  /** Those of cluster.key and client.key that exist. */
  readonly keyFiles: readonly string[];
  /** Why files that exist have named no cluster. */
  readonly problems: readonly CliError[];
}

type Named = Pick<MachineCluster, 'servers' | 'keyFile'>;

/** Never throws. Another folder than /etc/ringfs has no fstab(5), unless `fstab` names one. */
export function readMachineFiles(
  directory: string,
  fstab = directory === DEFAULT_CONFIG_DIRECTORY ? '/etc/fstab' : undefined,
): MachineFiles {
  const at = (name: string): string => path.join(directory, name);
  const keyFiles = ['cluster.key', 'client.key'].map(at).filter((file) => existsSync(file));
  const problems: CliError[] = [];
  const read = (file: string, kind: MachineCluster['kind'], parse: (text: Buffer) => Named[]) => {
    try {
      const named = parse(readFileSync(file));
      if (named.some(({ servers }) => servers.length === 0)) throw new Error('it names no HOST:PORT');
      return named.map((each): MachineCluster => ({ file, kind, ...each }));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') problems.push(problemOf(file, error));
      return [];
    }
  };
  const mounts = (ifReadable(() => readdirSync(at('mount'))) ?? []).filter((name) => name.endsWith('.conf'));
  const clusters = [
    ...read(at('server.yaml'), 'server', ofSettings),
    ...mounts.sort().flatMap((name) => read(at(`mount/${name}`), 'client', ofMountUnit)),
    ...read(at('gateway.yaml'), 'client', ofSettings),
    ...(fstab === undefined ? [] : read(fstab, 'client', ofFstab)),
  ];
  return { directory, clusters, keyFiles, problems };
}

function problemOf(file: string, error: unknown): CliError {
  const { code, message } = error as NodeJS.ErrnoException;
  const advice = code === 'EACCES' ? 'run the command with sudo' : 'correct that file';
  return new CliError(
    `cannot take the servers from ${file}: ${code === 'EACCES' ? 'permission denied' : message}`,
    `${advice}, or name the servers and your key: --servers HOST:PORT --key FILE`,
  );
}

export const isSetUp = ({ clusters, problems }: MachineFiles): boolean =>
  clusters.length + problems.length > 0;

export const shareServer = (one: readonly string[], other: readonly string[]): boolean =>
  one.some((address) => other.some((each) => each.toLowerCase() === address.toLowerCase()));

/** The cluster that a command means if nothing else names one. Throws CliError if in doubt. */
export function defaultCluster({ clusters, problems }: MachineFiles): MachineCluster | undefined {
  const [first] = clusters;
  if (first?.kind === 'server') return first;
  // The file with the problem may be the one that names the machine's own cluster.
  if (problems[0] !== undefined) throw problems[0];
  if (first === undefined) return undefined;
  const other = clusters.find(({ servers }) => !shareServer(servers, first.servers));
  if (other === undefined) return first;
  const named = ({ file, servers }: MachineCluster): string => `${servers[0]} in ${file}`;
  throw new CliError(
    `this machine may use several clusters: ${named(first)}, and ${named(other)}`,
    'name one with --servers HOST:PORT, or run the command inside its mount',
  );
}

export const mayRead = (file: string): boolean =>
  ifReadable(() => accessSync(file, constants.R_OK) === undefined) === true;

const addressesIn = (list = ''): string[] =>
  list
    .split(/[\s,]+/)
    .map((word) => word.slice(word.indexOf('=') + 1))
    .filter(isAddress);

/** Services run in the root directory. */
const pathOf = (name: string | undefined): string | undefined => (name ? path.resolve('/', name) : undefined);

const SETTINGS = ['id', 'listen', 'advertise', 'peers', 'join', 'servers', 'key'] as const;

/** Other settings are not checked, because the file may be for a later release. */
function ofSettings(text: Buffer): Named[] {
  const values: Partial<Record<(typeof SETTINGS)[number], string>> = {};
  for (const [key, value] of Object.entries(parseYamlFile(text).written ?? {})) {
    const name = spelledAs(key, SETTINGS);
    if (name !== undefined) values[name] = flagText(value, key);
  }
  const { id, listen, advertise, peers, join, servers, key } = values;
  const asPeer = peers?.split(',').find((peer) => peer.split('=')[0]?.trim() === id);
  const local = listen !== undefined && isWildcard(listen) ? listen.replace(/.*:/, '127.0.0.1:') : listen;
  const all = [advertise ?? asPeer ?? local, peers, join, servers].flatMap((list) => addressesIn(list));
  return [{ servers: [...new Set(all)], keyFile: pathOf(key) }];
}

function ofMount(source: string, options: string): Named {
  const key = options.split(',').findLast((option) => option.startsWith('key='));
  return { servers: addressesIn(splitSource(source).servers), keyFile: pathOf(key?.slice('key='.length)) };
}

/** An EnvironmentFile of systemd. The last assignment counts. */
function ofMountUnit(text: Buffer): Named[] {
  const lines = String(text).replaceAll(/\\\r?\n/g, '');
  const variable = (name: string): string =>
    [...lines.matchAll(new RegExp(`^\\s*${name}\\s*=[ \\t]*(["']?)(.*?)\\1[ \\t]*$`, 'gm'))].at(-1)?.[2] ??
    '';
  return [ofMount(variable('SERVERS'), variable('OPTIONS'))];
}

const unescaped = (field: string): string =>
  field.replaceAll(/\\([0-7]{3})/g, (_, octal: string) => String.fromCodePoint(Number.parseInt(octal, 8)));

function ofFstab(text: Buffer): Named[] {
  return String(text)
    .split('\n')
    .map((line) => line.trim().split(/\s+/).map(unescaped))
    .filter(([source = '', , type = '']) => !source.startsWith('#') && /^(fuse(blk)?\.)?ringfs$/.test(type))
    .map(([source = '', , , options = '']) => ofMount(source, options))
    .filter(({ servers }) => servers.length > 0);
}
