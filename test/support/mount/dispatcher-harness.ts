import assert from 'node:assert/strict';
import type { ReplyOutcome } from '../../../mount/devfuse/channel.ts';
import { Dispatcher } from '../../../mount/devfuse/dispatcher.ts';
import { OPCODE } from '../../../mount/devfuse/protocol/constants.ts';
import { lineLogger } from '../output/mount-logger.ts';
import {
  type DecodedReply,
  decodeReply,
  fuseRequest,
  initBody,
  type RequestFields,
} from './fuse-requests.ts';
import { kernelCaches } from './kernel-caches.ts';
import { MemoryFileSystem } from './memory-file-system.ts';

export const CLOCK = { wallTime: () => ({ sec: 1_700_000_000, nsec: 5 }) };
export const CTX = { caller: { uid: 1, gid: 2, pid: 3 } };

/** A dispatcher on a file system in memory. The test stands for the kernel. */
export class Harness {
  readonly fileSystem: MemoryFileSystem;
  readonly log: string[] = [];
  readonly dispatcher: Dispatcher;
  outcome: ReplyOutcome = 'delivered';
  onReply: (reply: DecodedReply) => void = () => {};
  #unique = 2;
  readonly #waiting = new Map<number, (reply: DecodedReply) => void>();
  readonly unexpected: DecodedReply[] = [];
  onNotice: (notice: Buffer) => Promise<void> = () => Promise.resolve();

  constructor(fileSystem = new MemoryFileSystem({ clock: CLOCK })) {
    this.fileSystem = fileSystem;
    const channel = {
      reply: (pieces: readonly Uint8Array[]): ReplyOutcome => {
        const reply = decodeReply(Buffer.concat(pieces));
        this.onReply(reply);
        const waiting = this.#waiting.get(reply.unique);
        if (waiting === undefined) this.unexpected.push(reply);
        else waiting(reply);
        return this.outcome;
      },
    };
    const logger = lineLogger('trace', (line) => this.log.push(line));
    const init = {
      maxWriteBytes: 1 << 20,
      maxReadaheadBytes: 1 << 20,
      maxBackground: 64,
      congestionThreshold: 48,
    };
    this.dispatcher = new Dispatcher(
      {
        channel,
        fileSystem,
        caches: kernelCaches((notice) => this.onNotice(notice), channel.reply),
        logger,
      },
      { init, attrTimeoutMs: 1000 },
    );
  }

  /** Sends a request, and resolves with its reply. */
  call(opcode: number, body?: Uint8Array, fields: RequestFields = {}): Promise<DecodedReply> {
    const unique = fields.unique ?? this.#unique;
    this.#unique += 2;
    return new Promise((resolve) => {
      this.#waiting.set(unique, resolve);
      this.dispatcher.receive(fuseRequest(opcode, body, { ...fields, unique }), () => {});
    });
  }

  send(bytes: Buffer): boolean {
    let done = false;
    this.dispatcher.receive(bytes, () => {
      done = true;
    });
    return done;
  }

  async initialized(flags = 0xffff_ffff, flags2 = 0, minor = 40): Promise<this> {
    const reply = await this.call(OPCODE.INIT, initBody(flags, minor, 7, flags2));
    assert.equal(reply.errno, 0);
    await this.dispatcher.initialized;
    return this;
  }
}

export function inoOf({ errno, body }: DecodedReply): number {
  assert.equal(errno, 0);
  return Number(body.readBigUInt64LE(0));
}
