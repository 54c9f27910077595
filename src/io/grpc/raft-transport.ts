import { once } from 'node:events';
import type { Client, ClientWritableStream } from '@grpc/grpc-js';
import { assert } from '../../base/assert.ts';
import { raceAbort } from '../../base/async.ts';
import { getOrInsert } from '../../base/get-or-insert.ts';
import type { ServerId } from '../../base/ids.ts';
import { entryBytes } from '../../core/raft/log.ts';
import { type RaftMessage, SnapshotDone, SnapshotPart } from '../../gen/ringfs/v1/raft.ts';
import { RaftService } from '../../gen/ringfs/v1/service.ts';
import type { PeerProbe, RaftTransport } from '../../ports/raft-transport.ts';
import { MESSAGE_BYTES_MAX } from '../limits.ts';
import { callAdmin, callAdminOver, type ReplyOf } from './admin-client.ts';
import { deserializer, serializer } from './codec.ts';
import { type PeerComponents, PeerStream } from './raft-peer-stream.ts';

/** Bytes of the entries in one envelope. The rest of a gRPC message is room for other fields. */
const ENVELOPE_ENTRY_BYTES_MAX = MESSAGE_BYTES_MAX / 2;

export interface GrpcRaftTransportOptions {
  readonly id: ServerId;
  /** host:port at which peers reach this server. */
  readonly address: string;
  readonly clusterId: string;
}

export class GrpcRaftTransport implements RaftTransport {
  readonly #components: PeerComponents;
  readonly #options: GrpcRaftTransportOptions;
  readonly #peers = new Map<ServerId, { address: string; stream: PeerStream }>();

  constructor(components: PeerComponents, options: GrpcRaftTransportOptions) {
    this.#components = components;
    this.#options = options;
  }

  setPeer(id: ServerId, address: string): void {
    if (id === this.#options.id) return;
    const known = this.#peers.get(id);
    if (known?.address === address) return;
    this.removePeer(id);
    this.#peers.set(id, { address, stream: new PeerStream(id, address, this.#components) });
  }

  removePeer(id: ServerId): void {
    this.#peers.get(id)?.stream.close();
    this.#peers.delete(id);
  }

  send(messages: readonly RaftMessage[]): void {
    const byPeer = new Map<ServerId, RaftMessage[]>();
    for (const message of messages) {
      const to = message.to as ServerId;
      getOrInsert(byPeer, to, () => []).push(message);
    }
    for (const [to, list] of byPeer) {
      for (const some of envelopesOf(list)) this.#sendEnvelope(to, some);
    }
  }

  greet(id: ServerId): void {
    this.#sendEnvelope(id, []);
  }

  isConnected(id: ServerId): boolean {
    return this.#peers.get(id)?.stream.ready === true;
  }

  /** Asks the server `id` at `address`. A connection of Raft saves the handshake. */
  statusOf(id: ServerId, address: string, timeoutMs: number): Promise<ReplyOf<'status'>> {
    const peer = this.#peers.get(id);
    const connection = peer?.address === address ? peer.stream.connection : undefined;
    return connection === undefined
      ? callAdmin(address, 'status', {}, timeoutMs)
      : callAdminOver(connection, address, 'status', {}, timeoutMs);
  }

  probe(id: ServerId): PeerProbe | undefined {
    return this.#peers.get(id)?.stream.probe();
  }

  #sendEnvelope(to: ServerId, messages: RaftMessage[]): void {
    const { id, address, clusterId } = this.#options;
    const peer = this.#peers.get(to);
    peer?.stream.send({ clusterId, messages, from: id, fromAddress: address, toAddress: peer.address });
  }

  async sendSnapshot(to: ServerId, parts: AsyncIterable<SnapshotPart>, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const peer = this.#peers.get(to);
    assert(peer !== undefined, `no peer ${to}`);
    const { call, done } = startSnapshot(await raceAbort(peer.stream.client(), signal), to);
    try {
      const installed = Promise.race([writeParts(call, parts), done]).then(() => done);
      await raceAbort(installed, signal);
    } finally {
      // Ends the writing too, if the peer has answered early or the signal is aborted.
      call.cancel();
    }
  }

  close(): Promise<void> {
    for (const { stream } of this.#peers.values()) stream.close();
    this.#peers.clear();
    return Promise.resolve();
  }
}

/** Divides the messages for one peer into envelopes. One Ready can have a whole log of appends. */
function envelopesOf(messages: readonly RaftMessage[]): RaftMessage[][] {
  const envelopes: RaftMessage[][] = [];
  let roomBytes = 0;
  for (const message of messages) {
    const bytes = message.entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
    if (envelopes.length === 0 || bytes > roomBytes) {
      envelopes.push([]);
      roomBytes = ENVELOPE_ENTRY_BYTES_MAX;
    }
    envelopes.at(-1)!.push(message);
    roomBytes -= bytes;
  }
  return envelopes;
}

function startSnapshot(
  client: Client,
  to: ServerId,
): { call: ClientWritableStream<SnapshotPart>; done: Promise<void> } {
  let call!: ClientWritableStream<SnapshotPart>;
  const done = new Promise<void>((resolve, reject) => {
    call = client.makeClientStreamRequest(
      RaftService.installSnapshot.path,
      serializer(SnapshotPart),
      deserializer(SnapshotDone),
      (error, reply) => {
        if (error !== null) reject(error);
        else if (reply?.ok === true) resolve();
        else reject(new Error(`${to} refused the snapshot: ${reply?.message ?? 'no reason given'}`));
        call.destroy();
      },
    );
  });
  return { call, done };
}

/** Writes the parts at the pace of the peer. Rejects when the stream has been destroyed. */
async function writeParts(
  call: ClientWritableStream<SnapshotPart>,
  parts: AsyncIterable<SnapshotPart>,
): Promise<void> {
  const closed = new Promise<void>((resolve) => void call.once('close', resolve));
  for await (const part of parts) {
    if (call.destroyed) throw new Error('the snapshot stream has ended');
    if (!call.write(part)) await Promise.race([once(call, 'drain'), closed]);
  }
  call.end();
}
