import type { Command } from 'commander';
import { type Flags, lazily } from './common.ts';

const KEY_HELP = `
All servers of a cluster have the same key file. It also makes its reader an administrator.
  ringfs key new --out cluster.key
  ringfs server --key cluster.key ...
  ringfs status HOST:PORT --key cluster.key

To replace a key without a pause, copy the new file over the old one on every machine. Each
process notices it within seconds. While the file has two lines, both keys are accepted. Once
every machine has it, delete the second line everywhere:
  ringfs key rotate cluster.key > new.key

The file of an encrypted cluster also has the content key. Give servers a copy without it:
  ringfs key for-servers new.key > server.key`;

export function addKey(root: Command) {
  const key = root
    .command('key')
    .description('the key of a cluster, without which nobody takes part in it')
    .addHelpText('after', KEY_HELP);
  const create = key
    .command('new')
    .description('print a new key')
    .option('--encrypt', 'with a content key: clients encrypt the files of a new cluster')
    .option('--out <file>', 'write it to a new file; an existing one is never replaced');
  create.action(lazily(() => import('../commands/key.ts'), 'runKeyNew'));
  key
    .command('rotate')
    .description('print a new key, together with the one that it replaces')
    .argument('<file>', 'key file')
    .action(lazily(() => import('../commands/key.ts'), 'runKeyRotate'));
  key
    .command('for-servers')
    .description('print a key file without its content key, which servers need only for the first start')
    .argument('<file>', 'key file')
    .action(lazily(() => import('../commands/key.ts'), 'runKeyForServers'));
  return { create };
}

export type NewKeyFlags = Flags<typeof addKey, 'create'>;
