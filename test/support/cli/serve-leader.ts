import type { TestContext } from 'node:test';
import { EMPTY_BYTES } from '../../../src/base/bytes.ts';
import { RaftStatus, ServerStatus } from '../../../src/gen/ringfs/v1/admin.ts';
import { type AdminHandlers, GrpcServer } from '../../../src/io/grpc/server.ts';
import { RecordingLogger } from '../output/recording-logger.ts';

/** Starts a server that calls itself leader while `leads` says so. Returns its address. */
export async function serveAsLeader(
  t: TestContext,
  { term, ...status }: Partial<ServerStatus> & { readonly term: number },
  handlers: Partial<AdminHandlers>,
  leads: () => boolean = () => true,
): Promise<string> {
  const server = new GrpcServer({ logger: new RecordingLogger() });
  t.after(() => server.close());
  let address = '';
  const unexpected = (): Promise<never> => Promise.reject(new Error('not asked for'));
  server.addAdmin({
    status: async () => ({
      ...ServerStatus.decode(EMPTY_BYTES),
      ...status,
      address,
      health: 'ok',
      raft: { ...RaftStatus.decode(EMPTY_BYTES), role: leads() ? 'leader' : 'follower', term },
    }),
    garbage: unexpected,
    changeMembers: unexpected,
    upgrade: unexpected,
    readmit: unexpected,
    checkReplica: unexpected,
    dump: unexpected,
    manageBlockNodes: unexpected,
    clients: unexpected,
    sessions: unexpected,
    links: unexpected,
    revokeOwnKey: unexpected,
    keys: unexpected,
    renewKey: unexpected,
    invitations: unexpected,
    redeem: unexpected,
    keepVoters: unexpected,
    backupJob: unexpected,
    alerts: unexpected,
    settings: unexpected,
    evict: unexpected,
    restore: unexpected,
    bootstrap: unexpected,
    ...handlers,
  });
  address = `127.0.0.1:${await server.listen('127.0.0.1:0')}`;
  return address;
}
