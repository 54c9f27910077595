import { isIP } from 'node:net';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { GATEWAY_PORT_DEFAULT } from '../../base/limits.ts';
import { parseLocalPath } from '../../text/local-path.ts';
import { parsePort } from '../../text/values.ts';
import { askingLeader, type Flags, lazily } from './common.ts';
import { dryRun } from './guards.ts';

const GATEWAY_HELP = `
Each server, present and future, serves the web page and WebDAV, with HTTPS and a login.
Examples:
  ringfs gateway enable
  ringfs gateway enable --cert fullchain.pem --cert-key privkey.pem`;

/** Each client gets the certificate with all of them. */
const NAMES_MAX = 64;
/** The last label is no number, because a browser would read the name as an address. */
const HOST_NAME =
  /^(?=.{1,253}$)([a-z\d]([a-z\d-]{0,61}[a-z\d])?\.)*(?!\d+$)[a-z\d]([a-z\d-]{0,61}[a-z\d])?$/;

/** The unit of a server may not listen below this port. */
const PORT_MIN = 1024;

function parseServerPort(text: string): number {
  const port = parsePort(text);
  if (port >= PORT_MIN) return port;
  throw new InvalidArgumentError(`A server may not use a port below ${PORT_MIN}. Leave that one to a proxy.`);
}

function parseNames(text: string): readonly string[] {
  const names = text === 'none' ? [] : text.split(',').map((name) => name.trim().toLowerCase());
  const isHost = (name: string): boolean => HOST_NAME.test(name) || (isIP(name) !== 0 && !name.includes('%'));
  if (names.length <= NAMES_MAX && names.every(isHost)) return names;
  throw new InvalidArgumentError(
    `Write up to ${NAMES_MAX} host names or IP addresses without ports, such as files.example.org.`,
  );
}

export function addGateway(root: Command) {
  const gateway = root
    .command('gateway')
    .description('the web page and WebDAV on every server: enable, disable, show')
    .addHelpText('after', GATEWAY_HELP);
  const add = (name: string) => askingLeader(gateway.command(name), 'give up after this time');
  const enable = add('enable')
    .description('turn it on, or change these settings; the others stay')
    .option('--port <port>', `port of HTTPS (at first: ${GATEWAY_PORT_DEFAULT})`, parseServerPort)
    .option(
      '--names <host,...>',
      'names and addresses that people type, besides those of the servers; or none',
      parseNames,
    )
    .option(
      '--cert <file>',
      'your certificate with its chain, as PEM (at first: the cluster makes one)',
      parseLocalPath,
    )
    .option('--cert-key <file>', 'its private key, as PEM (default: the file of --cert)', parseLocalPath)
    .addOption(
      new Option(
        '--new-authority',
        'replace the certificate by a new authority of the cluster, which each device must trust anew',
      ).conflicts(['cert', 'certKey']),
    )
    .addOption(dryRun());
  enable.action(lazily(() => import('../commands/gateway.ts'), 'runGatewayEnable'));
  add('disable')
    .description('turn it off; its settings stay')
    .addOption(dryRun())
    .action(lazily(() => import('../commands/gateway.ts'), 'runGatewayDisable'));
  const show = add('show')
    .description('show the address and the state of each server, and the certificate')
    .addOption(
      new Option('--certificate', 'print only the certificate, for devices to trust').conflicts('json'),
    );
  show.action(lazily(() => import('../commands/gateway.ts'), 'runGatewayShow'));
  return { enable, show };
}

export type GatewayEnableFlags = Flags<typeof addGateway, 'enable'>;
export type GatewayShowFlags = Flags<typeof addGateway, 'show'>;
