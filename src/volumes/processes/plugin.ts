import path from 'node:path';
import { describeMount, directoryOf } from '../../../mount/local-mounts.ts';
import { notifyReady, ownService } from '../../daemon/mount/systemd.ts';
import { dockerCalls } from '../docker/docker-volumes.ts';
import { pluginServer } from '../docker/plugin-server.ts';
import { NodeMount } from '../node/node-mount.ts';
import { VolumeClient } from '../volume-client.ts';
import { driverLogger, mountPointOf, serving } from './serving.ts';

/** Serves Docker until `stopped`. The mount may come later. Throws CliError. */
export async function runPlugin(
  directory: string,
  { root, socket }: { readonly root: string; readonly socket: string },
  stopped: Promise<string>,
): Promise<void> {
  const logger = driverLogger();
  const advice = (): string => 'mount it as root, with ringfs mount or the unit ringfs-mount@';
  const mount = new NodeMount(
    { logger, describe: describeMount, advice },
    { mountPoint: mountPointOf(directory), reach: '/', root },
  );
  await using client = new VolumeClient(async () => {
    const { entry, told } = await mount.served();
    return {
      servers: told.addresses,
      keyFile: told.keyFile,
      root: path.join(directoryOf(entry, told), root),
    };
  });
  using _server = await serving(pluginServer(dockerCalls(client, mount, logger), logger), socket);
  using _sweeper = client.sweeping(logger);
  if (ownService() !== undefined) await notifyReady();
  await stopped;
}
