import { isIP } from 'node:net';
import { experimental } from '@grpc/grpc-js';
import { isAddress } from '../../base/address.ts';
import { splitAddress } from '../http/split-address.ts';
import { hostNames } from '../os/host-names.ts';

/**
 * grpc-js gets IP addresses only. It would look a name up anew for each client, within the time
 * limit of the connection.
 */

/** The schemes `ipv4` and `ipv6` of grpc-js cannot mix the two families, as `localhost` does. */
const SCHEME = 'resolved';

class FixedAddresses implements experimental.Resolver {
  readonly #tell: () => void;
  #told = false;

  constructor({ path }: experimental.GrpcUri, listener: experimental.ResolverListener) {
    const endpoints = path.split(',').map((address) => ({ addresses: [splitAddress(address)] }));
    this.#tell = () => listener(experimental.statusOrFromValue(endpoints), {}, null, '');
  }

  static getDefaultAuthority(): string {
    return 'ringfs';
  }

  updateResolution(): void {
    if (!this.#told) process.nextTick(this.#tell);
    this.#told = true;
  }

  /** grpc-js also calls this when a channel becomes idle, and asks again later. */
  destroy(): void {
    this.#told = false;
  }
}

experimental.registerResolver(SCHEME, FixedAddresses);

/** The IP addresses and the port of a server, each as `ip:port`. There is at least one. */
export type Endpoints = readonly string[];

/** Throws DnsError. A text that is no `host:port` is left for grpc-js to refuse. */
export async function endpointsOf(address: string): Promise<Endpoints> {
  const { host, port } = splitAddress(address);
  if (!isAddress(address) || isIP(host) !== 0) return [address];
  const addresses = await hostNames.addressesOf(host);
  return addresses.map((ip) => (isIP(ip) === 6 ? `[${ip}]:${port}` : `${ip}:${port}`));
}

/** The target of a grpc-js client that tries `endpoints` in their order. */
export const targetOf = (endpoints: Endpoints): string =>
  endpoints.length === 1 ? endpoints[0]! : `${SCHEME}:${endpoints.join(',')}`;

/** Says for which of `addresses` the first answer of DNS is still missing. Undefined: for none. */
export function pendingLookUps(addresses: readonly string[]): string | undefined {
  const hosts = new Set(addresses.map((address) => splitAddress(address).host));
  const pending = [...hosts].filter((host) => hostNames.isPending(host));
  return pending.length === 0 ? undefined : `DNS has not answered for ${pending.join(', ')}`;
}
