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
