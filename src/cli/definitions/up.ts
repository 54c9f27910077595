import path from 'node:path';
import type { Command } from 'commander';
import { detach } from '../../daemon/detach.ts';
import { LOCAL_USERS_FLAG, LOCAL_USERS_HELP, parseLocalUsers } from '../../daemon/gateway/local-users.ts';
import { parseMode } from '../../daemon/local-cluster/up-mode.ts';
import type { UpFlags } from '../../daemon/local-cluster/up-options.ts';
import { parseLocalPath } from '../../text/local-path.ts';
import { warn } from '../../text/terminal-text.ts';
import { stopSignal } from '../../text/until-signal.ts';
import { integer, parseDriver, parseLogLevel, parsePort, REPLICAS_MAX } from '../../text/values.ts';
import { data, json, mountOptions } from './common.ts';

/** Servers of a local cluster: more only compete for the same machine. */
const NODES_MAX = 99;

export function addUp(root: Command): void {
  root
    .command('up')
    .description('start a local cluster and mount it; on Ctrl-C, unmount and stop everything')
    .option('--nodes <n>', 'number of servers (default: 3)', integer(1, NODES_MAX))
    .option(
      '--mode <mode>',
      'basic: one server, one copy; replicated: one metadata server, three block nodes; raft: three equal servers (default: raft); a later start can choose a larger one',
      parseMode,
    )
    .addOption(data('data directory'))
    .option('--mount <dir>', 'mount point; must exist and be empty (default: DATA/mnt)')
    .option('--driver <name>', 'auto, devfuse or fuse-native', parseDriver, 'auto')
    .option(
      '--replicas <n>',
      'copies of each block (default: 3, or the number of servers if smaller)',
      integer(1, REPLICAS_MAX),
    )
    .option('--base-port <port>', 'port of the first server; the others follow it (default: 7400)', parsePort)
    .option(
      '--metrics-base-port <port>',
      'port of 127.0.0.1 for metrics of the first server; the other servers, the mount and the gateway follow it (default: no metrics)',
      parsePort,
    )
    .option(
      '--http-port <port>',
      'port of 127.0.0.1 for a gateway: files over HTTP, and a web page; auto: 8080, or the next free one (default: no gateway)',
      (text) => (text === 'auto' ? text : parsePort(text)),
    )
    .option('--insecure', 'use no keys: every user of this machine may then do everything with the files')
    .option(
      '--encrypt',
      'encrypt the content of files before it is sent to the servers; only for a new cluster',
    )
    .option(
      '--redis-port <port>',
      'port of 127.0.0.1 for a gateway with a key-value store, for clients of Redis (default: none)',
      parsePort,
    )
    .option(
      '--s3-port <port>',
      'port of 127.0.0.1 for S3: directories of the tree as buckets (default: no S3)',
      parsePort,
    )
    .option(
      '--s3-keys [file]',
      'S3 demands one of the access keys in this file (default file: DATA/keys/s3-keys.yaml, made with a random key)',
      parseLocalPath,
    )
    .option(LOCAL_USERS_FLAG, LOCAL_USERS_HELP, parseLocalUsers)
    .option(
      '--http-login',
      'demand a token at the web page, HTTP and S3, from every user: see ringfs client add --token',
    )
    .option('--redis-password-file <file>', 'file with a password that every client of Redis must give')
    .option('--detach', 'return when the cluster is ready; stop it with: ringfs down; log: DATA/logs/up.log')
    .option('--json', 'print the ready line as: ready {json}')
    .option('--log-level <level>', 'trace, debug, info, warn, error, fatal or silent', parseLogLevel, 'info')
    .addOption(mountOptions('mount options, see: ringfs mount --help'))
    .addHelpText(
      'after',
      '\nA data directory remembers its servers: later starts need --data only. Logs are in DATA/logs.',
    )
    .action(runUp);
  root
    .command('down')
    .description('stop a cluster that ringfs up has started, even if parts of it have died')
    .addOption(data())
    .option('-f, --force', 'stop even if written data cannot be stored; only closed files are then kept')
    .addOption(json())
    .action(async (flags, command) => {
      const [module, { dataOfMountHere }] = await Promise.all([
        import('../../daemon/local-cluster/down.ts'),
        import('../../admin/discovery/chosen-cluster.ts'),
      ]);
      const ofMount = command.getOptionValueSource('data') === 'default' ? dataOfMountHere() : undefined;
      if (ofMount !== undefined) {
        warn('a shell in the mount keeps it busy, which can delay this by half a minute');
        process.chdir('/');
      }
      await module.runDown({ ...flags, data: ofMount ?? flags.data });
    });
}

async function runUp(flags: UpFlags): Promise<void> {
  if (flags.detach === true) {
    const args = process.argv.slice(2).filter((arg) => arg !== '--detach');
    const ready = await detach(args, path.join(path.resolve(flags.data), 'logs', 'up.log'));
    process.stdout.write(`${String(ready['line'])}\n`);
    return;
  }
  const stopped = stopSignal();
  await (await import('../../daemon/local-cluster/up.ts')).runUp(flags, stopped);
}
