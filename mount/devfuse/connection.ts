import { durableCell } from '../../src/client/state/durable.ts';
import type { IntentLog } from '../../src/client/state/intent-log.ts';
import type { FileSystem } from '../../src/ports/file-system.ts';
import type { Logger } from '../../src/ports/logger.ts';
import { type SharedMemory, TakeoverError } from '../../src/ports/shared-memory.ts';
import type { Profiler } from '../profile/profiler.ts';
import { Channel, type RequestSink } from './channel.ts';
import type { Device } from './device.ts';
import { Dispatcher } from './dispatcher.ts';
import { GracefulInterrupts, type InterruptComponents } from './interrupts.ts';
import { type KernelCaches, kernelCaches } from './kernel-caches.ts';
import {
  CONGESTION_THRESHOLD,
  MAX_BACKGROUND,
  MAX_READAHEAD_BYTES,
  MAX_WRITE_BYTES,
  READERS_DEFAULT,
} from './limits.ts';
import type { SyncPatience } from './patient-sync.ts';
import { INIT_FLAG2, REQUEST_OVERHEAD_BYTES } from './protocol/constants.ts';
import type { ReadRequest } from './request-buffers.ts';
import { Inbox } from './takeover/inbox.ts';
import { InheritedInodes } from './takeover/inherited-inodes.ts';
import { isOpenRequest } from './takeover/probe.ts';

const REQUEST_BYTES_MAX = MAX_WRITE_BYTES + REQUEST_OVERHEAD_BYTES;

const hasSyncfs = ({ flags2 }: { readonly flags2: number }): boolean =>
  (flags2 & INIT_FLAG2.HAS_SYNCFS) !== 0;

export interface ConnectionComponents extends InterruptComponents {
  readonly fileSystem: FileSystem;
  readonly logger: Logger;
  readonly profiler?: Profiler;
  /** Of a hard mount. */
  readonly syncPatience?: SyncPatience | undefined;
  /** With it, another process can take the connection over. */
  readonly memory?: { readonly shared: SharedMemory; readonly intents: IntentLog } | undefined;
}

export interface ConnectionOptions {
  /** Default 1,000. Notices report changes by other clients earlier. */
  readonly attrTimeoutMs?: number;
  /**
   * Threads of libuv's pool that wait for requests, if EventLoopReader is not available. Default 2.
   * UV_THREADPOOL_SIZE must leave threads for other work.
   */
  readonly readers?: number;
  /**
   * Pass locks to the file system. Otherwise the kernel keeps them for this mount alone. Default
   * false.
   */
  readonly remoteLocks?: boolean;
  /** The share of the memory budget for writes that wait. Default: that of a roomy machine. */
  readonly inboxBytes?: number;
}

interface SharedParts {
  readonly intents: IntentLog;
  readonly inbox: Inbox;
  readonly inherited: InheritedInodes;
}

/** Serves one open FUSE device: from its INIT on, or from where an earlier worker has stopped. */
export class Connection {
  /** Why no successor could go on. Known after `initialized`. */
  takeoverLimit: string | undefined;
  /** The kernel has offered FUSE_HAS_SYNCFS. Known after `initialized`, and after a takeover. */
  hasSyncfs = false;
  readonly #device: Device;
  readonly #shared: SharedParts | undefined;
  readonly #channel: Channel;
  readonly #caches: KernelCaches;
  readonly #dispatcher: Dispatcher;
  #unanswered: ReadRequest[] = [];
  #awaitsProbe = true;

  /** Throws TakeoverError if the inherited state is damaged. */
  constructor(device: Device, components: ConnectionComponents, options: ConnectionOptions) {
    const { fileSystem, logger, timers, profiler, syncPatience } = components;
    this.#device = device;
    this.#shared = this.#share(components, options);
    const { intents, inbox, inherited } = this.#shared ?? {};
    const channel = new Channel(
      { device, logger, buffers: inbox },
      {
        readers: options.readers ?? READERS_DEFAULT,
        requestBytesMax: REQUEST_BYTES_MAX,
        inboxBytes: options.inboxBytes,
      },
    );
    const caches = kernelCaches({ channel, fileSystem, timers, intents, inherited });
    this.#channel = channel;
    this.#caches = caches;
    const interrupts = new GracefulInterrupts(components);
    this.#dispatcher = new Dispatcher(
      { channel, fileSystem, logger, interrupts, caches, profiler, syncPatience },
      {
        init: {
          maxWriteBytes: MAX_WRITE_BYTES,
          maxReadaheadBytes: MAX_READAHEAD_BYTES,
          maxBackground: MAX_BACKGROUND,
          congestionThreshold: CONGESTION_THRESHOLD,
          remoteLocks: options.remoteLocks ?? false,
          ownPermissions: fileSystem.access !== undefined,
        },
        attrTimeoutMs: options.attrTimeoutMs ?? 1000,
      },
    );
    if (this.#shared?.intents.isInherited !== true) return;
    this.#resume(this.#shared);
    logger.info({ requests: this.#unanswered.length }, 'FUSE connection taken over');
  }

  /** For a new connection. Resolves once the protocol is negotiated, and rejects if that fails. */
  async initialized(): Promise<void> {
    const negotiated = await this.#dispatcher.initialized;
    this.hasSyncfs = hasSyncfs(negotiated);
    if (this.takeoverLimit !== undefined) return;
    durableCell(this.#shared?.intents, 'CONNECTION').update(negotiated);
  }

  /** Answers requests until the kernel ends the connection. See Channel.run. */
  async run(): Promise<'ended' | 'failed'> {
    const sink: RequestSink = (request, done, call) => {
      if (call === undefined || !this.#awaitsProbe) this.#dispatcher.receive(request, done, call);
      else this.#probe(call.number, () => this.#dispatcher.receive(request, done, call));
    };
    const outcome = await this.#channel.run(sink, this.#unanswered.splice(0));
    this.#dispatcher.connectionEnded();
    return outcome;
  }

  /** To be called after `run`. Resolves once no request or notice is pending. */
  async drain(): Promise<void> {
    await this.#dispatcher.idle();
    await this.#caches.notices.idle();
    this.#shared?.inbox.close();
  }

  #share(
    { memory, timers }: ConnectionComponents,
    { inboxBytes }: ConnectionOptions,
  ): SharedParts | undefined {
    if (memory === undefined) return undefined;
    try {
      const inbox = new Inbox({ ...memory, timers }, REQUEST_BYTES_MAX, inboxBytes);
      return { intents: memory.intents, inbox, inherited: new InheritedInodes(memory) };
    } catch (error) {
      if (!(error instanceof TakeoverError) || memory.intents.isInherited) throw error;
      this.takeoverLimit = error.message;
      return undefined;
    }
  }

  #resume({ intents, inbox }: SharedParts): void {
    const negotiated = durableCell(intents, 'CONNECTION').recorded;
    if (negotiated === undefined) throw new TakeoverError('the last worker has recorded no connection');
    this.#awaitsProbe = false;
    this.hasSyncfs = hasSyncfs(negotiated);
    this.#unanswered = inbox.inherit((unique) => isOpenRequest(this.#device, unique));
    this.#dispatcher.resume(negotiated);
  }

  /** Tries the undocumented `isOpenRequest` on INIT, which `answer` ends at once. */
  #probe(unique: number, answer: () => void): void {
    this.#awaitsProbe = false;
    const wasOpen = isOpenRequest(this.#device, unique);
    answer();
    if (wasOpen && !isOpenRequest(this.#device, unique)) return;
    this.takeoverLimit = 'the kernel does not tell which of its requests are open';
  }
}
