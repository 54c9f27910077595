import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { type DescriptorSocket, loadDescriptorCalls } from '../../../mount/descriptor-calls.ts';
import { findMount } from '../../../mount/mount-point.ts';
import { isServed } from '../../../mount/serving-process.ts';
import { ifReadable } from '../../io/os/if-readable.ts';
import { rewriteFile } from '../../io/os/state-file.ts';
import { digest } from '../layout.ts';
import { CHECK_SERVERS, VolumeError } from '../volume-error.ts';

/** A pod has a volume whose lock is `file`, in the mount with this device. */
interface Claim {
  readonly file: string;
  readonly device: string;
}

interface Held {
  /** The open file waits in this socket, and is never received. */
  socket: DescriptorSocket | undefined;
  dueMs: number;
}

/** A mount that was cut off may have lost its locks. So they are taken again this often. */
const RENEWAL_MS = 30_000;
const RETRY_MS = 2_000;
const ANSWER_MS_MAX = 20_000;
/** Files for one run of the program. Each takes two descriptors here. */
const FILES_AT_ONCE = 64;

const keyOf = ({ device, file }: Claim): string => `${device} ${file}`;

/**
 * Keeps other nodes from the volumes that only one node may have (docs/internals/kubernetes.md).
 * The plugin and the mount's pod each hold a shared lock of such a volume, so either may go.
 *
 * Neither process has a descriptor in the mount. Its close would wait for the mount, and this
 * process may be the last holder of the connection. A file in a socket is released without a wait.
 */
export class VolumeLocks implements Disposable {
  readonly #mountPoint: string;
  /** Has a Claim for each target. The plugin writes them. */
  readonly #folder: string;
  readonly #held = new Map<string, Held>();
  readonly #claiming = new Map<string, Promise<void>>();
  #renewing: Promise<void> | undefined;
  #failure: VolumeError | undefined;

  constructor(mountPoint: string) {
    this.#mountPoint = mountPoint;
    this.#folder = `${mountPoint}-claims`;
  }

  /** Reserves a volume for this node, until `release` of all its targets. Throws VolumeError. */
  async claim(target: string, claim: Claim): Promise<void> {
    const key = keyOf(claim);
    while (this.#claiming.has(key)) await this.#claiming.get(key)?.catch(() => {});
    if (this.#claims().has(key)) return this.#record(target, claim);
    const claiming = this.#claimFirst(target, claim).finally(() => this.#claiming.delete(key));
    this.#claiming.set(key, claiming);
    await claiming;
  }

  async #claimFirst(target: string, claim: Claim): Promise<void> {
    const [result] = await lockFiles('claim', [claim.file]);
    if (result instanceof VolumeError) throw result;
    this.#hold(keyOf(claim), result);
    this.#record(target, claim);
  }

  release(target: string): void {
    rmSync(this.#recordOf(target), { force: true });
    this.#dropUnclaimed();
  }

  /** Call it regularly. It does not wait for the mount. Throws the failure of the last renewal. */
  async poll(): Promise<void> {
    const claims = [...this.#dropUnclaimed()];
    const due = claims.filter(([key]) => (this.#held.get(key)?.dueMs ?? 0) <= performance.now());
    if (due.length > 0) {
      this.#renewing ??= this.#renew(due.slice(0, FILES_AT_ONCE).map(([, claim]) => claim))
        .catch((error: Error) => {
          this.#failure = lockError(error.message);
        })
        .finally(() => {
          this.#renewing = undefined;
        });
    }
    if (claims.length > 0 && this.#failure !== undefined) throw this.#failure;
  }

  async #renew(due: readonly Claim[]): Promise<void> {
    const device = (await findMount(this.#mountPoint))?.device;
    const isUsable = device !== undefined && (await isServed(device));
    const live = due.filter((claim) => isUsable && claim.device === device);
    for (const claim of due) this.#hold(keyOf(claim), undefined);
    if (live.length === 0) return;
    const results = await lockFiles(
      'keep',
      live.map(({ file }) => file),
    );
    this.#failure = results.find((result) => result instanceof VolumeError);
    for (const [at, result] of results.entries()) {
      this.#hold(keyOf(live[at]!), result instanceof VolumeError ? undefined : result);
    }
  }

  /** Without a new socket, the old one stays. */
  #hold(key: string, socket: DescriptorSocket | undefined): void {
    const old = this.#held.get(key)?.socket;
    const dueMs = performance.now() + (socket === undefined ? RETRY_MS : RENEWAL_MS);
    this.#held.set(key, { socket: socket ?? old, dueMs });
    if (socket !== undefined) old?.close();
  }

  /** Returns the claims. */
  #dropUnclaimed(): Map<string, Claim> {
    const claims = this.#claims();
    for (const [key, { socket }] of this.#held) {
      if (claims.has(key)) continue;
      socket?.close();
      this.#held.delete(key);
    }
    return claims;
  }

  #claims(): Map<string, Claim> {
    const names = ifReadable(() => readdirSync(this.#folder))?.filter((name) => name.endsWith('.json'));
    const claims = (names ?? []).flatMap(
      (name) =>
        ifReadable((): Claim => JSON.parse(readFileSync(path.join(this.#folder, name), 'utf8'))) ?? [],
    );
    return new Map(claims.map((claim) => [keyOf(claim), claim]));
  }

  #recordOf(target: string): string {
    return path.join(this.#folder, `${digest(target, 32)}.json`);
  }

  #record(target: string, claim: Claim): void {
    mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
    rewriteFile(this.#recordOf(target), JSON.stringify(claim));
  }

  [Symbol.dispose](): void {
    for (const { socket } of this.#held.values()) socket?.close();
    this.#held.clear();
  }
}

const lockError = (reason: string): VolumeError =>
  new VolumeError('UNAVAILABLE', `cannot lock the volume: ${reason}`, CHECK_SERVERS);

const busyError = (): VolumeError =>
  new VolumeError(
    'FAILED_PRECONDITION',
    'the volume is for one node, and another node has it',
    'stop the pod there, or use ReadWriteMany; a dead node loses it after about 90 seconds',
  );

/** For each file, a socket that holds its lock, or the reason against it. */
async function lockFiles(
  mode: 'claim' | 'keep',
  files: readonly string[],
): Promise<(DescriptorSocket | VolumeError)[]> {
  const { openPair } = await loadDescriptorCalls();
  const sockets = files.map(openPair);
  const lines = await runLocker([mode, ...files], sockets).catch((error: Error) =>
    files.map(() => error.message),
  );
  return sockets.map((socket, at) => {
    if (lines[at] === 'held') return socket;
    socket.close();
    return lines[at] === 'busy' ? busyError() : lockError(lines[at] || 'the mount does not answer');
  });
}

async function runLocker(args: readonly string[], sockets: readonly DescriptorSocket[]): Promise<string[]> {
  // This flag keeps the debugger shut.
  const flags = process.execArgv.filter((flag) => flag.startsWith('--inspect-port='));
  const program = path.join(import.meta.dirname, 'lock-volumes-main.js');
  const child = spawn(process.execPath, [...flags, program, ...args], {
    stdio: ['ignore', 'pipe', 'inherit', ...sockets.map(({ peerFd }) => peerFd)],
    timeout: ANSWER_MS_MAX,
    killSignal: 'SIGKILL',
  });
  const [output] = await Promise.all([text(child.stdout!), once(child, 'close')]);
  return output.split('\n');
}
