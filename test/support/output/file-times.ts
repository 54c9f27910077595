/** Measures test files. On busy cores, only the CPU time tells what a file costs. */
import { appendFileSync, readFileSync } from 'node:fs';

/** USER_HZ, the unit of the times in /proc. */
const TICKS_PER_SECOND = 100;

/** CPU time of this process and of its ended children. Detached daemons are not counted. */
function cpuSeconds(): number {
  const stat = readFileSync('/proc/self/stat', 'utf8');
  // utime, stime, cutime and cstime of proc_pid_stat(5).
  const ticks = stat.slice(stat.lastIndexOf(')')).split(' ').slice(12, 16);
  return ticks.reduce((sum, each) => sum + Number(each), 0) / TICKS_PER_SECOND;
}

/** The name of a compiled test file as scripts/run-tests.sh takes it. */
export const shortName = (file: string): string => file.replace(/^dist\/test\//, '');

/** Appends a line to `table` with the seconds and the CPU seconds that `run` has taken. */
export async function recordTimes(table: string, file: string, run: () => Promise<void>): Promise<void> {
  const [began, cpuBefore] = [process.uptime(), cpuSeconds()];
  await run();
  const columns = [process.uptime() - began, cpuSeconds() - cpuBefore].map((s) => s.toFixed(1).padStart(8));
  appendFileSync(table, `${columns.join(' ')}  ${shortName(file)}\n`);
}
