import { type Mode, modeOption } from '../../../support/processes/mount-mode.ts';
import type { Recipe } from './recipe.ts';

interface Variant {
  readonly mode?: Mode;
  /** The mounts have the key of a machine, so the cases run as its squashed root. */
  readonly isSquashed?: boolean;
}

export const ringfs = (
  name: string,
  command: string,
  { mode = 'write-behind', isSquashed = false }: Variant = {},
): Recipe => ({
  name,
  programs: [command],
  versionCommand: [command, 'version'],
  setup: {
    servers: 'three, each with metadata and blocks',
    syncs: 'content and metadata, on two servers',
    encrypts: 'all connections (TLS)',
    checksum: 'SHA-256',
  },
  async start(site) {
    const key = `${site.folder}/key`;
    await site.clients.run('sh', '-c', 'umask 077; "$0" key new >"$1"', command, key);
    const addresses = site.hosts.map((host) => `${host}:7400`);
    const peers = addresses.map((address, at) => `s${at}=${address}`).join(',');
    for (const [at, address] of addresses.entries()) {
      const own = [`--id=s${at}`, `--listen=${address}`, `--data=${site.disks}/s${at}`];
      site.servers.start(command, 'server', ...own, `--peers=${peers}`, '--replicas=2', `--key=${key}`);
    }
    for (const host of site.hosts) await site.clients.untilListening(host, 7400);
    // The status can be ok while only two block nodes have joined.
    const isWhole = '"$0" status "$1" --key "$2" | grep "^ok: 3 of"';
    await site.clients.until('sh', '-c', isWhole, command, addresses.join(','), key);
    const mountKey = isSquashed ? `${site.folder}/machine.key` : key;
    if (isSquashed) {
      const add = `umask 077; "$0" chmod 777 // --servers "$1" --key "$2"
        "$0" client add bench --machine --servers "$1" --key "$2" >"$3"`;
      await site.clients.run('sh', '-ec', add, command, addresses.join(','), key, mountKey);
    }
    for (const directory of site.mountPoints) {
      const options = `key=${mountKey},nosharecache,${modeOption(mode)},log=${directory}.log`;
      await site.clients.run(command, 'mount', addresses.join(','), directory, '-o', options);
    }
  },
});
