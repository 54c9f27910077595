import { readFileSync, readlinkSync, statSync } from 'node:fs';
import path from 'node:path';
import { SERVER_SETTINGS } from '../../../daemon/server/server-settings.ts';
import { ifReadable } from '../../../io/os/if-readable.ts';
import type { RingfsProcess } from '../../../io/os/ringfs-processes.ts';
import { parseYamlFile } from '../../../text/yaml-file.ts';
import { type Bundle, endOfFile } from './bundle.ts';
import { isSecretName, REDACTED } from './redactor.ts';

/** The RingFS processes of this machine, with their settings and logs. */

/** Flags, mount options and keys of config files that name a file with secrets. */
const SECRET_FILES = ['key', 'key-file', 'http-key', 'redis-password-file', 's3-keys', 'token-file'];
const STATUS_FIELDS = /^(State|VmRSS|VmHWM|VmSwap|Threads|FDSize):\s*(.*)$/gm;

const OPTIONS = Object.values(SERVER_SETTINGS).map(({ option }) => option);
/** No setting is a secret itself: it only names a file. */
const SETTINGS = new Set(['config', 'key-file', ...OPTIONS.map((option) => option.name())]);

type Settings = readonly (readonly [name: string, value: unknown])[];

/** `RINGFS_HTTP_KEY` and `http_key` are both `http-key`. */
const settingOf = (name: string): string =>
  name
    .replace(/^RINGFS_/, '')
    .toLowerCase()
    .replaceAll('_', '-');

const withKnownValues = (settings: Settings): object =>
  Object.fromEntries(
    settings.map(([name, value]) => [name, SETTINGS.has(settingOf(name)) ? value : REDACTED]),
  );

/** The values of `--name VALUE`, `--name=VALUE`, and of `name=VALUE` in a list of mount options. */
function valuesIn(args: readonly string[]): Settings {
  return args.flatMap((arg, at): Settings => {
    if (/^--[\w-]+$/.test(arg)) return [[arg.slice(2), args[at + 1]]];
    return Array.from(
      arg.matchAll(/(?:^-o|^--options=|^--|^|,)([\w-]+)=([^,]*)/g),
      ([, name = '', value]) => [name, value],
    );
  });
}

/** Tells `bundle` the secrets among these variables, and returns the variables of RingFS. */
export function variablesFor(bundle: Bundle, env: Readonly<Record<string, string | undefined>>): Settings {
  const all = Object.entries(env);
  for (const [name, value = ''] of all) if (isSecretName(name)) bundle.redactor.addSecret(value);
  return all.filter(([name]) => name.startsWith('RINGFS_'));
}

export function hideSecretFiles(bundle: Bundle, settings: Settings, directory: string): void {
  for (const [name, value] of settings) {
    if (typeof value !== 'string' || !SECRET_FILES.includes(settingOf(name))) continue;
    bundle.hideContentOf(path.resolve(directory, value));
  }
}

export async function addProcesses(bundle: Bundle, processes: readonly RingfsProcess[]): Promise<void> {
  bundle.addJson(
    'processes.json',
    processes.map((each) => described(bundle, each)),
  );
  for (const { pid } of processes) {
    const log = ifReadable(() => readlinkSync(`/proc/${pid}/fd/2`));
    const isFile = ifReadable(() => statSync(`/proc/${pid}/fd/2`).isFile()) === true;
    if (log !== undefined && isFile) await bundle.addLog(log);
  }
}

function described(bundle: Bundle, { pid, parent, uid, args }: RingfsProcess): object {
  const read = (name: string): string => ifReadable(() => readFileSync(`/proc/${pid}/${name}`, 'utf8')) ?? '';
  const directory = ifReadable(() => readlinkSync(`/proc/${pid}/cwd`)) ?? '/';
  const env = read('environ')
    .split('\0')
    .map((entry) => entry.split(/=(.*)/s, 2) as [string, string]);
  const variables = variablesFor(bundle, Object.fromEntries(env));
  const given = [...valuesIn(args), ...variables];
  const file = given.find(([name]) => settingOf(name) === 'config')?.[1];
  const config = typeof file === 'string' ? configIn(path.resolve(directory, file)) : [];
  hideSecretFiles(bundle, [...given, ...config], directory);
  const status = Array.from(read('status').matchAll(STATUS_FIELDS), ([, name, value]) => [name, value]);
  return {
    pid,
    parent,
    uid,
    args,
    status: Object.fromEntries(status) as object,
    variables: withKnownValues(variables),
    config: Object.fromEntries(config.filter(([name]) => SETTINGS.has(settingOf(name)))),
  };
}

/** Without comments. An error is not told, because it would quote the file. */
function configIn(file: string): Settings {
  const written = ifReadable(() => parseYamlFile(endOfFile(file)).written);
  return typeof written === 'object' && written !== null ? Object.entries(written) : [];
}
