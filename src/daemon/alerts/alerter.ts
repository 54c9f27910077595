import type { ClusterReport } from '../../admin/health/cluster-report.ts';
import { problemsOf } from '../../admin/health/problems.ts';
import { alertTopic } from '../../admin/health/upkeep.ts';
import { SettingStore, type StoredSetting } from '../../admin/settings/setting-store.ts';
import { type Problem, ProblemWatch, toldAfter } from '../../core/alerts/news.ts';
import { readCluster } from '../../core/namespace/read.ts';
import { holdsServices } from '../../core/namespace/restoration.ts';
import { AlertSettings, type AlertsShown, AlertsTold, type ToldProblem } from '../../gen/ringfs/v1/alerts.ts';
import { Chore } from '../../ports/chore.ts';
import type { Replica } from '../../server/meta/replica/replica.ts';
import { ALERT_LOOKS_PER_DELAY, ALERT_ROUND_MS_MAX, ALERT_SEND_INTERVAL_MS } from '../limits.ts';
import { rowsOfReplica, type ServiceComponents } from '../settings/replica-settings.ts';
import { type Channel, delaySecondsOf, nameOf, type Send, shownOf } from './channels.ts';
import { type Message, newsMessage, testMessage } from './messages.ts';

export interface AlerterComponents extends ServiceComponents {
  readonly report: () => Promise<ClusterReport>;
  readonly send: Send;
}

const ALERTS = { name: 'alerts', settings: AlertSettings, state: AlertsTold } as const;
type StoredAlerts = StoredSetting<AlertSettings, AlertsTold>;

const TOLD = { mail: 'toldByMail', webhook: 'toldByWebhook' } as const;
type Recipient = keyof typeof TOLD;
const RECIPIENTS = Object.keys(TOLD) as Recipient[];

/** A series of messages, with what its recipients know if the row does not say so. */
interface Series {
  readonly watch: ProblemWatch;
  readonly told: Map<Recipient, ToldProblem[]>;
  readonly whenOver: string;
}

const seriesOf = (whenOver: string): Series => ({ watch: new ProblemWatch(), told: new Map(), whenOver });

const LOCKED = 'the key of this server does not open them';

/**
 * Sends the alerts of a cluster. The leader reports all problems. It stores what it has told after
 * each message, so the next leader repeats a message only after a crash between the two steps.
 *
 * Servers without a leader can store nothing. Of those that reach each other, the first one reports
 * that, and later reports its end.
 */
export class Alerter extends Chore {
  readonly #c: AlerterComponents;
  readonly #id: string;
  /** Of the leader. */
  #problems: Series | undefined;
  readonly #outages = seriesOf('there is a leader again');
  readonly #failures = new Map<Channel, string>();
  /** The last failed message of each channel, and the last heartbeat. */
  readonly #triedMs = new Map<Channel, number>();

  constructor(components: AlerterComponents, id: string) {
    super(components, {
      intervalMs: ALERT_ROUND_MS_MAX,
      failure: 'a round of the alerts failed',
      run: () => this.#round(),
    });
    this.#c = components;
    this.#id = id;
  }

  storeOf(replica: Replica): SettingStore<AlertSettings, AlertsTold> {
    return new SettingStore(ALERTS, rowsOfReplica(replica), this.#c.wrap());
  }

  /** Undefined if no alerts are set. */
  shown({ settings, isLocked }: StoredAlerts): AlertsShown | undefined {
    if (isLocked) return shownOf({}, [{ channel: 'settings', reason: LOCKED }]);
    const failures = [...this.#failures].map(([channel, reason]) => ({ channel, reason }));
    return (
      settings &&
      shownOf(
        settings,
        failures.filter(({ channel }) => settings[channel] !== undefined),
      )
    );
  }

  /** Resolves with the reason of a failure. */
  test(settings: AlertSettings, channel: Channel): Promise<string | undefined> {
    return this.#c.send(settings, channel, testMessage(this.#senderOf(settings)));
  }

  /** The stored settings of `channel` have passed a test. */
  works(channel: Channel): void {
    this.#failures.delete(channel);
    this.#triedMs.delete(channel);
  }

  #senderOf(settings: AlertSettings): Pick<Message, 'cluster' | 'server'> {
    return { cluster: nameOf(settings), server: this.#id };
  }

  async #round(): Promise<number | undefined> {
    const replica = this.#c.replica();
    if (replica?.isLeader() !== true) this.#problems = undefined;
    if (replica === undefined) return undefined;
    const stored = await this.storeOf(replica).read();
    const { settings } = stored;
    if (settings === undefined || holdsServices(await readCluster(replica.state))) {
      this.#problems = undefined;
      return undefined;
    }
    const delayMs = 1_000 * delaySecondsOf(settings);
    await this.#watchLead(replica, settings, delayMs);
    if (replica.isLeader()) await this.#watchCluster(replica, stored, settings, delayMs);
    return Math.min(ALERT_ROUND_MS_MAX, delayMs / ALERT_LOOKS_PER_DELAY);
  }

  async #watchLead(replica: Replica, settings: AlertSettings, delayMs: number): Promise<void> {
    const report = replica.leader() === undefined ? await this.#c.report() : undefined;
    const first = report?.servers.find(({ raft }) => raft !== null);
    const hasTold = [...this.#outages.told.values()].some((told) => told.length > 0);
    const isOutage = report?.leader === null && (hasTold || first?.id === this.#id);
    const [problem, ...causes] = isOutage ? problemsOf(report) : [];
    // One problem, so that servers that go down one after the other give one message.
    const what = [problem, ...causes].map((each) => each?.what).join('; ');
    await this.#tell(this.#outages, problem ? [{ ...problem, what }] : [], settings, delayMs, () => []);
  }

  async #watchCluster(
    replica: Replica,
    stored: StoredAlerts,
    settings: AlertSettings,
    delayMs: number,
  ): Promise<void> {
    const report = await this.#c.report();
    if (report.leader !== this.#id || !replica.isLeader()) return;
    this.#problems ??= seriesOf('all is well again');
    const { told } = this.#problems;
    await this.#tell(this.#problems, problemsOf(report), settings, delayMs, (to) => stored.state[TOLD[to]]);
    await this.#sendPaced(settings, 'heartbeat', testMessage(this.#senderOf(settings)));
    if (told.size === 0) return;
    // After a failure, such as on a full disk, `told` stays, and the next round tries again.
    const known = Object.fromEntries([...told].map(([to, problems]) => [TOLD[to], problems]));
    if (await this.storeOf(replica).replaceState(stored, { ...stored.state, ...known })) told.clear();
  }

  async #tell(
    { watch, told, whenOver }: Series,
    problems: readonly Problem[],
    settings: AlertSettings,
    delayMs: number,
    stored: (to: Recipient) => readonly ToldProblem[],
  ): Promise<void> {
    watch.look(problems, this.#c.timers.nowMs(), delayMs);
    for (const to of RECIPIENTS) {
      const news = watch.news(told.get(to) ?? stored(to), delayMs, alertTopic(to));
      if (news === undefined || settings[to] === undefined) continue;
      const message = newsMessage(this.#senderOf(settings), news, whenOver);
      if (!(await this.#sendPaced(settings, to, message))) continue;
      this.#c.logger.info({ channel: to, subject: message.subject }, 'sent an alert');
      told.set(to, toldAfter(news));
    }
  }

  /** Returns whether it has sent the message. */
  async #sendPaced(settings: AlertSettings, channel: Channel, message: Message): Promise<boolean> {
    const { timers, logger, send } = this.#c;
    const nowMs = timers.nowMs();
    if (nowMs - (this.#triedMs.get(channel) ?? Number.NEGATIVE_INFINITY) < ALERT_SEND_INTERVAL_MS) {
      return false;
    }
    const reason = await send(settings, channel, message);
    if (reason === undefined) this.works(channel);
    else {
      if (this.#failures.get(channel) !== reason) logger.warn({ channel, reason }, 'an alert was not sent');
      this.#failures.set(channel, reason);
    }
    if (reason !== undefined || channel === 'heartbeat') this.#triedMs.set(channel, nowMs);
    return reason === undefined;
  }
}
