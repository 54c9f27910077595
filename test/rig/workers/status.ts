/**
 * Answers each line of standard input with what `ringfs status --json` would print. The line has
 * the addresses, and the argument is the key file. A process for each look would keep a core busy.
 */
import { createInterface } from 'node:readline';
import { KEY_VARIABLE } from '../../../src/text/settings.ts';
import { clusterStatus } from '../../support/processes/cluster-status.ts';

process.env[KEY_VARIABLE] = process.argv[2];
for await (const line of createInterface({ input: process.stdin })) {
  process.stdout.write(`${JSON.stringify(await clusterStatus({ servers: line.split(',') }))}\n`);
}
process.exit(0);
