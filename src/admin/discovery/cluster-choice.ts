/** How the user names a cluster. Each part may be missing. */
export interface ClusterChoice {
  /** host:port of servers. */
  readonly servers?: readonly string[] | undefined;
  /** Data directory of `ringfs up`. */
  readonly data?: string | undefined;
}

/** Names servers, as --servers does. */
export const SERVERS_VARIABLE = 'RINGFS_SERVERS';
/** Data directory of `ringfs up`. */
export const DEFAULT_DATA = '.ringfs';

/** The servers may be named by the argument, by --servers, or by both. */
export function withAddresses(
  addresses: readonly string[] | undefined,
  { servers, data }: ClusterChoice,
): ClusterChoice {
  return { servers: addresses === undefined ? servers : [...addresses, ...(servers ?? [])], data };
}
