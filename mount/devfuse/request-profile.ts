import { totalLength } from '../../src/base/bytes.ts';
import type { Profiler } from '../profile/profiler.ts';
import type { Outcome } from '../profile/tally.ts';
import type { Answer } from './handlers/handler.ts';
import { OPCODE, OUT_HEADER_BYTES, opcodeName } from './protocol/constants.ts';
import type { RequestHeader } from './protocol/header.ts';

/** Tells a Profiler of the requests of the kernel, while it is watched. */
export class RequestProfile {
  readonly #profiler: Profiler;
  readonly #begun = new Map<number, (reply: Answer) => void>();

  /** `pending` lists the requests without a reply. */
  constructor(profiler: Profiler, pending: () => Iterable<{ readonly header: RequestHeader }>) {
    this.#profiler = profiler;
    profiler.onWatch = () => {
      for (const { header } of pending()) if (!this.#begun.has(header.unique)) this.begin(header);
    };
  }

  begin(header: RequestHeader): void {
    if (!this.#profiler.watched) return;
    const { opcode, unique, nodeId: ino, pid, uid } = header;
    // The kernel sends some requests with the user 0, whoever has caused them. A process of another
    // namespace has only its user.
    const hasUser = uid !== 0 || (pid !== 0 && opcode !== OPCODE.RELEASE && opcode !== OPCODE.RELEASEDIR);
    const whose = { thread: pid === 0 ? undefined : pid, uid: hasUser ? uid : undefined };
    const end = this.#profiler.begin({ operation: opcodeName(opcode).toLowerCase(), ino, ...whose });
    this.#begun.set(unique, (reply) => end(outcomeOf(opcode, reply)));
  }

  end(unique: number, reply: Answer): void {
    if (this.#begun.size === 0) return;
    this.#begun.get(unique)?.(reply);
    this.#begun.delete(unique);
  }
}

function outcomeOf(opcode: number, reply: Answer): Outcome {
  if (typeof reply === 'string') return { errno: reply };
  // The first field of struct fuse_write_out.
  if (opcode === OPCODE.WRITE) return { bytes: reply.message.readUInt32LE(OUT_HEADER_BYTES) };
  if (opcode !== OPCODE.READ) return {};
  return { bytes: totalLength(reply.data ?? []) };
}
