import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import type { CommandUnknownOpts as Command } from 'commander';

/**
 * The part of the public interface that needs no cluster, as lines. `root` is a built clone of any
 * release.
 */

export const DECLARED_KINDS = [
  'command',
  'argument',
  'flag',
  'config-key',
  'variable',
  'mount-option',
  'export',
  'redis-command',
  'mcp-tool',
  'chart-value',
] as const;

type Module = Record<string, unknown>;

/** The first of `files` that this release has. Empty if it has none. */
async function load(root: string, ...files: string[]): Promise<Module> {
  const found = files.find((file) => existsSync(path.join(root, 'src', `${file}.ts`)));
  return found === undefined ? {} : await import(path.join(root, 'dist/src', `${found}.js`));
}

function sourcesIn(root: string, ...folders: string[]): string {
  return folders
    .map((folder) => path.join(root, folder))
    .filter((folder) => existsSync(folder))
    .flatMap((folder) =>
      readdirSync(folder, { recursive: true, encoding: 'utf8' })
        .filter((name) => name.endsWith('.ts'))
        .map((name) => readFileSync(path.join(folder, name), 'utf8')),
    )
    .join('\n');
}

const matches = (text: string, pattern: RegExp): string[] => [
  ...new Set(Array.from(text.matchAll(pattern), ([whole, group]) => group ?? whole)),
];

/** Of `mountOptions`, those that the release accepts are listed. */
export async function declaredInterface(root: string, mountOptions: readonly string[]): Promise<string[]> {
  const program = (await load(root, 'cli/program'))['program'] as () => Command;
  const { COMMANDS = new Map() } = (await load(
    root,
    'protocols/redis/commands/table',
    'redis/commands/table',
  )) as {
    COMMANDS?: ReadonlyMap<string, unknown>;
  };
  return [
    ...commandLines(program(), 'ringfs'),
    ...(await settingLines(root)),
    ...matches(sourcesIn(root, 'src', 'mount'), /'(RINGFS_[A-Z_]+)'/g).map((name) => `variable ${name}`),
    ...(await accepted(root, mountOptions)).map((option) => `mount-option ${option}`),
    ...exportLines(await load(root, 'library/index')),
    ...Array.from(COMMANDS.keys(), (name) => `redis-command ${name}`),
    ...matches(sourcesIn(root, 'src/protocols/mcp', 'src/mcp'), /registerTool\(\s*'(\w+)'/g).map(
      (name) => `mcp-tool ${name}`,
    ),
    ...chartLines(root),
  ];
}

/** Each quoted word of the code for `ringfs mount`, alone and with each kind of value. */
export function mountOptionCandidates(root: string): string[] {
  const source = ['cli/commands/mount', 'cli/commands/mount-options', 'daemon/mount/options/table']
    .map((name) => path.join(root, `src/${name}.ts`))
    .flatMap((file) => (existsSync(file) ? readFileSync(file, 'utf8') : []))
    .join('\n');
  const words = matches(source, /'([a-z_][-\w]*)'/g);
  const values = ['64M', '30', '127.0.0.1:9400', 'devfuse', 'fuse-native', 'debug', 'json', 'pretty'];
  const choices = ['auto', 'cluster', 'local', 'on', 'off', 'fsync', 'always'];
  return [
    ...words,
    'x-a.b',
    'comment=a',
    ...words.flatMap((word) => [...values, ...choices].map((value) => `${word}=${value}`)),
  ];
}

async function accepted(root: string, options: readonly string[]): Promise<string[]> {
  const module = await load(
    root,
    'daemon/mount/options/parse',
    'cli/commands/mount-options',
    'cli/commands/mount',
  );
  const parse = module['parseMountOptions'] as (text: string) => unknown;
  return options.filter((option) => {
    try {
      return parse(option) !== undefined;
    } catch {
      return false;
    }
  });
}

function commandLines(command: Command, name: string): string[] {
  return [
    `command ${name}`,
    ...command.aliases().map((alias) => `command ${name.replace(/\S+$/, alias)}`),
    ...command.registeredArguments.map((_, at) => `argument ${name} ${at + 1}`),
    ...command.options.flatMap(({ long, short, required, optional }) =>
      [long, short].flatMap((flag) => [
        ...(flag !== undefined && !required ? [`flag ${name} ${flag}`] : []),
        ...(flag !== undefined && (required || optional) ? [`flag ${name} ${flag} VALUE`] : []),
      ]),
    ),
    ...command.commands.flatMap((child) => commandLines(child, `${name} ${child.name()}`)),
  ];
}

async function settingLines(root: string): Promise<string[]> {
  const module = await load(root, 'daemon/server/server-settings', 'cli/commands/server-settings');
  const settings = module['SERVER_SETTINGS'] as Record<
    string,
    { name?: string; option?: { name(): string; envVar?: string } }
  >;
  return Object.values(settings).flatMap(({ option, name = option!.name() }) => [
    `config-key ${name}`,
    `variable ${option?.envVar ?? `RINGFS_${name.toUpperCase().replaceAll('-', '_')}`}`,
  ]);
}

/** Classes come with their methods, also the inherited ones. */
function exportLines(library: Module): string[] {
  return Object.entries(library).flatMap(([name, value]) => {
    const lines = [`export ${name}`];
    let prototype: unknown = (value as { prototype?: unknown }).prototype;
    for (
      ;
      prototype && prototype !== Object.prototype && prototype !== Error.prototype;
      prototype = Object.getPrototypeOf(prototype)
    ) {
      const methods = Object.getOwnPropertyNames(prototype).filter((method) => method !== 'constructor');
      lines.push(...methods.map((method) => `export ${name}.${method}`));
    }
    return lines;
  });
}

interface Schema {
  readonly type?: string | readonly string[];
  readonly enum?: readonly unknown[];
  readonly properties?: Readonly<Record<string, Schema>>;
}

/** Each value of the Helm chart, with each type and choice that its schema allows. */
function chartLines(root: string): string[] {
  const file = path.join(root, 'packaging/helm/ringfs/values.schema.json');
  const linesOf = (name: string, { type = [], enum: choices = [], properties = {} }: Schema): string[] => [
    `chart-value ${name}`,
    ...[type].flat().map((each) => `chart-value ${name}:${each}`),
    ...choices.map((choice) => `chart-value ${name}=${JSON.stringify(choice)}`),
    ...Object.entries(properties).flatMap(([key, schema]) => linesOf(`${name}.${key}`, schema)),
  ];
  return existsSync(file) ? linesOf('.Values', JSON.parse(readFileSync(file, 'utf8')) as Schema) : [];
}
