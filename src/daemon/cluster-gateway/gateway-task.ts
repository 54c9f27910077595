import type { Certificate } from '../../io/http/http-server.ts';

/**
 * The gateway of a cluster runs as a child of each server, with the arguments of that server.
 * This variable marks such a child.
 */
export const GATEWAY_VARIABLE = 'RINGFS_GATEWAY_TASK';

/** Sent to the child over IPC, because it has a private key. A later task replaces only that. */
export interface GatewayTask {
  readonly id: string;
  readonly listen: string;
  /** Of metadata servers. */
  readonly addresses: readonly string[];
  readonly certificate: Certificate;
  /** Of the row. The child repeats it in its reports. */
  readonly version: number;
}
