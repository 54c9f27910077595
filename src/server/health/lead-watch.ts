import type { HealthEvent, HealthModel } from '../../core/health/health-model.ts';
import { delaysSeenBy } from '../../core/health/witness-signs.ts';
import {
  DiskUse,
  type HealthTarget,
  type PeerHealth,
  type ServerHealth,
} from '../../gen/ringfs/v1/health.ts';
import type { Clock } from '../../ports/clock.ts';
import type { RegisteredRing, WatchedReplica } from '../../ports/cluster-health.ts';
import type { Logger } from '../../ports/logger.ts';
import type { ReportStore } from './report-store.ts';

/** Sound servers that are measured beside the suspects. Each witness needs two besides itself. */
const REFERENCES = 3;

export interface LeadWatchComponents {
  readonly timers: Clock;
  readonly logger: Logger;
  readonly model: HealthModel;
  readonly reports: ReportStore;
}

/** Runs the model for one term of the lead, and carries out its decisions. */
export class LeadWatch {
  readonly term: number;
  /** Block nodes that have reported in this term. */
  readonly heard = new Set<string>();
  /** The servers whose bandwidth shall be measured. */
  targets: readonly HealthTarget[] = [];
  readonly #c: LeadWatchComponents;
  readonly #self: string;
  #ring: RegisteredRing | undefined;
  #readsRing = false;
  #servers: ReadonlySet<string> = new Set();

  constructor(components: LeadWatchComponents, self: string, term: number) {
    this.#c = components;
    this.#self = self;
    this.term = term;
    components.model.beginLead(components.timers.nowMs());
  }

  /** Returns true if it has handed over. */
  step(replica: WatchedReplica, own: ServerHealth): boolean {
    const { timers, logger, model, reports } = this.#c;
    this.#readRing(replica);
    if (this.#ring === undefined) return false;
    const members = replica.members();
    const addresses = new Map([...members, ...this.#ring.nodes].map(({ id, address }) => [id, address]));
    this.#servers = new Set(addresses.keys());
    reports.noteServer(this.#self, own);
    const reported = reports.servers();
    const { events, successor, suspects } = model.step({
      ...this.#ring,
      nowMs: timers.nowMs(),
      leader: this.#self,
      voters: members.filter(({ voter }) => voter).map(({ id }) => id),
      followers: replica.followers(),
      servers: this.#servers,
      reports: reported,
      clients: reports.clients(),
    });
    const references = [...addresses.keys()].filter((id) => reported.has(id) && !suspects.includes(id));
    const measured = suspects.length === 0 ? [] : [...suspects, ...references.slice(0, REFERENCES)];
    this.targets = measured.flatMap((id) => (addresses.get(id) ? [{ id, address: addresses.get(id)! }] : []));
    for (const event of events) logEvent(logger, event, successor);
    if (successor !== undefined) replica.resign(successor);
    return successor !== undefined;
  }

  seenByClients(): PeerHealth[] {
    return delaysSeenBy(this.#c.reports.clients(), this.#servers);
  }

  /** A step uses the last answer, so it never waits for a disk. */
  #readRing(replica: WatchedReplica): void {
    if (this.#readsRing) return;
    this.#readsRing = true;
    replica
      .ring()
      .then((ring) => {
        this.#ring = ring ?? this.#ring;
      })
      .catch((error: unknown) => this.#c.logger.debug({ err: error }, 'the block nodes could not be listed'))
      .finally(() => {
        this.#readsRing = false;
      });
  }
}

/** docs/operate/diagnosis.md lists these lines. */
const LINES: Readonly<Record<HealthEvent['what'], string>> = {
  begun: 'health: a server has a fault',
  ended: 'health: a fault has ended',
  'left-ring': 'health: a block node leaves the ring',
  'kept-in-ring': 'health: a block node with a bad disk stays in the ring, which cannot spare it',
  avoided: 'health: reads and writes go around a block node',
  'handed-over': 'health: the leader hands over',
  'kept-lead': 'health: a faulty leader stays, because too few followers are sound',
};

function logEvent(logger: Logger, { what, finding }: HealthEvent, successor: string | undefined): void {
  const { server, part, kind, detail, disk } = finding;
  const fields = {
    ...{ faulty: server, part, kind, detail },
    ...(disk !== undefined && { disk: disk === DiskUse.METADATA ? 'metadata' : 'blocks' }),
    ...(what === 'handed-over' && { successor }),
  };
  if (what === 'ended') logger.info(fields, LINES[what]);
  else logger.warn(fields, LINES[what]);
}
