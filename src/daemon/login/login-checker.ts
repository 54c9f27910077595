import { LOGIN } from '../../admin/login/login-setting.ts';
import { SettingStore } from '../../admin/settings/setting-store.ts';
import { equalBytes } from '../../base/bytes.ts';
import { WAY_NAMES, WAYS, type Way } from '../../core/login/binding.ts';
import { lockoutsOf } from '../../core/login/lockouts.ts';
import type { LoginOutages, LoginSettings, LoginState } from '../../gen/ringfs/v1/login.ts';
import { DirectoryError } from '../../io/login/directory-error.ts';
import { Chore } from '../../ports/chore.ts';
import type { Replica } from '../../server/meta/replica/replica.ts';
import { rowsOfReplica } from '../settings/replica-settings.ts';
import { checkPeople, type RoundComponents } from './check-round.ts';
import { Renewals } from './renewals.ts';

/** How soon a new leader, or new settings, begin a round. */
const LOOK_MS = 2_000;
/** Without settings, a round only bars the people who are left. */
const OFF_PAUSE_MS = 60_000;

interface Plan {
  /** The settings of the last round. */
  readonly sealed: Uint8Array;
  readonly dueMs: number;
}

/** At the leader, keeps the people from a directory as the directory has them. */
export class LoginChecker {
  readonly #c: RoundComponents;
  /** One for each way, so that a provider that hangs does not delay LDAP. */
  readonly #chores: readonly Chore[];
  readonly #plans = new Map<Way, Plan>();
  readonly #renewals: Renewals;

  constructor(components: RoundComponents) {
    this.#c = components;
    this.#renewals = new Renewals(components.timers);
    this.#chores = WAYS.map((way) => {
      const failure = `the people who log in by ${WAY_NAMES[way]} were not checked`;
      return new Chore(components, { intervalMs: LOOK_MS, failure, run: () => this.#run(way) });
    });
  }

  start(): void {
    for (const chore of this.#chores) chore.start();
  }

  /** The ways whose directory has failed in the last round, or has barred many people. */
  async outages(replica: Replica): Promise<LoginOutages | undefined> {
    const { state, isLocked } = await this.#storeOf(replica).read();
    const ways = isLocked ? ['settings'] : state.outages.map(({ way }) => way);
    const lockouts = lockoutsOf(await this.#c.clients(), this.#c.timers.wallTime().sec);
    return ways.length + lockouts.length === 0 ? undefined : { ways, lockouts };
  }

  #storeOf(replica: Replica): SettingStore<LoginSettings, LoginState> {
    return new SettingStore(LOGIN, rowsOfReplica(replica), this.#c.wrap());
  }

  async #run(way: Way): Promise<void> {
    const { timers } = this.#c;
    const replica = this.#c.replica();
    if (replica?.isLeader() !== true) return this.#plans.clear();
    const { row, settings, isLocked } = await this.#storeOf(replica).read();
    const plan = this.#plans.get(way);
    const startMs = timers.nowMs();
    if (isLocked || (plan !== undefined && equalBytes(plan.sealed, row.sealed) && startMs < plan.dueMs)) {
      return;
    }
    const leader = { replica, renewals: this.#renewals };
    const problem = await checkPeople(this.#c, leader, way, settings).catch((error: unknown) => {
      if (error instanceof DirectoryError) return error.message;
      throw error;
    });
    const checkSec = settings?.[way]?.policy?.checkSec;
    const pauseMs = checkSec === undefined ? OFF_PAUSE_MS : checkSec * 1_000;
    this.#plans.set(way, { sealed: row.sealed, dueMs: timers.nowMs() + pauseMs });
    await this.#noteOutage(replica, way, row.sealed, problem ?? undefined);
  }

  async #noteOutage(
    replica: Replica,
    way: Way,
    sealed: Uint8Array,
    problem: string | undefined,
  ): Promise<void> {
    const { timers, logger } = this.#c;
    const store = this.#storeOf(replica);
    const stored = await store.read();
    const known = stored.state.outages.find((each) => each.way === way);
    if (known?.problem === problem || !equalBytes(stored.row.sealed, sealed)) return;
    const sinceMs = known?.sinceMs ?? timers.wallTime().sec * 1_000;
    const others = stored.state.outages.filter((each) => each !== known);
    const outages = problem === undefined ? others : [...others, { way, problem, sinceMs }];
    // The other way may have stored its outage meanwhile.
    if (!(await store.replaceState(stored, { outages }))) {
      return await this.#noteOutage(replica, way, sealed, problem);
    }
    if (problem === undefined) logger.info({ way }, 'the directory of the login answers again');
    else logger.warn({ way, problem }, 'the directory of the login is not available');
  }
}
