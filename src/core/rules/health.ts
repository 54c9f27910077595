import type { PeerHealth, PeerReport, ServerHealth } from '../../gen/ringfs/v1/health.ts';
import { nodeId } from './fields.ts';
import { free, listOf, message, type Rule, textUpTo } from './rule.ts';

/** A sender that knows more peers reports the worst ones, and some typical ones. */
export const PEERS_REPORTED_MAX = 32;
/** Of the path and the error of a disk. A sender cuts longer texts. */
export const DISK_TEXT_LENGTH_MAX = 500;
const DISKS_MAX = 8;

const peers: Rule<readonly PeerHealth[]> = listOf(
  message({
    id: nodeId,
    delayMs: free,
    samples: free,
    failures: free,
    unreachable: free,
    losesFullFrames: free,
  }),
  PEERS_REPORTED_MAX,
);

export const peerReport: Rule<PeerReport> = message({ peers });

const diskText = textUpTo(DISK_TEXT_LENGTH_MAX);

/** A later release may know more uses and states of a disk. The model ignores those. */
export const serverHealth: Rule<ServerHealth> = message({
  disks: listOf(
    message({ use: free, path: diskText, state: free, error: diskText, delayMs: free, waitingMs: free }),
    DISKS_MAX,
  ),
  lagMs: free,
  transfers: peers,
  checks: peers,
  repairing: free,
  mayLead: free,
  leftRing: free,
});
