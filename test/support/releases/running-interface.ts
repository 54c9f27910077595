import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';

/** The part of the public interface that a running cluster of any release shows, as lines. */

export const RUNNING_KINDS = ['json', 'route', 'header', 'metric'] as const;

export interface RunningCluster {
  /** The program, and its arguments before the command. */
  readonly ringfs: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** An empty folder. Commands run in it. */
  readonly folder: string;
  /** Separated by commas. */
  readonly servers: string;
  readonly gateway: string;
  readonly metrics: readonly string[];
}

/** The flags of `ringfs up` for a cluster of four servers on 11 ports from `base` on. */
export function portsFrom(
  base: number,
): Pick<RunningCluster, 'servers' | 'gateway' | 'metrics'> & { flags: string[] } {
  const addresses = (first: number, count: number): string[] =>
    Array.from({ length: count }, (_, i) => `127.0.0.1:${base + first + i}`);
  return {
    flags: ['--base-port', base, '--metrics-base-port', base + 4, '--http-port', base + 10].map(String),
    servers: addresses(0, 4).join(','),
    metrics: addresses(4, 6),
    gateway: addresses(10, 1)[0]!,
  };
}

/** The paths of all fields, each with its type unless it is null. */
export function fieldsOf(prefix: string, value: unknown): string[] {
  if (value === null) return [prefix];
  if (Array.isArray(value)) return [prefix, ...value.flatMap((item) => fieldsOf(`${prefix}[]`, item))];
  if (typeof value !== 'object') return [prefix, `${prefix}:${typeof value}`];
  return [prefix, ...Object.entries(value).flatMap(([name, item]) => fieldsOf(`${prefix}.${name}`, item))];
}

export async function runningInterface(cluster: RunningCluster): Promise<string[]> {
  return [...(await routeLines(cluster)), ...(await commandLines(cluster)), ...(await metricLines(cluster))];
}

/** Commands name the servers by address. One that fails or is unknown has no lines. */
async function commandLines({ ringfs, env, folder, servers }: RunningCluster): Promise<string[]> {
  mkdirSync(path.join(folder, 'synced'));
  writeFileSync(path.join(folder, 'synced/file'), 'content');
  const run = (line: string): Promise<string[]> =>
    new Promise((resolve) => {
      const args = [...ringfs.slice(1), ...line.replace('SERVERS', servers).split(' '), '--json'];
      execFile(ringfs[0]!, args, { env, cwd: folder }, (error, stdout) => {
        const name = /^((cluster|node|meta|client|snapshot|quota|retention) )?\S+/.exec(line)![0];
        resolve(error === null ? jsonIn(stdout).flatMap((json) => fieldsOf(`json ${name} `, json)) : []);
      });
    });
  const inTurn = async (...lines: string[]): Promise<string[]> => {
    const found: string[] = [];
    for (const line of lines) found.push(...(await run(line)));
    return found;
  };
  const asking = (...lines: string[]): string[] => lines.map((line) => `${line} --servers SERVERS`);
  const chains = [
    ['status SERVERS', 'gc SERVERS --dry-run', ...asking('fsck', 'cluster list', 'node list', 'client list')],
    [
      ...asking('meta dump --out dump'),
      'meta check --dump dump',
      'meta load dump --data new --id a --peers a=127.0.0.1:1',
      'meta check --data new',
      'meta recover --data new --force-new-cluster',
    ],
    asking(
      'ls -l /first',
      'stat /first/symlink',
      'du /first',
      'find /first',
      'info /first/large',
      'top --once',
    ),
    asking(
      'mkdir /made',
      'put synced/file /made',
      'cp /made/file /made/b',
      'mv /made/b /made/c',
      'get /made/c .',
      'rm /made/c',
      'sync synced /made',
    ),
  ];
  // These come last, because they would change the fields that the others show.
  const last = asking(
    'snapshot create /first scripted',
    'quota set /first --bytes 1000G --files 1000',
    'restore /first/deep --at scripted --replace',
    'diff /first --from scripted',
    'retention list',
  );
  return [...(await Promise.all(chains.map((chain) => inTurn(...chain)))).flat(), ...(await inTurn(...last))];
}

/** One document, or one on each line. */
function jsonIn(text: string): unknown[] {
  try {
    return [JSON.parse(text)];
  } catch {
    return text.split('\n').flatMap((line) => (line.startsWith('{') ? [JSON.parse(line)] : []));
  }
}

const UPLOAD = '0123456789abcdef0123456789abcdef';
const REQUESTS: readonly (readonly [request: string, body?: string])[] = [
  ['GET /'],
  ['GET /healthz'],
  ['POST /v1/mkdir/http/a?parents'],
  ['PUT /v1/files/http/b/file?parents', 'content'],
  ['PUT /v1/files/http/b/file', 'other content'],
  ['GET /v1/files/http/b/file'],
  ['GET /v1/files/http/b/file?download'],
  ['HEAD /v1/files/http/b/file'],
  ['GET /v1/files/http/b/'],
  ['GET /v1/list/first?limit=100'],
  ['GET /v1/stat/first/symlink'],
  ['GET /v1/search/http?name=file'],
  ['GET /v1/archive/http'],
  ['POST /v1/rename', '{"from": "/http/b/file", "to": "/http/a/file", "noReplace": true}'],
  [`PUT /v1/uploads/${UPLOAD}/0`, 'part'],
  [`GET /v1/uploads/${UPLOAD}`],
  [`PUT /v1/files/http/uploaded?upload=${UPLOAD}&size=4`],
  [`PUT /v1/uploads/${UPLOAD}/0`, 'part'],
  [`DELETE /v1/uploads/${UPLOAD}`],
  ['DELETE /v1/files/http/a/file'],
  ['DELETE /v1/files/http?recursive'],
  ['GET /v1/files/absent'],
  ['GET /v1/login'],
  ['GET /v1/cluster'],
  ['GET /v1/activity'],
];
/** Headers about the transport. */
const TRANSPORT = ['connection', 'keep-alive', 'date', 'transfer-encoding', 'content-length'];

async function routeLines({ gateway }: RunningCluster): Promise<string[]> {
  const lines: string[] = [];
  for (const [request, body = null] of REQUESTS) {
    const [method, target] = request.split(' ') as [string, string];
    const response = await fetch(`http://${gateway}${target}`, { method, body });
    const text = await response.text();
    // The release lacks the route.
    if (!response.ok && !target.endsWith('/absent')) continue;
    const headers = [...response.headers.keys()].filter((name) => !TRANSPORT.includes(name));
    lines.push(`route ${request} ${response.status}`, ...headers.map((name) => `header ${request} ${name}`));
    if (response.headers.get('content-type')?.includes('json')) {
      lines.push(...jsonIn(text).flatMap((json) => fieldsOf(`json ${request} `, json)));
    }
  }
  return lines;
}

/** Each family with its type, and each label. */
async function metricLines({ metrics }: RunningCluster): Promise<string[]> {
  const texts = await Promise.all(metrics.map(async (at) => (await fetch(`http://${at}/metrics`)).text()));
  return texts
    .flatMap((text) => text.split('\n'))
    .flatMap((line) => {
      const family = /^# TYPE (ringfs_.*)/.exec(line)?.[1];
      const [, name, labels = ''] = /^(ringfs_\w+)\{(.*)\}/.exec(line) ?? [];
      const names = Array.from(labels.matchAll(/(\w+)="/g), ([, label]) => `metric ${name}{${label}}`);
      return family === undefined ? names : [`metric ${family}`];
    });
}
