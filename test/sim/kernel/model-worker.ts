import { Dispatcher } from '../../../mount/devfuse/dispatcher.ts';
import { type KernelCaches, kernelCaches } from '../../../mount/devfuse/kernel-caches.ts';
import { peekUnique } from '../../../mount/devfuse/protocol/header.ts';
import { InheritedInodes } from '../../../mount/devfuse/takeover/inherited-inodes.ts';
import type { Timers } from '../../../src/ports/clock.ts';
import type { FileSystem } from '../../../src/ports/file-system.ts';
import type { Logger } from '../../../src/ports/logger.ts';
import type { WorkerMemory } from '../../support/mount/worker-memory.ts';
import type { InodeKernel } from './inode-kernel.ts';

const INIT = { maxWriteBytes: 4096, maxReadaheadBytes: 0, maxBackground: 8, congestionThreshold: 8 };

export interface WorkerParts {
  readonly kernel: Pick<InodeKernel, 'notify' | 'reply' | 'progress' | 'receive'>;
  readonly fileSystem: FileSystem;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** The real dispatcher on a model of the kernel. Nothing of a dead one reaches the kernel. */
export class ModelWorker {
  readonly caches: KernelCaches;
  readonly dispatcher: Dispatcher;
  readonly unanswered = new Map<number | undefined, Buffer>();
  isDead = false;

  constructor({ kernel, fileSystem, timers, logger }: WorkerParts, memory?: WorkerMemory) {
    const channel = {
      ended: false,
      notify: (notice: Uint8Array) => (this.isDead ? Promise.resolve() : kernel.notify(notice)),
      reply: (pieces: readonly Uint8Array[]) => {
        if (this.isDead) return 'delivered';
        this.unanswered.delete(peekUnique(Buffer.concat(pieces)));
        return kernel.reply(pieces);
      },
    };
    const kept = memory && { intents: memory.intents, inherited: new InheritedInodes(memory) };
    const caches = kernelCaches({
      channel,
      fileSystem,
      timers,
      progress: (id, also) => kernel.progress(id, also),
      ...kept,
    });
    this.caches = caches;
    this.dispatcher = new Dispatcher(
      { channel, fileSystem, logger, caches },
      { init: INIT, attrTimeoutMs: 1000 },
    );
    kernel.receive = (request) => {
      this.unanswered.set(peekUnique(request), request);
      if (!this.isDead) this.dispatcher.receive(request, () => {});
    };
  }
}
