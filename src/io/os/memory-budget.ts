import { availableParallelism, totalmem } from 'node:os';
import { MIB } from '../../base/limits.ts';
import { divideMemory, type MemoryDemand, type MemoryPlan } from '../../core/memory/shares.ts';
import type { MemoryStatus } from '../../gen/ringfs/v1/admin.ts';
import type { Logger } from '../../ports/logger.ts';
import { gauge, type MetricFamily } from '../../ports/metrics.ts';
import { BLOCK_BUFFERS } from './block-buffers.ts';
import { coreLimit, memoryLimit } from './cgroups.ts';

/** Without a lower limit, a process leaves the rest to other programs and to the page cache. */
const MACHINE_PART = 1 / 2;

export interface MemoryRequest extends MemoryDemand {
  /** The budget that an option has set. */
  readonly bytes?: number | undefined;
  /** The part of a cgroup's limit that this process may take. Default: all. */
  readonly part?: number | undefined;
}

export interface MemoryBudget extends MemoryPlan {
  readonly bytes: number;
  readonly source: 'option' | 'cgroup' | 'machine';
  /** The source in words. */
  readonly origin: string;
  /** Why the process may be killed for lack of memory. */
  readonly problem: string | undefined;
}

export interface Machine {
  readonly bytes: number;
  readonly cores: number;
  readonly limit: ReturnType<typeof memoryLimit>;
}

const thisMachine = (): Machine => ({
  bytes: totalmem(),
  cores: Math.min(availableParallelism(), Math.round(coreLimit())),
  limit: memoryLimit(),
});

const mib = (bytes: number): string => `${Math.round(bytes / MIB)} MiB`;

/** An option cannot lift the limit of a cgroup, or exceed the machine. */
function chooseBudget(
  { bytes: wanted, part = 1 }: MemoryRequest,
  { bytes: machineBytes, limit }: Machine,
): Pick<MemoryBudget, 'bytes' | 'source' | 'origin'> {
  const isSet = wanted !== undefined;
  const ofMachine = Math.floor(machineBytes * (isSet ? 1 : MACHINE_PART));
  const ofGroup = Math.floor((limit?.bytes ?? Number.POSITIVE_INFINITY) * (isSet ? 1 : part));
  if (isSet && wanted <= Math.min(ofGroup, ofMachine)) {
    return { bytes: wanted, source: 'option', origin: 'the option' };
  }
  if (limit !== undefined && ofGroup <= ofMachine) {
    return {
      bytes: ofGroup,
      source: 'cgroup',
      origin: `${ofGroup < limit.bytes ? 'a part of ' : ''}${limit.file}`,
    };
  }
  return { bytes: ofMachine, source: 'machine', origin: isSet ? 'the machine' : 'half of the machine' };
}

export function planMemory(request: MemoryRequest, machine = thisMachine()): MemoryBudget {
  const chosen = chooseBudget(request, machine);
  const plan = divideMemory(chosen.bytes, machine.cores, request);
  const has = `the memory budget is ${mib(chosen.bytes)} (${chosen.origin})`;
  let problem: string | undefined;
  if (plan.leastBytes > chosen.bytes) {
    const { leastBytes } = divideMemory(chosen.bytes, machine.cores, { roles: request.roles });
    const cause = leastBytes < plan.leastBytes ? ' with the cache and the threads that were asked for' : '';
    problem = `${has}, but ${mib(plan.leastBytes)} are needed under load${cause}`;
  } else if (request.bytes !== undefined && chosen.source !== 'option') {
    problem = `${has}, and not the ${mib(request.bytes)} that were asked for`;
  }
  return { ...chosen, ...plan, problem };
}

let adopted: MemoryBudget | undefined;

/** `adoptMemoryBudget` for a command, which has no log. */
export function adoptQuietly(request: MemoryRequest): MemoryBudget {
  adopted = planMemory(request);
  BLOCK_BUFFERS.idleBytesMax = adopted.shares.poolBytes;
  return adopted;
}

/** The budget of this process. A process that has adopted none is a client. */
export function memoryBudget(): MemoryBudget {
  return adopted ?? adoptQuietly({ roles: ['client'] });
}

/** Call it before the process makes its clients, stores and listeners. */
export function adoptMemoryBudget(request: MemoryRequest, logger: Logger): MemoryBudget {
  const budget = adoptQuietly(request);
  const { bytes, origin, plannedBytes, problem, shares } = budget;
  logger.info(
    { budget: mib(bytes), from: origin, planned: mib(plannedBytes), threads: shares.threads },
    'memory budget',
  );
  if (problem !== undefined) logger.warn({}, problem);
  return budget;
}

/** What `ringfs doctor` learns of the budget. */
export function memoryStatus(): MemoryStatus {
  const { bytes: budgetBytes, origin, problem } = memoryBudget();
  return { budgetBytes, origin, problem };
}

export function memoryMetrics(): MetricFamily[] {
  const { bytes, source, plannedBytes } = memoryBudget();
  return [
    gauge('ringfs_memory_budget_bytes', 'Memory that this process may use', [
      { labels: { source }, value: bytes },
    ]),
    gauge('ringfs_memory_planned_bytes', 'Memory that it needs if all its shares are full', plannedBytes),
  ];
}
