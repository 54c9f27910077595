/**
 * Two clusters with a mirror between them, and git and SQLite at work on the source. Each cycle has
 * random faults, and ends with the loss of the source, a promotion and the way back. Prints a line
 * of JSON for each cycle. Needs root.
 *
 *     sh scripts/two-sites.sh [--cycles 4] [--round-trip-ms 100] [--seed N]
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { seededRandom } from '../../../src/base/random.ts';
import { sh, until } from '../commands.ts';
import { ACCOUNTS, git, START_BALANCE, sql } from '../workers/programs.ts';
import { kill, type Site, TwoSites } from './sites.ts';

const WORKER = path.join(import.meta.dirname, '../workers/main.js');
const WAIT_MS = 300_000;
const CALM_DELTAS = 4;

const { values } = parseArgs({
  options: {
    cycles: { type: 'string', default: '4' },
    'round-trip-ms': { type: 'string', default: '100' },
    seed: { type: 'string', default: String(Date.now() % 1e6) },
  },
});
const random = seededRandom(Number(values.seed));
const rig = new TwoSites();
const seconds = (ms: number): number => Math.round(ms / 100) / 10;

/** The mirror runs at the site of the standby. */
class Cycle {
  readonly #source: Site;
  readonly #standby: Site;
  readonly #both: readonly string[];
  #mirror: ChildProcess | undefined;
  #workers: ChildProcess[] = [];
  /** For each delta: when it ended, and the time of its moment. */
  readonly #deltas: { readonly endMs: number; readonly timeMs: number }[] = [];

  constructor(source: Site, standby: Site) {
    this.#source = source;
    this.#standby = standby;
    this.#both = ['--servers', source.servers, '--to', standby.servers];
  }

  async run(number: number): Promise<object> {
    const [source, standby] = [this.#source, this.#standby];
    this.#workers = ['committer', 'banker'].map((kind) =>
      spawn(process.execPath, [WORKER, kind, source.mount, `${number}`], {
        stdio: ['pipe', 'ignore', 'inherit'],
      }),
    );
    this.#startMirror();
    await this.#nextDeltas(1 + CALM_DELTAS);
    // The lag is greatest just before a delta ends.
    const lags = this.#deltas.slice(1).map(({ endMs }, i) => endMs - this.#deltas[i]!.timeMs);
    const faults = [await this.#fault(number), await this.#fault(number + 2)];
    await standby.ringfs('mirror', 'verify', ...this.#both);
    // Every other disaster comes within a delta.
    if (number % 2 === 0) await sleep(random.below(10_000));
    else await until('a delta is under way', WAIT_MS, () => this.#isInDelta());
    await this.stop();
    const inDelta = await this.#isInDelta();
    const startMs = performance.now();
    await standby.ringfs('mirror', 'promote', '--servers', standby.servers, '--force');
    await until('the mount takes writes', WAIT_MS, () =>
      sh('touch', `${standby.mount}/work/counter`).then(() => true),
    );
    const promotionSeconds = seconds(performance.now() - startMs);
    const found = await checkPrograms(path.join(standby.mount, 'work'));
    await source.start();
    // The killed mount still has its session.
    await standby.ringfs('mirror', 'rejoin', '--servers', standby.servers, '--to', source.servers, '--force');
    return {
      cycle: number,
      lagSecondsMax: seconds(Math.max(...lags)),
      faults,
      inDelta,
      promotionSeconds,
      ...found,
    };
  }

  async stop(): Promise<void> {
    await Promise.all([this.#source.kill(), kill(this.#mirror, ...this.#workers)]);
  }

  async #isInDelta(): Promise<boolean> {
    const { servers } = JSON.parse(await this.#standby.ringfs('status', this.#standby.servers, '--json'));
    return servers.some(({ mirror }: { mirror?: { inDelta: boolean } }) => mirror?.inDelta);
  }

  #startMirror(): void {
    this.#mirror = this.#standby.spawn('mirror', ['mirror', ...this.#both, '--json'], 'pipe');
    createInterface(this.#mirror.stdout!).on('line', (line) => {
      this.#deltas.push({ endMs: Date.now(), timeMs: Date.parse(JSON.parse(line).time) });
    });
  }

  async #nextDeltas(count: number): Promise<void> {
    const sinceMs = Date.now();
    const isDone = async () => this.#deltas.filter(({ timeMs }) => timeMs >= sinceMs).length >= count;
    await until('the standby follows', WAIT_MS, isDone);
  }

  async #fault(kind: number): Promise<object> {
    const down = (site: Site) => [() => site.killServers(), () => site.startServers()] as const;
    const [what, [begin, end]] = Object.entries({
      'the link is cut': [() => rig.setCut(true), () => rig.setCut(false)],
      'the servers of the source are killed': down(this.#source),
      'the servers of the standby are killed': down(this.#standby),
      'the mirror is killed': [() => kill(this.#mirror), () => this.#startMirror()],
    } as const)[kind % 4]!;
    await sleep(random.below(10_000));
    await begin();
    await sleep(5_000 + random.below(35_000));
    await end();
    const startMs = performance.now();
    await this.#nextDeltas(1);
    return { what, inStepAfterSeconds: seconds(performance.now() - startMs) };
  }
}

async function checkPrograms(work: string): Promise<object> {
  const bank = path.join(work, 'bank.db');
  assert.equal(
    await sql(bank, 'PRAGMA integrity_check; SELECT sum(balance) FROM account'),
    `ok\n${ACCOUNTS * START_BALANCE}`,
  );
  let commits = 0;
  for (const name of readdirSync(work).filter((each) => each.startsWith('git-'))) {
    await git(path.join(work, name), 'fsck', '--no-dangling');
    commits += Number(await git(path.join(work, name), 'rev-list', '--count', 'HEAD'));
  }
  return { transfers: Number(await sql(bank, 'SELECT count(*) FROM transfer')), commits };
}

let cycle: Cycle | undefined;
let hasFailed = true;
try {
  await rig.start(Number(values['round-trip-ms']));
  let [source, standby] = rig.sites;
  await sh(process.execPath, WORKER, 'prepare', source.mount);
  for (let number = 0; number < Number(values.cycles); number++) {
    cycle = new Cycle(source, standby);
    console.log(JSON.stringify(await cycle.run(number)));
    [source, standby] = [standby, source];
  }
  await standby.ringfs('mirror', '--once', '--servers', source.servers, '--to', standby.servers);
  assert.equal(await sh('rsync', '-aHAXnci', '--delete', `${source.mount}/`, `${standby.mount}/`), '');
  for (const site of rig.sites) await site.ringfs('fsck', '--servers', site.servers);
  console.log(`seed ${values.seed}: both trees are equal`);
  hasFailed = false;
} finally {
  if (hasFailed) console.error(`seed ${values.seed}: the logs are in ${rig.root}`);
  await cycle?.stop();
  await rig.close(hasFailed);
}
