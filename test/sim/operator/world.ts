import { MetaReply, MetaRequest } from '../../../src/gen/ringfs/v1/meta.ts';
import { MemoryNetwork } from '../../support/net/memory-rpc.ts';
import { RaftLinks } from '../cluster/links.ts';
import { SimProcess, Violation, World } from '../harness/world.ts';
import { noCounts, type OperatorOptions } from './options.ts';

export const CLUSTER_ID = 'office';
/** Short, so that a wrong deletion has time to happen within one step. */
export const GRACE_MS = 1_000;

/** The state that all parts of a run share, with the network between them. */
export class OperatorWorld extends World {
  readonly options: OperatorOptions;
  readonly counts = noCounts();
  readonly network: MemoryNetwork<MetaRequest, MetaReply>;
  readonly links: RaftLinks;
  readonly #processes = new Map<string, SimProcess>();

  constructor(seed: number, options: OperatorOptions, more: ConstructorParameters<typeof World>[1]) {
    super(seed, more);
    this.options = options;
    this.links = new RaftLinks(this, CLUSTER_ID);
    const random = this.random('network');
    const dead = this.spawn('dead');
    dead.alive = false;
    this.network = new MemoryNetwork(
      { timers: this.spawn('network') },
      {
        latencyMs: () => 0.1 + random.next() * options.delayMs,
        process: (name) => {
          const process = this.#processes.get(name) ?? dead;
          return { timers: process, run: (action) => process.run(action) };
        },
        copyRequest: (m: MetaRequest) => MetaRequest.decode(MetaRequest.encode(m).finish()),
        copyReply: (m: MetaReply) => MetaReply.decode(MetaReply.encode(m).finish()),
      },
    );
  }

  /** All machines show the same time of day. */
  spawn(name: string): SimProcess {
    const process = new SimProcess(this, name, { rate: 1, wallMs: this.nowMs });
    this.#processes.set(name, process);
    return process;
  }

  kill(process: SimProcess): void {
    process.alive = false;
    this.network.kill(process.name);
  }

  end(): void {
    for (const process of this.#processes.values()) process.alive = false;
  }

  /** Reports a violation of `check` unless `holds`. */
  expect(holds: boolean, check: string, message: string): void {
    if (!holds) this.fail(new Violation(check, message));
  }

  /** Lets `work` run by itself. Its failure is a violation. */
  background(work: Promise<unknown>): void {
    work.catch((cause: unknown) => {
      const why = cause instanceof Error ? cause.stack : String(cause);
      this.fail(cause instanceof Violation ? cause : new Violation('error', `${why}`, { cause }));
    });
  }
}
