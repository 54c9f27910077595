import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { addAddress } from './link.ts';
import { Side } from './side.ts';

const LOG_LINES_SHOWN = 25;

/** The addresses, folders and namespaces of one system. */
export class Site {
  /** Both sides see this folder. */
  readonly folder: string;
  /** Only the servers see this folder. Otherwise a RingFS mount would read their files itself. */
  readonly disks: string;
  readonly mountPoints: readonly [string, string];
  /** The address of a server that exists only once, such as a master. */
  readonly master: string;
  /** The addresses of the three storage servers. */
  readonly hosts: readonly string[];
  readonly servers: Side;
  /** At the servers' end of the link, but without their disks. */
  readonly gateways: Side;
  readonly clients: Side;

  private constructor(folder: string, subnet: number, servers: Side, gateways: Side, clients: Side) {
    this.folder = folder;
    this.disks = `${folder}/disks`;
    this.mountPoints = [`${folder}/a`, `${folder}/b`];
    this.master = `198.18.${subnet}.10`;
    this.hosts = [1, 2, 3].map((host) => `198.18.${subnet}.${host}`);
    this.servers = servers;
    this.gateways = gateways;
    this.clients = clients;
  }

  /** `far` is the servers' end of the link. `subnet` is a number from 1 on. */
  static async open(folder: string, subnet: number, far: Side): Promise<Site> {
    mkdirSync(folder);
    const log = `${folder}/log`;
    const [servers, gateways] = [await Side.open(['--mount'], log, far), await Side.open([], log, far)];
    const site = new Site(folder, subnet, servers, gateways, await Side.open([], log));
    for (const directory of [site.disks, ...site.mountPoints]) mkdirSync(directory);
    await site.clients.run('mount', '-t', 'tmpfs', '-o', 'ro', 'hidden', site.disks);
    for (const address of [site.master, ...site.hosts]) await addAddress(far, address);
    return site;
  }

  /** Writes a file that both sides see, and returns its path. */
  file(name: string, lines: readonly string[]): string {
    writeFileSync(`${this.folder}/${name}`, `${lines.join('\n')}\n`, { mode: 0o600 });
    return `${this.folder}/${name}`;
  }

  /** Makes a folder that only the servers see, and returns its path. */
  async disk(name: string): Promise<string> {
    await this.servers.run('mkdir', `${this.disks}/${name}`);
    return `${this.disks}/${name}`;
  }

  async untilMounted(): Promise<void> {
    for (const directory of this.mountPoints) await this.clients.until('mountpoint', '-q', directory);
  }

  endOfLog(): string {
    return readFileSync(`${this.folder}/log`, 'utf8').split('\n').slice(-LOG_LINES_SHOWN).join('\n');
  }

  kill(): void {
    this.clients.kill();
    this.gateways.kill();
    this.servers.kill();
  }
}
