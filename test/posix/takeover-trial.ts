/** Upgrades and kills one mount at random moments, under the programs of takeover-load.py. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { isAlive } from '../../mount/keeper/kept-mount.ts';
import { signalAll } from '../../src/admin/discovery/processes.ts';
import { ifReadable, readProc } from '../../src/io/os/if-readable.ts';
import { keptAt, killMount, servingWorker } from '../support/processes/mount-processes.ts';
import { RINGFS_SCRIPT, shAsync, type TestCluster, until } from '../support/processes/test-cluster.ts';

const LOAD = path.resolve(import.meta.dirname, '../../../test/posix/programs/takeover-load.py');
/** Only ends a trial that hangs. */
const ANSWER_MS_MAX = 180_000;

const EVENTS = [
  'upgrade',
  'kill',
  'kill in a takeover',
  'kill with a full /run',
  'kill with the leader',
] as const;
type Event = (typeof EVENTS)[number];

export interface TrialOptions {
  /** Addresses, or a cluster whose leader may be killed. */
  readonly servers: string | TestCluster;
  readonly upgrades: number;
  readonly kills: number;
  /** The factor for all pauses, on a slow machine. */
  readonly pace?: number;
  /** The shell command for ringfs. */
  readonly ringfs?: string;
}

/** The first three of each ten kills are the special ones. */
function schedule({ servers, upgrades, kills }: TrialOptions): Event[] {
  const special = EVENTS.slice(2, typeof servers === 'string' ? -1 : undefined);
  const events: Event[] = Array.from({ length: upgrades }, () => 'upgrade');
  for (let i = 0; i < kills; i++) events.splice(randomInt(events.length + 1), 0, special[i % 10] ?? 'kill');
  return events;
}

class Trial {
  readonly #options: Required<TrialOptions>;
  readonly #root = mkdtempSync(path.join(tmpdir(), 't'));
  readonly #run = path.join(this.#root, 'run');
  readonly #mount = path.join(this.#root, 'a');
  readonly #other = path.join(this.#root, 'b');
  readonly #stalls = new Map<Event, number[]>(EVENTS.map((event) => [event, []]));
  #killed = 0;
  #takeoverMs = 500;

  constructor(options: TrialOptions) {
    this.#options = { pace: 1, ringfs: RINGFS_SCRIPT, ...options };
  }

  async run(): Promise<string[]> {
    const { servers, ringfs, pace } = this.#options;
    const source = typeof servers === 'string' ? servers : servers.addresses.join(',');
    const mounts = [this.#mount, this.#other];
    const { env } = process;
    const usual = env['RINGFS_RUN_DIR'] ?? '';
    chmodSync(this.#root, 0o755);
    await shAsync(`mkdir ${this.#run} ${mounts.join(' ')}; mount -t tmpfs -o size=200m run ${this.#run}`);
    env['RINGFS_RUN_DIR'] = this.#run;
    try {
      for (const at of mounts) {
        await shAsync(
          `${ringfs} mount ${source} ${at} -o nosharecache,async,timeout=${30 * pace},log=${at}.log`,
        );
      }
      const report = await this.#underLoad();
      await Promise.all(mounts.map((at) => this.#unmount(at)));
      assert.doesNotMatch(this.#log(), /^{"level":"(error|fatal)"/m);
      return report;
    } catch (error) {
      process.stderr.write(this.#log().slice(-8_000));
      throw error;
    } finally {
      for (const at of mounts) await killMount(at).catch(() => {});
      env['RINGFS_RUN_DIR'] = usual;
      await shAsync(
        `umount -icfl ${mounts.join(' ')} ${this.#run} || true; rm -rf --one-file-system ${this.#root} || true`,
      );
    }
  }

  async #unmount(directory: string): Promise<void> {
    const { keeper } = (await keptAt(directory)).state;
    await shAsync(`${this.#options.ringfs} umount ${directory}`);
    await until('the keeper has ended', () => !isAlive(keeper));
  }

  #log(): string {
    return ifReadable(() => readFileSync(`${this.#mount}.log`, 'utf8')) ?? '';
  }

  async #underLoad(): Promise<string[]> {
    const { pace, upgrades } = this.#options;
    const folders = [this.#mount, this.#other].map((at) => path.join(at, path.basename(this.#root)));
    mkdirSync(folders[0]!);
    const env = { ...process.env, PACE: String(pace) };
    const load = spawn('python3', [LOAD, ...folders], { detached: true, env });
    let errors = '';
    load.stderr.on('data', (bytes) => (errors += bytes));
    const failed = once(load, 'exit').then(([status]) =>
      assert.equal(status, 0, `a program has failed\n${errors}`),
    );
    const lines = createInterface({ input: load.stdout })[Symbol.asyncIterator]();
    load.stdin.on('error', () => {});
    const ask = async (line?: string): Promise<string> => {
      if (line === undefined) load.stdin.end();
      else load.stdin.write(`${line}\n`);
      const answer = await Promise.race([
        lines.next(),
        sleep(ANSWER_MS_MAX * pace, undefined, { ref: false }),
      ]);
      return (answer?.value as string | undefined) ?? assert.fail(`a program hangs or has failed\n${errors}`);
    };
    const work = async (): Promise<string> => {
      await ask('rounds');
      for (const event of schedule(this.#options)) {
        await sleep(randomInt(600) * pace);
        await this.#cause(event);
        this.#stalls.get(event)?.push(Number(await ask('stall')));
        if (event === 'kill with the leader') await ask('rounds');
      }
      await ask('rounds');
      return await ask();
    };
    try {
      const [rounds] = await Promise.all([work(), failed]);
      const { state } = await keptAt(this.#mount);
      assert.deepEqual(
        [state.restarts, state.upgrades],
        [this.#killed, upgrades],
        'no worker has died by itself',
      );
      const status = readProc(`${state.keeper.pid}/status`);
      const [all, own] = [/VmRSS:\s*(\d+)/, /RssAnon:\s*(\d+)/].map((field) =>
        Math.round(Number(field.exec(status)?.[1]) / 1024),
      );
      return [
        ...this.#stallLines(),
        rounds,
        `${this.#killed} workers killed; the keeper has ${own} MiB, or ${all} MiB with the shared code of Node.js`,
      ];
    } finally {
      if (load.pid !== undefined) signalAll([-load.pid], 'SIGKILL');
    }
  }

  async #cause(event: Event): Promise<void> {
    const { servers, ringfs, pace } = this.#options;
    const filler = path.join(this.#run, 'filler');
    if (event === 'upgrade') return void (await shAsync(`${ringfs} mount --replace ${this.#mount}`));
    if (event === 'kill with the leader' && typeof servers !== 'string') {
      await servers.healthy();
      process.kill((await servers.leader()).pid ?? assert.fail(), 'SIGKILL');
      await sleep(randomInt(1_000));
    }
    if (event === 'kill with a full /run') {
      await this.#fill(filler);
      await sleep(randomInt(1_000) * pace);
      await this.#fill(filler);
    }
    await this.#kill();
    for (let i = 0; event === 'kill in a takeover' && i < 3; i++) {
      // Node.js starts in the first half of the time.
      await sleep(this.#takeoverMs * (0.5 + Math.random() * 0.7));
      await this.#kill();
    }
    const began = performance.now();
    while ((await servingWorker(this.#mount)) === undefined) {
      assert.ok(performance.now() < began + ANSWER_MS_MAX, 'no worker takes over');
      await sleep(20 * pace);
    }
    this.#takeoverMs = performance.now() - began;
    rmSync(filler, { force: true });
  }

  #fill(file: string): Promise<boolean> {
    const isFull = (): boolean => statfsSync(this.#run).bavail === 0;
    return until('/run is full', () => shAsync(`! cat /dev/zero >>${file}`).then(isFull));
  }

  /** Resolves once the next worker has started. */
  async #kill(): Promise<void> {
    const worker = async (): Promise<number> => (await keptAt(this.#mount)).state.worker.pid;
    const pid = await worker();
    process.kill(pid, 'SIGKILL');
    this.#killed++;
    await until('the keeper has noticed the death', async () => (await worker()) !== pid);
  }

  #stallLines(): string[] {
    return [...this.#stalls].flatMap(([event, stalls]) => {
      const sorted = stalls.toSorted((a, b) => a - b);
      const figures = `median ${sorted[sorted.length >> 1]} ms, longest ${sorted.at(-1)} ms`;
      return sorted.length === 0 ? [] : [`stall of an append, ${event} (${sorted.length} times): ${figures}`];
    });
  }
}

/** Resolves with figures for people. Rejects if a program has noticed more than a pause. */
export const runTakeoverTrial = (options: TrialOptions): Promise<string[]> => new Trial(options).run();
