import { FsError } from '../../../src/base/errno.ts';
import type { ServerId } from '../../../src/base/ids.ts';
import type { Random } from '../../../src/base/random.ts';
import type { ReadmitReply, ReadmitRequest } from '../../../src/gen/ringfs/v1/admin.ts';
import { type RaftAdmission, type RaftMessage, RaftMessageType } from '../../../src/gen/ringfs/v1/raft.ts';
import type { Logger } from '../../../src/ports/logger.ts';
import type { StoreLoss, StoreRenewal } from '../../../src/ports/meta-storage.ts';
import { SENTINEL_COUNT_KEY } from '../../../src/server/meta/raft/private-rows.ts';
import { RaftReplica } from '../../../src/server/meta/raft/raft-replica.ts';
import { type AskReadmit, Readmission } from '../../../src/server/meta/repair/readmission.ts';
import { answerReadmit } from '../../../src/server/meta/repair/readmit.ts';
import { renewStore } from '../../../src/server/meta/repair/renew-store.ts';
import { type ReplicaRun, ReplicaSupervisor } from '../../../src/server/meta/repair/replica-supervisor.ts';
import type { RaftLinks } from '../cluster/links.ts';
import { SimLogger, SimProcess, Violation, type World } from '../harness/world.ts';
import { hasRightRows, type RepairChecks } from './checks.ts';
import { Drive } from './drive.ts';
import type { noCounts, RepairOptions } from './options.ts';

export const CLUSTER_ID = 'c';

/** Planted mistakes. They show that the checks can fail. */
export type Mistake =
  /** A damaged server begins with an empty store without asking the leader. */
  | 'admits-itself'
  /** The batches of a state do not count their sentinels. */
  | 'no-sentinels'
  /** A readmission does not shut the old disk out. The test plants this in AdmissionGate. */
  | 'no-fence'
  /** The audit never runs. */
  | 'no-audit';

export interface Site {
  readonly world: World;
  readonly options: RepairOptions;
  readonly counts: ReturnType<typeof noCounts>;
  readonly links: RaftLinks;
  readonly checks: RepairChecks;
  readonly machines: ReadonlyMap<string, Machine>;
  readonly mistake: Mistake | undefined;
  onVote(voter: Machine): void;
}

/** A server with --rejoin: its disks, and the process with the product's supervisor. */
export class Machine {
  readonly id: ServerId;
  readonly #site: Site;
  readonly #random: Random;
  drive: Drive;
  readonly formerDrives: Drive[] = [];
  #lives = 0;
  #process: SimProcess | undefined;
  #supervisor: ReplicaSupervisor<ReplicaRun> | undefined;

  constructor(site: Site, id: string) {
    this.#site = site;
    this.id = id as ServerId;
    this.#random = site.world.random(`machine ${id}`);
    this.drive = new Drive(this.#random);
  }

  get replica(): RaftReplica | undefined {
    return this.#supervisor?.run?.replica;
  }

  get isSound(): boolean {
    const { damage, isReplaced, pending } = this.drive;
    return damage === undefined && !isReplaced && pending === undefined;
  }

  get problem(): string {
    return this.#supervisor?.problem() ?? this.replica?.health().detail ?? 'down';
  }

  start(): void {
    if (this.#process !== undefined) return;
    const { world, machines, links } = this.#site;
    const { id, drive } = this;
    const process = new SimProcess(world, `${id}.${++this.#lives}`, { rate: 1, wallMs: world.nowMs });
    const logger = this.#logger(process);
    const contacts = [...machines.keys()].map((other) => `${other}:1`);
    const self = { id, clusterId: CLUSTER_ID, address: `${id}:1`, isAddressChosen: true, contacts };
    const works = (): boolean => drive.memory.writeFailure === undefined;
    const supervisor = new ReplicaSupervisor<ReplicaRun>({
      ...{ timers: process, logger, random: world.random(`supervisor ${process.name}`) },
      readmission: new Readmission(this.#asks(process), self),
      renewal: { pending: async () => drive.pending },
      open: async (onFailed) => this.#open(process, logger, onFailed),
      renew: (loss, admission) => this.#renew(process, loss, admission),
      storeFaultOf: (error) => (error instanceof FsError && error.code === 'EIO' ? 'disk' : undefined),
      disk: {
        check: () => process.sleep(2).then(works),
        untilWorking: async (signal) => {
          while (!works()) await process.sleep(200, signal);
        },
      },
      onFatal: (error) => this.#fatal(process, error),
    });
    this.#process = process;
    this.#supervisor = supervisor;
    world.trace(`${id} starts`);
    supervisor.start().catch((error: Error) => this.#fatal(process, error));
    const receiver = {
      onMessages: (...args: Parameters<RaftReplica['onMessages']>) => this.replica?.onMessages(...args),
      onSnapshot: async (...args: Parameters<RaftReplica['onSnapshot']>) => {
        if (this.replica === undefined) throw new Error('the replica is not running');
        await this.replica.onSnapshot(...args);
      },
      reportUnreachable: (peer: ServerId) => this.replica?.reportUnreachable(peer),
    };
    links.attach({ id, address: `${id}:1`, process, receiver });
  }

  #fatal(process: SimProcess, error: Error): void {
    if (process.alive) this.#site.world.fail(new Violation('fatal', `${this.id} gives up: ${error.stack}`));
  }

  /** Wrong rows are an alarm only if the simulation has not caused them. */
  #logger(process: SimProcess): Logger {
    const inner = new SimLogger(process);
    const add = (fields: { err?: Error }, message: string): void => {
      if (!process.alive) return;
      const isShutOut = fields.err?.message.includes('has since readmitted') === true;
      if (isShutOut) this.#site.counts.shutOut += 1;
      // A question whose answer was lost shuts out the store, too.
      if (isShutOut) this.drive.damage ??= 'shut out';
      if (message.startsWith('the log had damaged entries')) this.#site.counts.salvages += 1;
      // Two replicas cannot tell which of them is wrong.
      const isAnySpoiled = [...this.#site.machines.values()].some(({ isSound }) => !isSound);
      if (isAnySpoiled && message.startsWith('the rows of the replicas')) return;
      const isExpected = fields.err?.name === 'StateDivergedError' && !this.isSound;
      inner.warn(isExpected ? {} : fields, isExpected ? `${message}: ${fields.err?.message}` : message);
    };
    const ignore = (): void => undefined;
    const logger: Logger = {
      trace: ignore,
      debug: ignore,
      info: ignore,
      warn: add,
      error: add,
      fatal: add,
      child: () => logger,
    };
    return logger;
  }

  #open(process: SimProcess, logger: Logger, onFailed: (reason: string, cause: unknown) => void): ReplicaRun {
    const { world, links, checks, machines, options, mistake } = this.#site;
    const { id, drive } = this;
    if (mistake === 'no-sentinels') {
      drive.disk.alter = (batch) =>
        batch.filter(({ key }) => key[0] !== 0 || key[1] !== SENTINEL_COUNT_KEY[1]);
    }
    const mustBeNoticed = drive.damage === 'rows' && !hasRightRows(drive.memory);
    const replica = new RaftReplica(
      {
        ...{
          timers: process,
          logger,
          onFailed,
          random: world.random(`raft ${process.name} ${world.moment()}`),
        },
        transport: links.transport(id, process, (message) => this.#onSend(message)),
        storage: drive.disk.storage(process, drive.observer),
        beforeTakingPart: () => {
          drive.isUsed = true;
        },
      },
      {
        ...{ id, clusterId: CLUSTER_ID, replicas: 3, restarts: drive.isUsed },
        members: [...machines.keys()].map((member) => ({ id: member as ServerId, address: `${member}:1` })),
        logLimits: { bytesMax: 1 << 20, entriesMax: 60, entriesKept: 20 },
        stateChecks: {
          ...{ intervalMs: 1_000, waitMs: 300, auditPauseMs: 60, auditPageRows: 20 },
          auditIntervalMs: mistake === 'no-audit' ? Number.POSITIVE_INFINITY : 1_500,
        },
        ...(options.readsAtStart === 0 && { readAtStartBytesMax: -1 }),
      },
    );
    replica.onApplied((batch) => {
      for (const { index, term } of process.alive ? batch : []) checks.committed(index, term);
    });
    replica.onRoleChange((role, term) => {
      if (role === 'leader' && process.alive) checks.beginsToServe(id, term, replica.appliedIndex());
    });
    const start = async (): Promise<void> => {
      await replica.start();
      if (!process.alive) return;
      if (mustBeNoticed) world.fail(new Violation('wrong-rows', `${id} starts with rows that it has lost`));
      // The start has dropped the damage, or has not needed it.
      if (drive.damage === 'log') drive.damage = undefined;
    };
    return { replica, start, close: () => replica.stop() };
  }

  #onSend(message: RaftMessage): void {
    this.#site.checks.onSend(message, this.drive.isReplaced);
    if (message.type === RaftMessageType.VOTE_RESPONSE && !message.reject) this.#site.onVote(this);
  }

  async #renew(process: SimProcess, loss: StoreLoss, admission: RaftAdmission): Promise<void> {
    const { world, counts } = this.#site;
    const { drive } = this;
    if (this.isSound) world.fail(new Violation('false-alarm', `${this.id} gives up a sound store`));
    const step = async (action: () => void): Promise<void> => {
      await process.sleep(3);
      if (drive.memory.writeFailure !== undefined) throw drive.memory.writeFailure;
      action();
    };
    const renewal: StoreRenewal = {
      pending: async () => drive.pending,
      begin: async () => {
        await step(() => (drive.pending ??= loss));
        await step(() => drive.setAside());
      },
      end: () =>
        step(() => {
          Object.assign(drive, { pending: undefined, damage: undefined, isReplaced: false, isUsed: true });
          for (const former of this.formerDrives) former.isReplaced = true;
          counts.renewals += 1;
        }),
    };
    // The disk gets another storage when its stores are set aside.
    const storage = { ...drive.disk.storage(process, drive.observer) };
    storage.openLog = () => drive.disk.storage(process, drive.observer).openLog();
    await renewStore({ storage, renewal }, { id: this.id, clusterId: CLUSTER_ID }, loss, admission);
  }

  #asks(process: SimProcess): AskReadmit {
    const { machines, mistake } = this.#site;
    return (address, request, timeoutMs) =>
      new Promise((resolve, reject) => {
        const other = machines.get(address.slice(0, -2))!;
        if (mistake === 'admits-itself') {
          const value = { admittedAt: 0, index: 0, term: 0, leader: '' };
          resolve({ id: other.id, voters: [], result: { $case: 'admitted', value } });
          return;
        }
        process.after(timeoutMs, () => reject(new Error('no answer in time')));
        this.#send(this.id, other.id, () => {
          other.#answer(request, (reply) =>
            this.#send(other.id, this.id, () =>
              process.run(() => (reply ? resolve(reply) : reject(new Error('refused')))),
            ),
          );
        });
      });
  }

  #answer(request: ReadmitRequest, reply: (answer: ReadmitReply | undefined) => void): void {
    const process = this.#process;
    if (process === undefined) {
      reply(undefined);
      return;
    }
    answerReadmit({ id: this.id, clusterId: CLUSTER_ID }, this.replica, request).then(
      (answer) => process.run(() => reply(answer)),
      () => process.run(() => reply(undefined)),
    );
  }

  #send(from: string, to: string, action: () => void): void {
    const { world, links } = this.#site;
    const { network } = links;
    if (network.isCut(from, to) || this.#random.next() < network.weather.loss) return;
    world.queue.after(network.delay(), action);
  }

  /** The process dies, and is started again a little later. `meanwhile` runs while it is down. */
  restart(power: boolean, meanwhile: () => void = () => undefined): void {
    const { world, links, counts } = this.#site;
    if (this.#process !== undefined) {
      world.trace(`${this.id} ${power ? 'loses power' : 'dies'}`);
      counts.crashes += 1;
      this.#process.alive = false;
      this.#process = undefined;
      this.#supervisor = undefined;
      links.detach(this.id);
      this.drive.disk.crash(power);
    }
    meanwhile();
    world.queue.after(10 + this.#random.below(this.#random.below(2) === 0 ? 100 : 2_000), () => this.start());
  }

  /** Puts another disk in. A new one has the mark that --rejoin writes. */
  swap(drive: Drive = Object.assign(new Drive(this.#random), { pending: 'lost' as const })): void {
    this.formerDrives.push(this.drive);
    if (this.formerDrives.includes(drive)) this.formerDrives.splice(this.formerDrives.indexOf(drive), 1);
    this.drive = drive;
  }
}
