import { writeFileSync } from 'node:fs';
import { createClient } from '@redis/client';
import {
  RECORDED_COMMANDS,
  RECORDED_REPLIES,
  RECORDED_SEEDS,
  randomCommands,
  recorded,
} from './random-commands.ts';
import { RECORDED_SCRIPT_REPLIES, SCRIPT_CASES } from './script-cases.ts';

/**
 * Records what a real Redis answers to random commands and scripts:
 * record-replies.ts redis://127.0.0.1:6379.
 * Deletes all of its keys.
 */
const client = createClient({ url: process.argv[2] ?? '' });
await client.connect();

async function record(commands: readonly (readonly string[])[], lengthMax?: number): Promise<string> {
  await client.sendCommand(['RESET']);
  await client.sendCommand(['FLUSHALL']);
  let lines = '';
  for (const command of commands) {
    const reply = await client.sendCommand(command).catch((error: unknown) => error);
    lines += `${JSON.stringify(recorded(reply, lengthMax))}\n`;
  }
  return lines;
}

let replies = '';
for (const seed of RECORDED_SEEDS) replies += await record(randomCommands(seed, RECORDED_COMMANDS));
writeFileSync(RECORDED_REPLIES, replies);
writeFileSync(RECORDED_SCRIPT_REPLIES, await record(SCRIPT_CASES, 300));
await client.close();
