import { ADMIN_ACCESS, accessRefusal } from '../../core/rules/access.ts';
import { CHECK_PADDING_BYTES_MAX, healthCheck } from '../../core/rules/health.ts';
import {
  HealthDetail,
  type HealthReply,
  type HealthRequest,
  type LeaderHealth,
  type ServerHealth,
} from '../../gen/ringfs/v1/health.ts';
import type { RpcAcceptor } from '../../ports/rpc.ts';

const ZEROS = new Uint8Array(CHECK_PADDING_BYTES_MAX);
/** With so many, a brief report stays below the 1,280 bytes that every IPv6 link carries. */
const BRIEF_CHECKS_MAX = 8;

export const paddingOf = (bytes: number): Uint8Array => ZEROS.subarray(0, bytes);

export interface CheckServiceSources {
  readonly id: string;
  readonly clusterId: string;
  health(): ServerHealth;
  leader(): LeaderHealth | undefined;
}

const briefOf = (health: ServerHealth): ServerHealth => ({
  ...health,
  disks: health.disks.map((disk) => ({ ...disk, path: '', error: '' })),
  transfers: [],
  checks: health.checks.slice(0, BRIEF_CHECKS_MAX),
});

/** A server that has resigned for lost frames can tell that only in a brief reply. */
function briefBequest(leader: LeaderHealth | undefined, id: string): LeaderHealth | undefined {
  if (leader === undefined || leader.leads) return undefined;
  const own = leader.findings.filter(({ server, kind }) => server === id && kind === 'full-frames');
  return { leads: false, targets: [], findings: own };
}

/** Answers checks from memory, so also while a disk hangs. It serves the peers that Raft serves. */
export const checkService =
  (sources: CheckServiceSources): RpcAcceptor<HealthRequest, HealthReply> =>
  (peer) => ({
    onRequest: ({ value: check }) => {
      if ((accessRefusal(ADMIN_ACCESS, 'raft', peer.principal) ?? healthCheck(check)) !== undefined) {
        peer.close();
        return Promise.resolve(undefined);
      }
      const value = {
        server: sources.id,
        clusterId: sources.clusterId,
        padding: paddingOf(check.replyPaddingBytes),
        ...(check.detail === HealthDetail.BRIEF && {
          health: briefOf(sources.health()),
          leader: briefBequest(sources.leader(), sources.id),
        }),
        ...(check.detail === HealthDetail.FULL && { health: sources.health(), leader: sources.leader() }),
      };
      return Promise.resolve({ $case: 'check', value });
    },
    onClose: () => undefined,
  });
