import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { BlockList, isIPv6, SocketAddress } from 'node:net';
import { hostname, networkInterfaces } from 'node:os';
import { splitAddress } from '../io/http/split-address.ts';
import { hostNames } from '../io/os/host-names.ts';
import { readProc } from '../io/os/if-readable.ts';
import { CliError } from '../text/cli-error.ts';
import { warn } from '../text/terminal-text.ts';

/**
 * The address at which other machines reach a new server. It is an IP address, because the others
 * may not know this host's name, and the name often leads to 127.0.1.1 on the host itself.
 */

export interface OwnAddress {
  readonly device: string;
  readonly address: string;
}

export interface Network {
  /** Without loopback. */
  readonly addresses: readonly OwnAddress[];
  /** What the host name resolves to. */
  readonly named: readonly string[];
  /** The IPv6 addresses that will end soon. */
  readonly fleeting: readonly string[];
  /** The device of the default route. */
  readonly defaultDevice: string | undefined;
}

/** Bridges and tunnels of containers and virtual machines, which end on this host. */
const LOCAL_DEVICE =
  /^(docker|br-[0-9a-f]{12}|veth[0-9a-f]{7}|virbr|vmnet|vboxnet|lx[cd]br|incusbr|podman|cni|flannel|cali|cilium|kube-)/;
const LINK_LOCAL = /^(169\.254\.|fe80:)/i;
/** VirtualBox and QEMU give this address to each guest behind their NAT. */
const GUEST_NAT = '10.0.2.15';

/** IFA_F_TEMPORARY (RFC 8981), IFA_F_DADFAILED and IFA_F_DEPRECATED of linux/if_addr.h. */
const FLEETING_FLAGS = 0x01 | 0x08 | 0x20;

const shortFormOf = (address: string): string => new SocketAddress({ address, family: 'ipv6' }).address;

/** `table` is the text of /proc/net/if_inet6. Its fifth column has the flags. */
export function fleetingAddressesOf(table: string): string[] {
  return [...table.matchAll(/^([0-9a-f]{32})(?: +\w+){3} +(\w+)/gm)]
    .filter(([, , flags = '']) => (Number.parseInt(flags, 16) & FLEETING_FLAGS) !== 0)
    .map(([, digits = '']) => shortFormOf(digits.replaceAll(/.{4}(?!$)/g, '$&:')));
}

const ownFleetingAddresses = (): string[] => fleetingAddressesOf(readProc('net/if_inet6'));

/** `advertise` has a port. */
export function warnOfFleeting(advertise: string): void {
  const { host } = splitAddress(advertise);
  if (!isIPv6(host) || !ownFleetingAddresses().includes(shortFormOf(host))) return;
  warn(
    `${host} is a temporary address, and no machine will reach the server after its end\n` +
      '  give this machine a fixed address, and name it with --advertise',
  );
}

/** The usable addresses, the best one first. */
export function rankAddresses({ addresses, named, fleeting, defaultDevice }: Network): OwnAddress[] {
  const penalty = ({ device, address }: OwnAddress): number =>
    (fleeting.includes(address) ? 16 : 0) +
    (address === GUEST_NAT ? 8 : 0) +
    (isIPv6(address) ? 4 : 0) +
    (named.includes(address) ? 0 : 2) +
    (device === defaultDevice ? 0 : 1);
  return addresses
    .filter(({ device }) => device === defaultDevice || !LOCAL_DEVICE.test(device))
    .filter(({ address }) => !LINK_LOCAL.test(address))
    .sort((a, b) => penalty(a) - penalty(b));
}

/** `routes` is the text of /proc/net/route. */
export function defaultDeviceOf(routes: string): string | undefined {
  const rows = routes.split('\n').map((line) => line.split(/\s+/));
  const defaults = rows.filter((row) => row[1] === '00000000' && row[7] === '00000000');
  return defaults.sort((a, b) => Number(a[6]) - Number(b[6]))[0]?.[0];
}

export async function thisNetwork(): Promise<Network> {
  const addresses = Object.entries(networkInterfaces()).flatMap(([device, all = []]) =>
    all.filter(({ internal }) => !internal).map(({ address }) => ({ device, address })),
  );
  const named = await hostNames.addressesOf(hostname()).catch(() => []);
  return {
    addresses,
    named,
    fleeting: ownFleetingAddresses(),
    defaultDevice: defaultDeviceOf(readProc('net/route')),
  };
}

export const withPort = (host: string, port: number): string =>
  `${isIPv6(host) ? `[${host}]` : host}:${port}`;

/** Connecting a UDP socket sends nothing. It only makes the kernel choose the route. */
async function sourceFor(server: string): Promise<string> {
  const { host, port } = splitAddress(server);
  const found = await hostNames.addressesOf(host);
  const target = found.find((address) => !isIPv6(address)) ?? found[0];
  const socket = createSocket(isIPv6(target ?? '') ? 'udp6' : 'udp4');
  try {
    socket.connect(port, target);
    await once(socket, 'connect');
    return socket.address().address;
  } finally {
    socket.close();
  }
}

/**
 * The kernel prefers a temporary address as the source (RFC 6724, rule 7). Returns a lasting one of
 * the same device, and of the same prefix if it has several.
 */
export function lastingFor(source: string, { addresses, fleeting }: Network): string {
  if (!fleeting.includes(source)) return source;
  const own = addresses.find(({ address }) => address === source)?.device;
  const lasting = addresses
    .filter(({ device }) => device === own)
    .map(({ address }) => address)
    .filter((address) => isIPv6(address) && !LINK_LOCAL.test(address) && !fleeting.includes(address));
  const prefix = new BlockList();
  prefix.addSubnet(source, 64, 'ipv6');
  return lasting.find((address) => prefix.check(address, 'ipv6')) ?? lasting[0] ?? source;
}

/** The address of this machine on its route to the first server that has one. Throws CliError. */
export async function addressTowards(servers: readonly string[]): Promise<string> {
  const reasons: string[] = [];
  for (const server of servers) {
    try {
      return lastingFor(await sourceFor(server), await thisNetwork());
    } catch (error) {
      reasons.push(`${server}: ${(error as Error).message}`);
    }
  }
  throw new CliError(
    `this machine has no route to the cluster (${reasons.join('; ')})`,
    'check its network, and repeat this command; the invitation is not used',
  );
}
