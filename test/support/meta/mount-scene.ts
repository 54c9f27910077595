import type { Ino } from '../../../src/base/ids.ts';
import { O_RDWR } from '../../../src/base/posix.ts';
import type { Random } from '../../../src/base/random.ts';
import { Files } from '../../../src/client/files/files.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import type { VfsComponents } from '../../../src/client/vfs/components.ts';
import type { VfsOptions } from '../../../src/client/vfs/options.ts';
import { Vfs } from '../../../src/client/vfs/vfs.ts';
import { LEVEL_MAX } from '../../../src/core/namespace/level.ts';
import { readUsageState } from '../../../src/core/namespace/usage/read.ts';
import { isAllCounted } from '../../../src/core/namespace/usage/tables.ts';
import type { UsageStateRow } from '../../../src/gen/ringfs/v1/usage.ts';
import type { OpContext } from '../../../src/ports/file-system.ts';
import { proposeCommand } from '../../../src/server/meta/replica/propose.ts';
import { MemoryBlockService } from '../blocks/memory-block-service.ts';
import { bytes } from '../namespace/namespace-ops.ts';
import { type ClientChoices, MetaCluster } from './meta-cluster.ts';

const ROOT: OpContext = { caller: { uid: 0, gid: 0, pid: 1 } };

/** A real VFS over a real metadata client. */
export class SceneMount {
  readonly meta: MetaClient;
  readonly vfs: Vfs;
  readonly files: Files;
  readonly #scene: MountScene;
  readonly #name: string;

  constructor(
    scene: MountScene,
    name: string,
    meta: MetaClient,
    { blocks = scene.blocks, vfs, lineageOf = () => [], components }: MountOptions = {},
  ) {
    this.#name = name;
    const { timers, logger } = scene.cluster;
    this.#scene = scene;
    this.meta = meta;
    this.vfs = new Vfs({ meta, blocks, timers, logger, lineageOf, ...components }, vfs);
    this.files = new Files({ meta, files: this.vfs }, ROOT.caller);
  }

  /** Creates a file of `size` bytes and closes it, as a program on a mount does. */
  async put(directory: Ino, name: string, size: number, ctx = ROOT): Promise<Ino> {
    const { handle, attr } = await this.vfs.create(ctx, directory, bytes(name), 0o644, O_RDWR);
    const ino = attr.ino as Ino;
    try {
      await this.vfs.write(ctx, ino, handle, 0, new Uint8Array(size).fill(1));
      await this.vfs.flush(ctx, ino, handle);
    } finally {
      await this.vfs.release(ino, handle);
      this.vfs.forget(ino, 1);
    }
    return ino;
  }

  pause(ms: number): Promise<void> {
    return this.#scene.cluster.timers.sleep(ms);
  }

  /** Breaks its connection. */
  cut(): void {
    this.#scene.cluster.network.breakStreams(this.#name);
  }

  /** No message reaches it until the network heals. `isHeard`: its own ones still arrive. */
  isolate({ isHeard = false } = {}): void {
    const { network, members } = this.#scene.cluster;
    for (const { address } of members) {
      network.cutOneWay(address, this.#name);
      if (!isHeard) network.cutOneWay(this.#name, address);
    }
  }

  /** Makes this mount work ahead in a directory. */
  async busyIn(path: string): Promise<Ino> {
    const ino = (await this.files.stat(path)).ino as Ino;
    await this.vfs.mkdir(ROOT, ino, bytes('.busy'), 0o755);
    await this.vfs.rmdir(ROOT, ino, bytes('.busy'));
    await this.#scene.cluster.timers.sleep(300);
    return ino;
  }
}

export interface MountOptions {
  readonly components?: Partial<VfsComponents>;
  readonly worksAhead?: boolean;
  readonly client?: ClientChoices;
  readonly timeoutMs?: number;
  readonly blocks?: MemoryBlockService;
  readonly lineageOf?: (thread: number) => readonly number[];
  readonly vfs?: Partial<VfsOptions>;
}

/** Mounts of a MetaCluster, in virtual time. */
export class MountScene {
  readonly blocks = new MemoryBlockService();
  readonly cluster: MetaCluster;

  constructor(options: ConstructorParameters<typeof MetaCluster>[0] = {}) {
    this.cluster = new MetaCluster({ ...options, ring: () => ({ blocks: this.blocks }) });
  }

  static async run(
    work: (scene: MountScene) => Promise<void>,
    options?: ConstructorParameters<typeof MetaCluster>[0],
  ): Promise<void> {
    const scene = new MountScene(options);
    await scene.cluster.timers.resolve(work(scene));
  }

  /** From now on a proposal takes some milliseconds. */
  delayProposals(randomOf: (member: string) => Random): void {
    for (const { replica } of this.cluster.members) {
      const random = randomOf(replica.id);
      const propose = replica.propose.bind(replica);
      replica.propose = (command) => {
        if (replica.held === 0) this.cluster.timers.after(1 + random.below(6), () => replica.release());
        replica.hold();
        return propose(command);
      };
    }
  }

  async mount(
    name: string,
    { worksAhead = true, timeoutMs, client, ...rest }: MountOptions = {},
  ): Promise<SceneMount> {
    const meta = this.cluster.client(name, {
      ...client,
      worksAhead,
      followers: true,
      ...(timeoutMs && { operationTimeoutMs: timeoutMs }),
    });
    while (!meta.stats().leaseHeld) await this.cluster.timers.sleep(5);
    return new SceneMount(this, name, meta, rest);
  }

  usageState(): Promise<UsageStateRow | undefined> {
    return readUsageState(this.cluster.machine.store);
  }

  /** Raises the level, and resolves when all inodes are counted. */
  async upgrade(): Promise<void> {
    const command = { $case: 'raiseLevel', value: { level: LEVEL_MAX } } as const;
    // The leader may change meanwhile.
    while (!(await proposeCommand(this.cluster.leader!.replica, command).catch(() => false)));
    while (!isAllCounted(await this.usageState())) await this.cluster.timers.sleep(5);
  }
}
