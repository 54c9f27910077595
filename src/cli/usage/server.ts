import type { Command } from 'commander';
import { SERVER_SETTINGS } from '../../daemon/server/server-settings.ts';
import { addSettings, settingsOf } from '../../text/settings.ts';
import { commands, stopSignal } from './common.ts';

const SERVER_HELP = `
Every setting is also a key of the config file, such as cluster-id. Flags win over
variables, and variables over the file. Only the key of the file wins over RINGFS_KEY_FILE.

Example, one of three:
  ringfs server --id s1 --listen 10.0.0.1:7400 --data /srv/ringfs \\
    --peers s1=10.0.0.1:7400,s2=10.0.0.2:7400,s3=10.0.0.3:7400

A fourth, added later; the second command runs on any machine that reaches the cluster:
  ringfs server --id s4 --listen 10.0.0.4:7400 --data /srv/ringfs \\
    --join 10.0.0.1:7400,10.0.0.2:7400
  ringfs cluster add s4=10.0.0.4:7400 --servers 10.0.0.1:7400

A gateway, which serves the files over HTTP (docs/reference/gateway.md), on any machine:
  ringfs server --id g1 --roles gateway --servers 10.0.0.1:7400,10.0.0.2:7400`;

export function addServer(root: Command, version: string): void {
  addSettings(root.command('server'), SERVER_SETTINGS)
    .description('run one server until it is interrupted')
    .addHelpText('after', SERVER_HELP)
    .action(async (_flags: unknown, command: Command) => {
      const settings = settingsOf(SERVER_SETTINGS, command);
      const stopped = stopSignal();
      await (await commands.server()).runServer(settings, version, stopped);
    });
}
