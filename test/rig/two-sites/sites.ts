import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { signalAll } from '../../../src/admin/discovery/processes.ts';
import { systemRandom } from '../../../src/io/os/system-random.ts';
import { formatClusterKey, SECRET_BYTES } from '../../../src/io/tls/cluster-key.ts';
import { KEY_VARIABLE } from '../../../src/text/settings.ts';
import { withWorkers } from '../../support/processes/mount-processes.ts';
import { RINGFS_SCRIPT } from '../../support/processes/test-cluster.ts';
import { useOwnSettings } from '../../support/sandbox/sandbox.ts';
import { sh, until } from '../commands.ts';

const READY_MS = 120_000;
const SERVERS = [1, 2, 3];

export async function kill(...children: readonly (ChildProcess | undefined)[]): Promise<void> {
  for (const child of children) {
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) continue;
    child.kill('SIGKILL');
    await once(child, 'exit');
  }
}

/** Three servers and a mount, in one network namespace. */
export class Site {
  readonly name: string;
  readonly host: string;
  readonly namespace: string;
  readonly mount: string;
  readonly servers: string;
  readonly #root: string;
  #servers: ChildProcess[] = [];
  #mount: ChildProcess | undefined;

  constructor(root: string, name: string, host: number) {
    this.#root = root;
    this.name = name;
    this.host = `10.78.0.${host}`;
    this.namespace = `rf${process.pid}-${name}`;
    this.mount = path.join(root, `mount-${name}`);
    this.servers = SERVERS.map((i) => this.#address(i)).join();
    mkdirSync(this.mount);
  }

  #address(server: number): string {
    return `${this.host}:${7400 + server}`;
  }

  run(...command: readonly string[]): Promise<string> {
    return sh('nsenter', `--net=/run/netns/${this.namespace}`, ...command);
  }

  ringfs(...args: readonly string[]): Promise<string> {
    return this.run(RINGFS_SCRIPT, ...args);
  }

  spawn(log: string, args: readonly string[], output: 'pipe' | 'log' = 'log'): ChildProcess {
    const file = openSync(path.join(this.#root, `${this.name}-${log}.log`), 'a');
    const stdio = ['ignore', output === 'pipe' ? 'pipe' : file, file] as const;
    return spawn('nsenter', [`--net=/run/netns/${this.namespace}`, RINGFS_SCRIPT, ...args], {
      stdio: [...stdio],
    });
  }

  startServers(): void {
    const peers = SERVERS.map((i) => `s${i}=${this.#address(i)}`).join();
    this.#servers = SERVERS.map((i) => {
      const data = path.join(this.#root, `${this.name}${i}`);
      return this.spawn(`s${i}`, [
        'server',
        '--id',
        `s${i}`,
        '--listen',
        this.#address(i),
        '--data',
        data,
        '--peers',
        peers,
      ]);
    });
  }

  killServers(): Promise<void> {
    return kill(...this.#servers);
  }

  async start(): Promise<void> {
    this.startServers();
    await until('there is a leader', READY_MS, () =>
      this.ringfs('ls', '/', '--servers', this.servers).then(() => true),
    );
    this.#mount = this.spawn('mount', ['mount', this.servers, this.mount, '--foreground']);
    await until('it is mounted', READY_MS, () => sh('mountpoint', '-q', this.mount).then(() => true));
  }

  async kill(): Promise<void> {
    await this.killServers();
    const [, ...workers] = withWorkers(this.#mount?.pid ?? Number.NaN);
    this.#mount?.kill('SIGKILL');
    signalAll(workers, 'SIGKILL');
    for (const flag of ['-f', '-l']) await sh('umount', flag, this.mount).catch(() => undefined);
  }
}

/**
 * Two sites, and a link between them that delays each packet. Needs vde-switch and vde-wirefilter.
 */
export class TwoSites {
  readonly root = mkdtempSync(path.join(tmpdir(), 'ringfs-sites-'));
  readonly sites = [new Site(this.root, 'a', 1), new Site(this.root, 'b', 2)] as const;
  readonly #link: ChildProcess[] = [];

  async start(roundTripMs: number): Promise<void> {
    const [a, b] = this.sites;
    useOwnSettings(this.root);
    process.env[KEY_VARIABLE] = path.join(this.root, 'cluster.key');
    writeFileSync(process.env[KEY_VARIABLE], formatClusterKey(systemRandom.bytes(SECRET_BYTES)), {
      mode: 0o600,
    });
    for (const { namespace } of this.sites) await sh('ip', 'netns', 'add', namespace);
    const hub = path.join(this.root, 'hub');
    // Both end when their standard input does.
    const link = async (tap: string, ...command: readonly string[]): Promise<void> => {
      await a.run('ip', 'tuntap', 'add', 'dev', tap, 'mode', 'tap');
      this.#link.push(
        spawn('nsenter', [`--net=/run/netns/${a.namespace}`, ...command], {
          stdio: ['pipe', 'ignore', 'inherit'],
        }),
      );
      await a.run('ip', 'link', 'set', 'dev', tap, 'up');
      await until(`${tap} is in use`, READY_MS, async () =>
        (await a.run('ip', 'link', 'show', 'dev', tap)).includes('LOWER_UP'),
      );
    };
    await link('a', 'vde_switch', '--hub', '--tap', 'a', '--sock', hub);
    await link('b', 'wirefilter', '-v', `${hub}:tap://b`, '-d', String(roundTripMs / 2));
    await a.run('ip', 'link', 'set', 'dev', 'b', 'netns', b.namespace);
    for (const site of this.sites) {
      await site.run('ip', 'addr', 'add', `${site.host}/24`, 'dev', site.name);
      for (const device of ['lo', site.name]) await site.run('ip', 'link', 'set', 'dev', device, 'up');
    }
    await Promise.all(this.sites.map((site) => site.start()));
  }

  async setCut(isCut: boolean): Promise<void> {
    for (const site of this.sites) {
      await site.run('iptables', '-w', isCut ? '-A' : '-D', 'INPUT', '-i', site.name, '-j', 'DROP');
    }
  }

  /** With `keepsLogs`, its folder stays. */
  async close(keepsLogs: boolean): Promise<void> {
    for (const site of this.sites) await site.kill();
    await kill(...this.#link);
    for (const { namespace } of this.sites) await sh('ip', 'netns', 'del', namespace).catch(() => undefined);
    if (!keepsLogs) rmSync(this.root, { recursive: true, force: true });
  }
}
