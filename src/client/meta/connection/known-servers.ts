import { META_ADDRESSES_MAX } from '../../limits.ts';

/**
 * The addresses of the metadata servers that a process knows. The configured ones always stay: a
 * name among them may lead to a new server one day.
 */
export class KnownServers {
  readonly #configured: readonly string[];
  #learned: readonly string[] = [];

  constructor(configured: readonly string[]) {
    this.#configured = configured.slice(0, META_ADDRESSES_MAX);
  }

  /** At most META_ADDRESSES_MAX. Members come first, so old addresses never displace them. */
  get addresses(): readonly string[] {
    return [...new Set([...this.#learned, ...this.#configured])].slice(0, META_ADDRESSES_MAX);
  }

  /**
   * Without configured addresses that are no members any more. Empty until a server has answered.
   */
  get members(): readonly string[] {
    return this.#learned;
  }

  /** The leader has listed the members. Learned addresses that are not among them are forgotten. */
  setMembers(addresses: readonly string[]): void {
    const members = addresses.filter((address) => address !== '');
    if (members.length > 0) this.#learned = members.slice(0, META_ADDRESSES_MAX);
  }

  /** A server has named `address` as that of the leader. */
  add(address: string): void {
    if (this.#learned.includes(address) || this.#learned.length >= META_ADDRESSES_MAX) return;
    this.#learned = [...this.#learned, address];
  }
}
