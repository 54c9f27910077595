import { main } from '../../../src/cli/program.ts';

/**
 * A program that runs many command lines in one process, as if standard output were a terminal.
 * Its argument is a JSON array of them. It prints their exit statuses as its last line.
 */

process.stdout.isTTY = true;
const statuses: number[] = [];
for (const args of JSON.parse(process.argv[2] ?? '[]') as string[][]) statuses.push(await main(args));
process.stdout.write(`\n${JSON.stringify(statuses)}`);
