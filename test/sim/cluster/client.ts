import { asFsError } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import type { Random } from '../../../src/base/random.ts';
import { MetaClient } from '../../../src/client/meta/meta-client.ts';
import type { MetaReply, MetaRequest } from '../../../src/gen/ringfs/v1/meta.ts';
import type { Chunk, CommitOk, Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { RpcConnector } from '../../../src/ports/rpc.ts';
import {
  append,
  bytes,
  inline,
  link,
  mkfile,
  RENAME_FLAGS,
  rename,
  text,
  truncate,
  unlink,
  write,
} from '../../support/namespace/namespace-ops.ts';
import type { FileCall, FileOutput } from '../../support/oracles/file-model.ts';
import type { TreeInput, TreeOutput } from '../../support/oracles/tree-model.ts';
import { SimLogger, SimProcess } from '../harness/world.ts';
import type { ClusterChecks } from './checks.ts';
import { type Histories, type Input, isRead, type Output } from './histories.ts';
import { LockUser } from './lock-user.ts';
import { type SharedTree, TreeUser } from './tree-user.ts';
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
]);
const EMPTY = new Uint8Array(0);

export interface SimClientComponents {
  readonly world: SimWorld;
  readonly checks: ClusterChecks;
  readonly histories: Histories;
  readonly connector: (name: string) => RpcConnector<MetaRequest, MetaReply>;
  readonly processes: Map<string, SimProcess>;
}

export interface SimClientOptions {
  readonly name: string;
  readonly addresses: readonly string[];
  readonly clusterId: string;
  /** Its own group, modulo their number. */
  readonly home: number;
}

/** The directories and files that the operations of all clients use. */
export interface Playground {
  /** Inode numbers of the directories by name. */
  readonly directories: Map<string, Ino>;
  /** The files last seen by any client, by group. */
  readonly files: string[][];
  /** One in each group. */
  readonly lockFiles: Ino[];
  /** One in each group, if there are nested directories. */
  readonly trees: SharedTree[];
  /** The homes of the clients that `holderPauses` has stopped. */
  readonly deserted: () => readonly number[];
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
  readonly #treeUsers: TreeUser[] = [];
  /** The file that this client has made last, by group. */
  readonly #newest: string[] = [];
  #running = 0;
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
  #operations = 0;

  constructor(components: SimClientComponents, options: SimClientOptions, playground: Playground) {
    const { world, processes } = components;
    const { name } = options;
    this.#c = components;
    this.#playground = playground;
    this.home = options.home;
    this.name = name;
    this.#random = world.random(`client ${name}`);
    const { drift } = world.options;
    const rate = 1 + (this.#random.next() * 2 - 1) * drift;
    this.process = new SimProcess(world, name, { rate, wallMs: this.#random.below(1000) });
    processes.set(name, this.process);
    this.client = new MetaClient(
      {
        connector: components.connector(name),
        timers: this.process,
        random: world.random(`meta client ${name}`),
        logger: new SimLogger(this.process),
      },
      {
        addresses: options.addresses,
        clientName: name,
        clusterId: options.clusterId,
        operationTimeoutMs: world.options.operationTimeoutMs,
        worksAhead: this.#random.next() < world.options.workingAhead,
      },
    );
    components.checks.delegations.watch(
      (session, ino) => this.client.stats().session === session && this.client.mayKeepNames(ino as Ino),
    );
    this.client.onLoss(() => {
      components.checks.changes.conflictReported(name);
      this.#doubt();
    });
    this.client.onChange((changes) => {
      if (changes?.[0]?.replayed === true) this.#replayBeginsOrEnds();
    });
    this.locks = new LockUser(
      { ...components, client: this.client, process: this.process, random: world.random(`locks ${name}`) },
      name,
    );
  }

  /** Number of callers that have not finished. */
  get running(): number {
    return this.#running;
  }

  /** Starts the callers. They end when the faults are repaired. */
  start(fibers: number): void {
    const callers = Array.from({ length: fibers }, (_, i) => this.#fiber(`${this.name}/${i}`));
    if (this.#c.world.options.lateEnds > 0) callers.push(this.#glance());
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

  /** Kills the client. */
  kill(): void {
    this.process.alive = false;
    this.#c.processes.delete(this.name);
    this.locks.died();
    this.#doubt();
  }

  async #fiber(who: string): Promise<void> {
    const { world } = this.#c;
    const { thinkMs, locking, nesting, walking } = world.options;
    while (!world.healing) {
      await this.process.sleep(this.#random.next() * 2 * thinkMs);
      if (world.healing) return;
      const group = this.#group();
      const dice = this.#random.next();
      const onlyReads = this.#onlyReads(group);
      const pick = <I extends Input>(choose: () => I): I => {
        const input = choose();
        return onlyReads && !isRead(input) ? pick(choose) : input;
      };
      if (dice < nesting * walking) await this.#walk(group, !onlyReads && this.#random.below(4) === 0, who);
      else if (dice < nesting) {
        await this.performInTree(
          group,
          pick(() => this.#treeUser(group).choose()),
          who,
        );
      } else if (dice < nesting + locking && !onlyReads) await this.locks.use(this.#lockFile(group), who);
      else {
        await this.#performWithLookups(
          group,
          pick(() => this.#choose(group)),
          who,
        );
      }
    }
  }

  /** Checks the cache again and again, also while the callers wait for a leader. */
  async #glance(): Promise<void> {
    const { world, checks } = this.#c;
    const { files, directories } = this.#playground;
    while (!world.healing && !this.#hasOwnNumbers) {
      for (const ino of [...files.flat().map(Number), ...directories.values()]) {
        checks.cached(this.name, this.client.cached.attr(ino as Ino));
      }
      await this.process.sleep(GLANCE_MS);
    }
  }

  /** With the root of the cluster as its top, a walk reads ahead into all other directories too. */
  async #walk(group: number, removes: boolean, who: string): Promise<void> {
    await Promise.allSettled([this.client.readdir(ROOT_INO, EMPTY, 100, true)]);
    const perform = async (input: TreeInput): Promise<TreeOutput | undefined> =>
      this.#c.world.healing ? undefined : await this.performInTree(group, input, who);
    await walkTree(this.#playground.trees[group]!, removes, perform);
  }

  #onlyReads(group: number): boolean {
    const { looking, groups } = this.#c.world.options;
    return looking > 0 && group !== this.home % groups && this.#random.next() < looking;
  }

  #group(): number {
    const { groups, straying } = this.#c.world.options;
    // Other clients are drawn to the directories of one that stands still.
    const deserted = this.#playground.deserted();
    if (deserted.length > 0 && this.#random.below(8) === 0) return this.#pick(deserted) % groups;
    const strays = straying === 1 || this.#random.next() < straying;
    return strays ? this.#random.below(groups) : this.home % groups;
  }

  #keepsToOwn(): boolean {
    const { owning } = this.#c.world.options;
    return owning > 0 && this.#random.next() < owning;
  }

  #ownFile(group: number): string | undefined {
    const { trading } = this.#c.world.options;
    if (trading === 0) return this.#newest[group];
    const place = this.home + (this.#random.next() < trading ? 1 : 0);
    return this.#playground.files[group]![place % 2];
  }

  #lockFile(group: number): Ino {
    const { lockFiles } = this.#playground;
    if (this.#c.world.options.trading > 0) return Number(this.#ownFile(group)) as Ino;
    return lockFiles[this.#keepsToOwn() ? this.home % lockFiles.length : group]!;
  }

  #pick<T>(from: readonly T[]): T {
    return from[this.#random.below(from.length)]!;
  }

  #choose(group: number): FileCall {
    const random = this.#random;
    const { naming, directories } = this.#c.world.options;
    const directory = (): string => `g${group}${random.below(directories) === 0 ? 'a' : 'b'}`;
    const path = (): string => `${directory()}/n${random.below(this.#c.world.options.names)}`;
    const files = this.#playground.files[group]!;
    const own = this.#keepsToOwn() ? this.#ownFile(group) : undefined;
    const kinds = naming > 0 && random.next() < naming ? 60 : 100;
    const dice = own === undefined ? random.below(files.length === 0 ? 30 : kinds) : 66 + random.below(34);
    const operation = `${this.name}.${++this.#operations}`;
    if (dice < 16) return { kind: 'create', path: path(), id: operation };
    if (dice < 24) return { kind: 'lookup', path: path() };
    if (dice < 30) return { kind: 'list', directory: directory() };
    if (dice < 40) return { kind: 'lookup', path: path() };
    if (dice < 50) return { kind: 'unlink', path: path() };
    if (dice < 60) {
      const mode = this.#pick(['replace', 'replace', 'noreplace', 'exchange'] as const);
      return { kind: 'rename', from: path(), to: path(), mode };
    }
    const file = own ?? this.#pick(files);
    if (dice < 66) return { kind: 'link', file, path: path() };
    if (dice < 72) return { kind: 'write', file, text: `<${operation}>` };
    if (dice < 82) return { kind: 'append', file, text: `(${operation})` };
    if (dice < 90) return { kind: 'stat', file };
    return { kind: 'read', file };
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
    const learn = (output: FileOutput): void => {
      if (input.kind === 'create' && output.ok && output.file !== undefined) {
        this.#newest[group] = output.file;
      }
      this.#learn(group, output);
    };
    return this.#record(`files ${group}`, who, input, () => this.#execute(input), learn);
  }

  /** Like `perform`, in the nested directories. */
  performInTree(group: number, input: TreeInput, who: string): Promise<TreeOutput | undefined> {
    return this.#record(`tree ${group}`, who, input, () => this.#treeUser(group).execute(input));
  }

  #treeUser(group: number): TreeUser {
    const components = { client: this.client, random: this.#random, commit: this.commit.bind(this) };
    const isVisitor = group !== this.home % this.#c.world.options.groups;
    this.#treeUsers[group] ??= new TreeUser(components, this.#playground.trees[group]!, isVisitor);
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
    // lacks (docs/internals/leases.md). No order explains that, so `#glance` checks the caches.
    const end = (output: Output, hint?: number): void => {
      if (world.options.lateEnds > 0 && isRead(input) && world.nowMs === startMs) open.forget();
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
      if (!this.#hasOwnNumbers) this.#c.checks.cached(this.name, cached);
      if (files.includes(file)) continue;
      files.push(file);
      if (files.length > FILES_KNOWN) files.shift();
    }
  }

  async #execute(input: FileCall): Promise<{ readonly output: FileOutput; readonly hint?: number }> {
    switch (input.kind) {
      case 'lookup': {
        const { parent, name } = this.#place(input.path);
        const attr = await this.client.lookup(parent, name);
        return { output: attr === undefined ? { ok: true } : { ok: true, file: String(attr.ino) } };
      }
      case 'list':
        return { output: { ok: true, entries: await this.#list(input.directory) } };
      case 'stat': {
        const { nlink, size } = await this.client.getattr(Number(input.file) as Ino);
        return { output: { ok: true, links: nlink, size } };
      }
      case 'read': {
        const layout = await this.client.getChunks(Number(input.file) as Ino, 0, 1);
        return { output: { ok: true, text: contentOf(layout.attr.size, layout.chunks) } };
      }
      default: {
        const ok = await this.commit(this.#ops(input));
        return { output: outputOf(input, ok), hint: ok.index };
      }
    }
  }

  async #list(directory: string): Promise<[string, string][]> {
    const ino = this.#directory(directory);
    const page = await this.client.readdir(ino, EMPTY, 100, this.#random.below(2) === 0);
    return page.entries.map((entry) => [text(entry.name), String(entry.ino)]);
  }

  /** Throws FsError. */
  async commit(ops: readonly Op[]): Promise<CommitOk & { readonly index: number }> {
    const calledAt = this.#c.world.moment();
    const ok = await this.client.commit(ops);
    this.#c.checks.acknowledged(this.name, ok.index);
    const { session, changesPending } = this.client.stats();
    this.#session = session;
    this.#c.checks.changes.answered(this.name, ops, ok.touched, calledAt);
    if (this.#hasOwnNumbers) return ok;
    if (changesPending === 0) this.#c.checks.changed(ok.touched);
    else this.#c.checks.changedAhead(ok.touched);
    return ok;
  }

  #ops(input: Exclude<FileCall, { kind: 'lookup' | 'list' | 'stat' | 'read' }>): Op[] {
    switch (input.kind) {
      case 'create': {
        const { parent, name } = this.#place(input.path);
        return [mkfile(parent, text(name))];
      }
      case 'unlink': {
        const { parent, name } = this.#place(input.path);
        return [unlink(parent, text(name))];
      }
      case 'link': {
        const { parent, name } = this.#place(input.path);
        return [link(Number(input.file), parent, text(name))];
      }
      case 'rename': {
        const [from, to] = [this.#place(input.from), this.#place(input.to)];
        const flags = RENAME_FLAGS[input.mode];
        return [rename(from.parent, text(from.name), to.parent, text(to.name), flags)];
      }
      case 'write': {
        const ino = Number(input.file);
        return [truncate(ino, 0), write(ino, [inline(0, input.text)])];
      }
      default:
        return [append(Number(input.file), [inline(0, input.text)])];
    }
  }

  #directory(name: string): Ino {
    return this.#playground.directories.get(name)!;
  }

  #place(path: string): { readonly parent: Ino; readonly name: Uint8Array } {
    const [directory = '', name = ''] = path.split('/');
    return { parent: this.#directory(directory), name: bytes(name) };
  }
}

function outputOf(input: FileCall, { results }: CommitOk): FileOutput {
  const result = results[0];
  switch (input.kind) {
    case 'write':
      return { ok: true };
    case 'append':
      return { ok: true, offset: result?.offset ?? -1 };
    default:
      return { ok: true, file: String(result?.ino) };
  }
}

/** All content is small and travels inside the commits. */
function contentOf(size: number, chunks: readonly Chunk[]): string {
  const content = new Uint8Array(size).fill('_'.charCodeAt(0));
  for (const { extents } of chunks) for (const { inline: data, offset } of extents) content.set(data, offset);
  return text(content);
}
