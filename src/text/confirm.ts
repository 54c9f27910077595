import { createInterface } from 'node:readline';

/** Asks at the terminal. The end of the input is a no. */
export async function typesYes(reason: string): Promise<boolean> {
  process.stdout.write(`${reason} To go on, type yes: `);
  for await (const line of createInterface({ input: process.stdin })) {
    process.stdin.pause();
    return line.trim() === 'yes';
  }
  return false;
}
