import path from 'node:path';
import type { InitialMembers } from '../../core/bootstrap/decide.ts';
import type { CheckReplicaReply } from '../../gen/ringfs/v1/admin.ts';
import type { MetaReply, MetaRequest } from '../../gen/ringfs/v1/meta.ts';
import { callAdmin } from '../../io/grpc/admin-client.ts';
import { openMetaStorage } from '../../io/rocksdb/meta-storage.ts';
import { storeFaultOf } from '../../io/rocksdb/rocks-error.ts';
import { FolderRenewal } from '../../io/rocksdb/store-renewal.ts';
import type { RaftReceiver } from '../../ports/raft-transport.ts';
import type { RpcAcceptor } from '../../ports/rpc.ts';
import { refuseStream } from '../../server/meta/meta-server.ts';
import { SnapshotRefusedError } from '../../server/meta/raft/errors.ts';
import { type AskReadmit, Readmission } from '../../server/meta/repair/readmission.ts';
import { renewStore } from '../../server/meta/repair/renew-store.ts';
import { ReplicaSupervisor } from '../../server/meta/repair/replica-supervisor.ts';
import { NotLeaderError } from '../../server/meta/replica/replica.ts';
import type { FirstStart } from './first-start.ts';
import { MetaRole } from './meta-role.ts';
import type { RoleComponents } from './role-components.ts';
import type { ServerOptions } from './server-options.ts';

const ask: AskReadmit = (address, request, timeoutMs) => callAdmin(address, 'readmit', request, timeoutMs);

/** The role meta for the life of a process. Its MetaRole is replaced after a fault of the store. */
export class SupervisedMeta implements RaftReceiver {
  readonly supervisor: ReplicaSupervisor<MetaRole>;
  readonly #readmission: Readmission;
  readonly #clusterId: string;

  constructor(
    components: RoleComponents,
    options: ServerOptions,
    firstStart: FirstStart,
    initialMembers: InitialMembers,
  ) {
    const { timers, random, logger, fail } = components;
    const { id, clusterId, advertise, listen, contacts, peers } = options;
    const folder = path.join(options.data, 'meta');
    const renewal = new FolderRenewal(folder);
    const disk = components.diskOf('meta');
    const isAddressChosen = peers.length > 0 || advertise !== listen;
    this.#clusterId = clusterId;
    this.#readmission = new Readmission(ask, {
      id,
      clusterId,
      address: advertise,
      isAddressChosen,
      contacts,
    });
    this.supervisor = new ReplicaSupervisor({
      ...{ timers, random, logger, renewal, disk, storeFaultOf },
      readmission: this.#readmission,
      open: (onFailed) => {
        firstStart.checkDirectory();
        return MetaRole.open({ ...components, onFailed }, options, firstStart, initialMembers);
      },
      renew: async (loss, admission) => {
        firstStart.checkDirectory();
        await renewStore({ storage: await openMetaStorage(folder), renewal }, options, loss, admission);
      },
      onFatal: ({ message }) => fail(`the metadata replica has stopped: ${message}`),
    });
    disk.onChange(() => {
      if (disk.failure !== undefined) this.supervisor.run?.replica.diskFailed(disk.failure.reason);
    });
  }

  readonly accept: RpcAcceptor<MetaRequest, MetaReply> = (peer) =>
    (this.supervisor.run?.server.accept ?? refuseStream)(peer);

  onMessages(...[messages, from]: Parameters<RaftReceiver['onMessages']>): void {
    const { run } = this.supervisor;
    if (run !== undefined) run.replica.onMessages(messages, from);
    else if (from.clusterId === this.#clusterId) this.#readmission.learn(from.id, from.address);
  }

  async onSnapshot(...[parts]: Parameters<RaftReceiver['onSnapshot']>): Promise<void> {
    const { run } = this.supervisor;
    if (run === undefined) throw new SnapshotRefusedError('the replica is not running');
    await run.replica.onSnapshot(parts);
  }

  async check(index: number): Promise<CheckReplicaReply> {
    const { run, report } = this.supervisor;
    const none = { index, progress: 0 };
    const value = this.supervisor.problem();
    if (value !== undefined && (report.state === 'waiting' || report.state === 'fetching')) {
      return { ...none, result: { $case: 'damaged', value } };
    }
    // Without a problem, the replica is starting or has only just stopped. The caller asks again.
    if (run === undefined) {
      return { ...none, result: value === undefined ? undefined : { $case: 'unavailable', value } };
    }
    return await run.replica.check(index).catch((error: unknown) => {
      if (!(error instanceof NotLeaderError)) throw error;
      return { ...none, result: { $case: 'unavailable', value: 'it does not lead any more' } };
    });
  }
}
