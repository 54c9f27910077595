import { KIB } from '../../base/limits.ts';
import type {
  HealthCheck,
  HealthCheckReply,
  PeerHealth,
  PeerReport,
  ServerHealth,
} from '../../gen/ringfs/v1/health.ts';
import { address, clusterId, nodeId } from './fields.ts';
import { bytesUpTo, free, listOf, message, optional, type Rule, textUpTo, upTo } from './rule.ts';

/** A sender that knows more peers reports the worst ones, and some typical ones. */
export const PEERS_REPORTED_MAX = 32;
/** Of the path and the error of a disk. A sender cuts longer texts. */
export const DISK_TEXT_LENGTH_MAX = 500;
const DISKS_MAX = 8;
export const CHECK_PADDING_BYTES_MAX = 256 * KIB;
/** Findings that a leader tells its followers. */
export const FINDINGS_SHARED_MAX = 256;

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
    message({
      use: free,
      path: diskText,
      state: free,
      error: diskText,
      delayMs: free,
      waitingMs: free,
      unreadable: free,
    }),
    DISKS_MAX,
  ),
  lagMs: free,
  transfers: peers,
  checks: peers,
  repairing: free,
  mayLead: free,
  leftRing: free,
});

const padding = bytesUpTo(CHECK_PADDING_BYTES_MAX);

export const healthCheck: Rule<HealthCheck> = message({
  padding,
  replyPaddingBytes: upTo(CHECK_PADDING_BYTES_MAX),
  detail: free,
});

const word = textUpTo(32);

export const healthCheckReply: Rule<HealthCheckReply> = message({
  server: nodeId,
  clusterId,
  padding,
  health: optional(serverHealth),
  leader: optional(
    message({
      findings: listOf(
        message({
          server: nodeId,
          part: word,
          kind: word,
          detail: textUpTo(8 * DISK_TEXT_LENGTH_MAX),
          ageMs: free,
          actions: listOf(word, 16),
          disk: free,
          relapses: free,
        }),
        FINDINGS_SHARED_MAX,
      ),
      targets: listOf(message({ id: nodeId, address }), PEERS_REPORTED_MAX),
      leads: free,
    }),
  ),
});
