import { isPortFree } from '../../admin/discovery/processes.ts';
import { splitAddress } from '../../io/http/split-address.ts';
import { CliError } from '../../text/cli-error.ts';
import { type UpFlags, upOptions } from './up-options.ts';

const PORT_FIRST = 8080;
const PORTS_TRIED_MAX = 100;

/** Replaces `--http-port auto` by a free port that nothing else of the cluster will use. */
export async function withHttpPort(flags: UpFlags): Promise<UpFlags> {
  if (flags.httpPort !== 'auto') return flags;
  const { cluster, metrics, s3, redis } = upOptions({ ...flags, httpPort: PORT_FIRST }, () => '');
  const addresses = [...cluster.servers.map(({ address }) => address), ...metrics, s3, redis];
  const used = new Set(addresses.flatMap((address) => (address ? [splitAddress(address).port] : [])));
  for (let port = PORT_FIRST; port < PORT_FIRST + PORTS_TRIED_MAX; port++) {
    if (!used.has(port) && (await isPortFree('127.0.0.1', port))) return { ...flags, httpPort: port };
  }
  throw new CliError(`no port from ${PORT_FIRST} on is free for the web page`, 'choose one with --http-port');
}
