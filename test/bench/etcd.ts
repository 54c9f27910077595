import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import path from 'node:path';
import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire';
import { Client, credentials } from '@grpc/grpc-js';
import { until } from '../support/processes/test-cluster.ts';

/**
 * The calls of etcd's v3 API that the benchmarks need, with field numbers: Put {key = 1, value =
 * 2}, Range {key = 1} with its answer {kvs = 2 {value = 5}}, and Status {header.member_id, leader =
 * 4}.
 */
const PUT = '/etcdserverpb.KV/Put';
const RANGE = '/etcdserverpb.KV/Range';
const [RANGE_PAIRS, PAIR_VALUE] = [2, 5];
const STATUS = '/etcdserverpb.Maintenance/Status';
const STATUS_HEADER = 1;
const HEADER_MEMBER = 2;
const STATUS_LEADER = 4;

const put = ({ key, value }: { readonly key: Uint8Array; readonly value: Uint8Array }): Buffer =>
  Buffer.from(new BinaryWriter().uint32(10).bytes(key).uint32(18).bytes(value).finish());

/** The first field with this number, which must be a message or bytes. */
function fieldIn(message: Uint8Array | undefined, wanted: number): Buffer | undefined {
  const reader = new BinaryReader(message ?? new Uint8Array());
  while (reader.pos < reader.len) {
    const [field, type] = reader.tag();
    if (field === wanted) return Buffer.from(reader.bytes());
    reader.skip(type);
  }
  return undefined;
}

interface EtcdStatus {
  member: bigint;
  leader: bigint;
}

function decodeStatus(bytes: Uint8Array): EtcdStatus {
  const status = { member: 0n, leader: 0n };
  const reader = new BinaryReader(bytes);
  while (reader.pos < reader.len) {
    const [field, type] = reader.tag();
    if (field === STATUS_HEADER) {
      const header = new BinaryReader(reader.bytes());
      while (header.pos < header.len) {
        const [inner, innerType] = header.tag();
        if (inner === HEADER_MEMBER) status.member = BigInt(header.uint64());
        else header.skip(innerType);
      }
    } else if (field === STATUS_LEADER) status.leader = BigInt(reader.uint64());
    else reader.skip(type);
  }
  return status;
}

/** A connection to one member. */
export class EtcdClient {
  readonly #client: Client;

  constructor(address: string) {
    this.#client = new Client(address, credentials.createInsecure());
  }

  put(key: Uint8Array, value: Uint8Array): Promise<void> {
    return new Promise((resolve, reject) => {
      const done = (error: Error | null): void => (error === null ? resolve() : reject(error));
      this.#client.makeUnaryRequest(PUT, put, () => undefined, { key, value }, done);
    });
  }

  get(key: Uint8Array): Promise<Buffer | undefined> {
    const encode = (): Buffer => Buffer.from(new BinaryWriter().uint32(10).bytes(key).finish());
    return new Promise((resolve, reject) => {
      const done = (error: Error | null, answer?: Buffer): void =>
        error === null ? resolve(fieldIn(fieldIn(answer, RANGE_PAIRS), PAIR_VALUE)) : reject(error);
      this.#client.makeUnaryRequest(RANGE, encode, (answer) => answer, undefined, done);
    });
  }

  status(): Promise<EtcdStatus> {
    return new Promise((resolve, reject) => {
      const deadline = Date.now() + 2_000;
      this.#client.makeUnaryRequest(
        STATUS,
        () => Buffer.alloc(0),
        decodeStatus,
        undefined,
        { deadline },
        (error: Error | null, status?: EtcdStatus) => {
          if (error === null && status !== undefined) resolve(status);
          else reject(error ?? new Error('no status'));
        },
      );
    });
  }

  close(): void {
    this.#client.close();
  }
}

export const connectToLeader = (addresses: readonly string[]): Promise<EtcdClient> =>
  until('etcd has a leader', async () => {
    for (const address of addresses) {
      const client = new EtcdClient(address);
      const status = await client.status().catch(() => undefined);
      if (status !== undefined && status.leader !== 0n && status.leader === status.member) return client;
      client.close();
    }
    return undefined;
  });

/** A member serves clients on its port, and the other members on the next one. */
export function memberArguments(
  members: readonly { readonly host: string; readonly port: number }[],
  at: number,
  directory: string,
): string[] {
  const peers = members.map(({ host, port }) => `http://${host}:${port + 1}`);
  const client = `http://${members[at]!.host}:${members[at]!.port}`;
  const flags = {
    name: `e${at + 1}`,
    'data-dir': directory,
    'listen-client-urls': client,
    'advertise-client-urls': client,
    'listen-peer-urls': peers[at]!,
    'initial-advertise-peer-urls': peers[at]!,
    'initial-cluster': peers.map((peer, index) => `e${index + 1}=${peer}`).join(','),
    'log-level': 'fatal',
  };
  return Object.entries(flags).flatMap(([name, value]) => [`--${name}`, value]);
}

/** Three etcd members with default settings. Every entry is synced before it is acknowledged. */
export class EtcdCluster {
  readonly #root: string;
  readonly #ports: readonly number[];
  readonly #processes: ChildProcess[] = [];
  readonly #binary: string;

  constructor(binary: string, options: { readonly basePort: number; readonly directory: string }) {
    this.#binary = binary;
    this.#root = mkdtempSync(path.join(options.directory, 'etcd-bench-'));
    this.#ports = [0, 1, 2].map((at) => options.basePort + 2 * at);
  }

  start(): void {
    const members = this.#ports.map((port) => ({ host: '127.0.0.1', port }));
    for (const at of members.keys()) {
      const args = memberArguments(members, at, path.join(this.#root, `e${at + 1}`));
      this.#processes.push(spawn(this.#binary, args, { stdio: ['ignore', 'ignore', 'ignore'] }));
    }
  }

  /** Opens a connection to the leader. */
  leader(): Promise<EtcdClient> {
    return connectToLeader(this.#ports.map((port) => `127.0.0.1:${port}`));
  }

  async close(): Promise<void> {
    for (const child of this.#processes) {
      child.kill('SIGKILL');
      if (child.exitCode === null && child.signalCode === null) await once(child, 'exit');
    }
    rmSync(this.#root, { recursive: true, force: true });
  }
}
