/**
 * Loaded into a process with `--import`. The process seems to keep eight cores busy, so it starts
 * all block threads that it may have, also on a small machine.
 */

process.cpuUsage = (): NodeJS.CpuUsage => ({ user: 8_000 * performance.now(), system: 0 });
