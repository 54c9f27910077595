import { readFileSync } from 'node:fs';

/** The number in a line of /proc/PID/FILE. */
export const figureOf = (pid: number, file: string, name: string): number =>
  Number(new RegExp(`${name}:\\s*(\\d+)`).exec(readFileSync(`/proc/${pid}/${file}`, 'latin1'))?.[1]);
