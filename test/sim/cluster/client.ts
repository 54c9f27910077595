import { asFsError, FsError } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import type { Random } from '../../../src/base/random.ts';
import { MetaClient } from '../../../src/client/meta/meta-client.ts';
import type { WriteBehindParts } from '../../../src/client/meta/write-behind/write-behind.ts';
import type { MetaReply, MetaRequest } from '../../../src/gen/ringfs/v1/meta.ts';
import type { CommitOk, Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { RpcConnector } from '../../../src/ports/rpc.ts';
import type { FileCall, FileOutput } from '../../support/oracles/file-model.ts';
import type { TreeInput, TreeOutput } from '../../support/oracles/tree-model.ts';
import { drawHolder } from '../harness/holder-policies.ts';
import { pick } from '../harness/pick.ts';
import { SimLogger, SimProcess } from '../harness/world.ts';
import type { ClusterChecks } from './checks.ts';
import { FileUser, type Playground } from './file-user.ts';
import { type Histories, type Input, isRead, type Output } from './histories.ts';
import { LockUser } from './lock-user.ts';
import { openToMachines } from './machine-key.ts';
import { TreeUser, type TreeUserComponents } from './tree-user.ts';
import { walkTree } from './tree-walker.ts';
import type { SimWorld } from './world.ts';

/**
 * Errors with a known outcome that are allowed when other clients change the tree. After any other
 * error the outcome is unknown.
 */
const ANSWERS: ReadonlySet<string> = new Set([
  'ENOENT',
  'EEXIST',
  'ESTALE',
  'ENOTEMPTY',
  'ENOTDIR',
  'EISDIR',
  'EINVAL',
  'ENODATA',
]);
const EMPTY = new Uint8Array(0);

export interface SimClientComponents {
  readonly world: SimWorld;
  readonly checks: ClusterChecks;
  readonly histories: Histories;
  readonly connector: (name: string) => RpcConnector<MetaRequest, MetaReply>;
  readonly parts: WriteBehindParts | undefined;
  readonly processes: Map<string, SimProcess>;
}

export interface SimClientOptions {
  readonly name: string;
  readonly addresses: readonly string[];
  readonly clusterId: string;
  /** Its own group, modulo their number. */
  readonly home: number;
}

const FILES_KNOWN = 6;
const GLANCE_MS = 10;

/** One life of a client machine: the production client, and callers that use it. */
export class SimClient {
  readonly name: string;
  readonly process: SimProcess;
  readonly client: MetaClient;
  readonly locks: LockUser;
  readonly #c: SimClientComponents;
  readonly #playground: Playground;
  readonly home: number;
  readonly #random: Random;
  readonly #userComponents: TreeUserComponents;
  readonly #fileUser: FileUser;
  readonly #treeUsers: TreeUser[] = [];
  #running = 0;
  #isLeaving = false;
  /** Answers since the cluster last had all changes of this client. */
  #doubtful: (() => void)[] = [];
  /** The parts of the history that have these answers. */
  readonly #doubtfulParts = new Set<string>();
  /** The session in which the last change was answered. */
  #session = 0;
  /** The running replay. `isPlain`: it has applied the changes as they were answered. */
  #replay: { readonly conflicts: number; isPlain: boolean } | undefined;
  /** Some inodes may have other numbers here than in other clients. */
  #hasOwnNumbers = false;

  constructor(components: SimClientComponents, options: SimClientOptions, playground: Playground) {
    const { world, processes } = components;
    const { name } = options;
    this.#c = components;
    this.#playground = playground;
    this.home = options.home;
    this.name = name;
    this.#random = world.random(`client ${name}`);
    const { drift, cached, cachedNames } = world.options;
    const rate = 1 + (this.#random.next() * 2 - 1) * drift;
    this.process = new SimProcess(world, name, { rate, wallMs: this.#random.below(1000) });
    processes.set(name, this.process);
    const { parts, without } = drawHolder(world.random(`holder ${name}`), world.options);
    this.client = new MetaClient(
      {
        connector: components.connector(name),
        timers: this.process,
        random: world.random(`meta client ${name}`),
        logger: new SimLogger(this.process),
        parts: { ...components.parts, ...parts },
      },
      {
        addresses: options.addresses,
        clientName: name,
        clusterId: options.clusterId,
        operationTimeoutMs: world.options.operationTimeoutMs,
        worksAhead: this.#random.next() < world.options.workingAhead,
        without,
        cache: {
          ...(cached > 0 && { attrsMax: cached, dentriesMax: 6 * cached, extentsMax: 4 * cached }),
          ...(cachedNames > 0 && { dentriesPerDirectoryMax: cachedNames }),
        },
      },
    );
    components.checks.delegations.watch(
      (session, ino) => this.client.stats().session === session && this.client.mayKeepNames(ino as Ino),
    );
    components.checks.caches.watch(name, (ino) => this.#isLeased(ino as Ino));
    this.client.onLoss(() => {
      components.checks.changes.conflictReported(name);
      this.#doubt();
    });
    this.client.onChange((changes) => {
      if (changes?.[0]?.replayed === true) this.#replayBeginsOrEnds();
    });
    this.#userComponents = {
      client: this.client,
      random: this.#random,
      commit: (ops) => this.commit(ops),
      signal: () => this.#signal(),
    };
    const { home } = options;
    this.#fileUser = new FileUser(
      { ...this.#userComponents, options: world.options, name, home },
      playground,
    );
    this.locks = new LockUser(
      { ...components, client: this.client, process: this.process, random: world.random(`locks ${name}`) },
      name,
    );
  }

  #isLeased(ino: Ino): boolean {
    const { process, client } = this;
    return process.alive && !process.paused && !this.#hasOwnNumbers && client.watches(ino);
  }

  /** Number of callers that have not finished. */
  get running(): number {
    return this.#running;
  }

  /** Starts the callers. They end when the faults are repaired. */
  start(fibers: number): void {
    const callers = Array.from({ length: fibers }, (_, i) => this.#fiber(`${this.name}/${i}`));
    const { lateEnds, glancing } = this.#c.world.options;
    if (lateEnds > 0 || glancing > 0) callers.push(this.#glance());
    for (const caller of callers) {
      this.#running += 1;
      caller.then(
        () => {
          this.#running -= 1;
        },
        (error: unknown) => this.#c.histories.broken(this.name, error),
      );
    }
  }

  /** As umount(8): the callers end, the changes are sent, and the session ends. Never rejects. */
  async leave(): Promise<void> {
    this.#isLeaving = true;
    while (this.#running > 0) await this.process.sleep(GLANCE_MS);
    await this.#sync();
    await this.client.close();
  }

  /** Kills the client. */
  kill(): void {
    this.process.alive = false;
    this.#c.processes.delete(this.name);
    this.locks.died();
    this.#doubt();
  }

  async #fiber(who: string): Promise<void> {
    const { world } = this.#c;
    const { thinkMs, locking, nesting, walking, variety } = world.options;
    while (!world.healing && !this.#isLeaving) {
      await this.process.sleep(this.#random.next() * 2 * thinkMs);
      if (world.healing) return;
      const group = this.#group();
      if (variety > 0 && this.#random.next() < variety / 3) {
        await (this.#random.below(2) === 0 ? this.#fileUser.loadLayouts(group) : this.#sync());
      }
      const dice = this.#random.next();
      const onlyReads = this.#onlyReads(group);
      const allowed = <I extends Input>(choose: () => I): I => {
        const input = choose();
        return onlyReads && !isRead(input) ? allowed(choose) : input;
      };
      if (dice < nesting * walking) await this.#walk(group, !onlyReads && this.#random.below(4) === 0, who);
      else if (dice < nesting) {
        await this.performInTree(
          group,
          allowed(() => this.#treeUser(group).choose()),
          who,
        );
      } else if (dice < nesting + locking && !onlyReads) {
        await this.locks.use(this.#fileUser.lockFile(group), who);
      } else {
        await this.#performWithLookups(
          group,
          allowed(() => this.#fileUser.choose(group)),
          who,
        );
      }
    }
  }

  async #sync(): Promise<void> {
    const { world, checks } = this.#c;
    const calledAt = world.moment();
    try {
      await this.client.durable(this.#signal());
      checks.changes.synced(this.name, calledAt);
    } catch (error) {
      if (!(error instanceof FsError)) throw error;
    }
  }

  /** Checks the cache again and again, also while the callers wait for a leader. */
  async #glance(): Promise<void> {
    const { world, checks } = this.#c;
    const { files, directories } = this.#playground;
    while (!world.healing && !this.#isLeaving && !this.#hasOwnNumbers) {
      for (const ino of [...files.flat().map(Number), ...directories.values()]) {
        checks.caches.cached(this.name, this.client.cached.attr(ino as Ino));
      }
      await this.process.sleep(GLANCE_MS);
    }
  }

  /** With the root of the cluster as its top, a walk reads ahead into all other directories too. */
  async #walk(group: number, removes: boolean, who: string): Promise<void> {
    await Promise.allSettled([this.client.readdir(ROOT_INO, EMPTY, 100, true)]);
    const perform = async (input: TreeInput): Promise<TreeOutput | undefined> =>
      this.#c.world.healing ? undefined : await this.performInTree(group, input, who);
    await walkTree(this.#playground.trees[group]!, { removes, isReversed: this.home % 2 === 1 }, perform);
  }

  #onlyReads(group: number): boolean {
    const { looking, groups } = this.#c.world.options;
    return looking > 0 && group !== this.home % groups && this.#random.next() < looking;
  }

  #group(): number {
    const { groups, straying } = this.#c.world.options;
    // Other clients are drawn to the directories of one that stands still.
    const deserted = this.#playground.deserted();
    if (deserted.length > 0 && this.#random.below(8) === 0) return pick(this.#random, deserted) % groups;
    const strays = straying === 1 || this.#random.next() < straying;
    return strays ? this.#random.below(groups) : this.home % groups;
  }

  /** With `naming`, the names are looked up first. As in the kernel, a lookup may end the call. */
  async #performWithLookups(group: number, input: FileCall, who: string): Promise<void> {
    const paths = input.kind === 'rename' ? [input.from, input.to] : 'path' in input ? [input.path] : [];
    const exists: boolean[] = [];
    for (const path of this.#c.world.options.naming > 0 ? paths : []) {
      const found = await this.perform(group, { kind: 'lookup', path }, who);
      exists.push(found?.ok === true && found.file !== undefined);
    }
    const fails = exists[0] === (input.kind === 'create' || input.kind === 'link');
    if (!fails || this.#random.below(8) === 0) await this.perform(group, input, who);
  }

  /** Performs one operation and records it. Undefined: the outcome is unknown. */
  perform(group: number, input: FileCall, who: string): Promise<FileOutput | undefined> {
    const learn = (output: FileOutput): void => this.#learn(group, output);
    return this.#record(`files ${group}`, who, input, () => this.#fileUser.execute(group, input), learn);
  }

  /** Like `perform`, in the nested directories. */
  performInTree(group: number, input: TreeInput, who: string): Promise<TreeOutput | undefined> {
    return this.#record(`tree ${group}`, who, input, () => this.#treeUser(group).execute(input));
  }

  #treeUser(group: number): TreeUser {
    const isVisitor = group !== this.home % this.#c.world.options.groups;
    this.#treeUsers[group] ??= new TreeUser(this.#userComponents, this.#playground.trees[group]!, isVisitor);
    return this.#treeUsers[group];
  }

  async #record<O extends Output>(
    part: string,
    who: string,
    input: Input,
    execute: () => Promise<{ readonly output: O; readonly hint?: number }>,
    onAnswer?: (output: O) => void,
  ): Promise<O | { readonly ok: false; readonly error: string } | undefined> {
    const { histories, world } = this.#c;
    const open = histories.begin(part, who, input);
    const startMs = world.nowMs;
    // A new leader shows changes that are not answered yet, and that a cache under an old lease
    // lacks (docs/internals/coherence.md#leases). No order explains that, so `#glance` checks
    // the caches.
    const end = (output: Output, hint?: number): void => {
      if (world.options.lateEnds > 0 && isRead(input) && world.nowMs === startMs) open.forget(output);
      else this.#answered(part, open.end(output, hint));
    };
    try {
      const { output, hint } = await execute();
      end(output, hint);
      onAnswer?.(output);
      return output;
    } catch (error) {
      const { code } = asFsError(error);
      if (ANSWERS.has(code)) {
        const output = { ok: false, error: code } as const;
        end(output);
        return output;
      }
      world.trace(`${who} ${input.kind} fails: ${code}`);
      if (isRead(input)) open.forget();
      else open.unknown();
      return undefined;
    }
  }

  #answered(part: string, takeBack: () => void): void {
    if (this.client.stats().changesPending === 0) {
      this.#doubtful = [];
      this.#doubtfulParts.clear();
    } else {
      this.#doubtful.push(takeBack);
      this.#doubtfulParts.add(part);
    }
  }

  /** The replayed changes take effect later than they were answered. */
  #replayBeginsOrEnds(): void {
    const { world, histories, checks } = this.#c;
    const { conflicts, session } = this.client.stats();
    if (this.#replay !== undefined) {
      this.#replay.isPlain = conflicts === this.#replay.conflicts && session === this.#session;
      this.#hasOwnNumbers ||= !this.#replay.isPlain;
      this.#replay = undefined;
      return;
    }
    const replay = { conflicts, isPlain: false };
    const since = world.moment();
    const diverges = (): boolean => !replay.isPlain || checks.changes.hasUsedConflictName(this.name, since);
    this.#replay = replay;
    for (const part of this.#doubtfulParts) histories.replaying(part, diverges);
    this.#doubt();
  }

  /**
   * Changes that the cluster did not have may be lost, and with them what was read here meanwhile.
   */
  #doubt(): void {
    this.#c.world.counts.doubts += this.#doubtful.length;
    for (const takeBack of this.#doubtful.splice(0)) takeBack();
  }

  #learn(group: number, output: FileOutput): void {
    if (!output.ok) return;
    const files = this.#playground.files[group]!;
    for (const file of [output.file, ...(output.entries ?? []).map(([, entry]) => entry)]) {
      if (file === undefined) continue;
      const cached = this.client.cached.attr(Number(file) as Ino);
      if (!this.#hasOwnNumbers) this.#c.checks.caches.cached(this.name, cached);
      if (files.includes(file)) continue;
      files.push(file);
      if (files.length > FILES_KNOWN) files.shift();
    }
  }

  /** For one call. With `interrupts`, its caller may be killed within a few round trips. */
  #signal(): AbortSignal | undefined {
    const { options, healing } = this.#c.world;
    if (options.interrupts === 0 || this.#running === 0 || healing) return undefined;
    if (this.#random.next() >= options.interrupts) return undefined;
    const controller = new AbortController();
    const afterMs = this.#random.next() ** 2 * 8 * (options.delayMs + options.diskMs);
    this.process.after(afterMs, () => controller.abort(new FsError('EINTR')));
    return controller.signal;
  }

  /** Throws FsError. */
  async commit(asked: readonly Op[]): Promise<CommitOk & { readonly index: number }> {
    const ops =
      this.#c.world.options.machineKeys > 0 ? asked.map((op) => openToMachines(this.name, op)) : asked;
    const calledAt = this.#c.world.moment();
    const ok = await this.client.commit(ops, { signal: this.#signal(), synced: calledAt % 2 === 0 });
    this.#c.checks.acknowledged(this.name, ok.index);
    const { session, changesPending } = this.client.stats();
    this.#session = session;
    this.#c.checks.changes.answered(this.name, ops, ok.touched, calledAt);
    if (this.#hasOwnNumbers) return ok;
    if (changesPending === 0) this.#c.checks.caches.changed(ok.touched);
    else this.#c.checks.caches.changedAhead(ok.touched);
    for (const ino of ok.touched.map(({ attr }) => attr!.ino as Ino)) {
      if (this.client.hasPendingChange(ino) && this.client.isExclusive(ino)) {
        this.#c.checks.caches.exclusive(this.name, ino);
      }
    }
    return ok;
  }
}
