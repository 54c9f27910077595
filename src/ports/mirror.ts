import type { ChangeMirror, MirrorReply, MirrorRow } from '../gen/ringfs/v1/mirror.ts';

export type MirrorChange = NonNullable<ChangeMirror['change']>;

export interface MirrorState extends MirrorReply {
  readonly row: MirrorRow;
}

/**
 * The part that a cluster has in a mirror. It needs the key of the cluster. Every method throws
 * FsError. proto/ringfs/v1/mirror.proto has the details.
 */
export interface MirrorService {
  read(signal?: AbortSignal): Promise<MirrorState>;
  change(change: MirrorChange, signal?: AbortSignal): Promise<MirrorState>;
  /** The last moment of history before a log index. 0: there is none. */
  momentBefore(index: number, signal?: AbortSignal): Promise<number>;
  /** For each block: whether a file refers to it. */
  knownBlocks(blockIds: readonly Uint8Array[], signal?: AbortSignal): Promise<readonly boolean[]>;
}
