import { createInterface } from 'node:readline/promises';
import { Writable } from 'node:stream';
import { CliError } from './cli-error.ts';
import { printable } from './terminal-text.ts';

/** Reads one line of standard input. A terminal does not show it. Throws CliError. */
export async function askSecret(question: string): Promise<string> {
  const unseen = new Writable({ write: (_data, _encoding, done) => done() });
  const lines = createInterface({
    input: process.stdin,
    output: unseen,
    terminal: process.stdin.isTTY === true,
  });
  process.stderr.write(`${printable(question)}: `);
  try {
    for await (const line of lines) return line;
    throw new CliError('nothing was typed');
  } finally {
    lines.close();
    process.stderr.write('\n');
  }
}
