import { type Command, InvalidArgumentError } from 'commander';
import { DAY } from '../../base/duration.ts';
import { duration, parseSize } from '../../text/values.ts';
import { DEFAULT_SUBCOMMAND } from './cluster-options.ts';
import { askingLeader, type Flags, lazily } from './common.ts';

const MIRROR_HELP = `
A standby is a cluster at another site that follows a source. Its mounts are read-only, and show one
whole moment of the source. With --to, the options --servers, --data and --key name the source.
Examples:
  ringfs mirror --servers a1:7400 --to b1:7400 --to-key b.key --bandwidth 20M
  ringfs mirror switch --servers a1:7400 --to b1:7400    # planned; it loses nothing
  ringfs mirror promote --servers b1:7400                # after the loss of site a
  ringfs mirror rejoin --servers b1:7400 --to a1:7400    # when a is back`;

const BANDWIDTH_BYTES_MIN = 1024;

function parseBandwidth(text: string): number {
  const bytes = parseSize(text);
  if (bytes >= BANDWIDTH_BYTES_MIN) return bytes;
  throw new InvalidArgumentError('Write bytes per second, at least 1K, such as 20M.');
}

const DRY_RUN_HELP = 'only say what would change';
const FORCE_HELP = 'give up the changes of mounts that do not answer';

export function addMirror(root: Command) {
  const mirror = root
    .command('mirror')
    .description('a standby cluster at another site: run, status, verify, switch, promote, rejoin')
    .addHelpText('after', MIRROR_HELP);
  const ofOne = (name: string) =>
    askingLeader(
      mirror.command(name, { isDefault: name === DEFAULT_SUBCOMMAND }),
      'give up when a cluster does not answer for this time',
    );
  const ofBoth = (name: string) =>
    ofOne(name)
      .requiredOption('--to <cluster>', 'the standby: host:port[,host:port...], or its data directory')
      .option('--to-key <file>', 'its key (default: the one in its data directory, else that of the source)');
  const run = ofBoth(DEFAULT_SUBCOMMAND)
    .description('keep a standby in step; an empty cluster becomes one (the default command)')
    .option('--every <time>', 'from one delta to the next', duration(1, DAY), 10)
    .option('--bandwidth <bytes>', 'limit of the content that is sent in a second', parseBandwidth)
    .option('--once', 'send one delta, and end')
    .option('--full', 'compare all files in the first delta, and send lost blocks again')
    .option('--dry-run', 'only compare all files, and list what would change on the standby');
  run.action(lazily(() => import('../commands/mirror.ts'), 'runMirror'));
  ofOne('status')
    .description('show the role of a cluster and the lag; status 1 if there is a warning')
    .action(lazily(() => import('../commands/mirror.ts'), 'runStatus'));
  const verify = ofBoth('verify')
    .description('compare both trees, and read the standby; status 1 if it differs, is damaged or is late')
    .option('--trees-only', 'read no blocks, and accept any lag');
  verify.action(lazily(() => import('../commands/mirror.ts'), 'runVerify'));
  const exchange = ofBoth('switch')
    .description('exchange the roles of source and standby; it loses nothing')
    .option('--force', FORCE_HELP)
    .option('--dry-run', DRY_RUN_HELP);
  exchange.action(lazily(() => import('../commands/mirror.ts'), 'runSwitch'));
  const promote = ofOne('promote')
    .description('let a standby or a frozen cluster take writes')
    .option('--force', 'even if the other cluster seems to be alive')
    .option('--dry-run', DRY_RUN_HELP);
  promote.action(lazily(() => import('../commands/mirror.ts'), 'runPromote'));
  const freeze = ofOne('freeze')
    .description('let a cluster take no more writes')
    .option('--force', FORCE_HELP);
  freeze.action(lazily(() => import('../commands/mirror.ts'), 'runFreeze'));
  ofBoth('rejoin')
    .description('make a former source a standby; a snapshot keeps what it had not sent')
    .option('--force', FORCE_HELP)
    .option('--dry-run', DRY_RUN_HELP)
    .action(lazily(() => import('../commands/mirror.ts'), 'runRejoin'));
  ofOne('forget')
    .description('let a source stop warning of a standby that is gone')
    .argument('<standby>', 'its name in ringfs mirror status')
    .action(lazily(() => import('../commands/mirror.ts'), 'runForget'));
  return { run, verify, exchange, promote, freeze };
}

export type MirrorFlags = Flags<typeof addMirror, 'run'>;
export type VerifyFlags = Flags<typeof addMirror, 'verify'>;
export type ExchangeFlags = Flags<typeof addMirror, 'exchange'>;
export type PromoteFlags = Flags<typeof addMirror, 'promote'>;
export type FreezeFlags = Flags<typeof addMirror, 'freeze'>;
