import { readFileSync } from 'node:fs';

/** The unit of /proc/stat (USER_HZ in proc(5)). */
const TICK_MS = 10;

/** CPU time of all processes and of the kernel, without idle time and what a hypervisor takes. */
function busyMs(): number {
  const [user, nice, system, , , irq, softirq] = readFileSync('/proc/stat', 'utf8').split(/\s+/).slice(1);
  return TICK_MS * [user, nice, system, irq, softirq].reduce((sum, ticks) => sum + Number(ticks), 0);
}

export interface Cost {
  readonly perS: number;
  /** Of the whole machine, for each unit. So nothing else may run on it. */
  readonly cpuMs: number;
}

/** What `work` on so many `units` takes. */
export async function costOf(units: number, work: () => unknown): Promise<Cost> {
  const [startMs, startBusyMs] = [performance.now(), busyMs()];
  await work();
  return {
    perS: Math.round((units * 1000) / (performance.now() - startMs)),
    cpuMs: Number(((busyMs() - startBusyMs) / units).toPrecision(3)),
  };
}
