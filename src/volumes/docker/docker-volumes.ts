import { unless } from '../../base/errno.ts';
import type { Logger } from '../../ports/logger.ts';
import { parseNamed, parseSize } from '../../text/values.ts';
import { noVolume } from '../layout.ts';
import type { NodeMount } from '../node/node-mount.ts';
import { parseOptions } from '../options.ts';
import type { VolumeClient } from '../volume-client.ts';
import { invalid, VolumeError } from '../volume-error.ts';
import type { Volume } from '../volumes.ts';
import { endUse, noteUse } from './machines.ts';

export interface DockerRequest {
  readonly name: string;
  readonly options: Readonly<Record<string, string>>;
}

export type DockerCalls = ReadonlyMap<string, (request: DockerRequest) => Promise<object>>;

/** A smaller size has probably lost its unit. */
const BYTES_MIN = 65_536;

async function existing(client: VolumeClient, name: string): Promise<Volume> {
  const volume = await client.use((volumes) => volumes.named(name));
  if (volume === undefined) throw noVolume(name);
  return volume;
}

async function create(client: VolumeClient, { name, options: texts }: DockerRequest): Promise<object> {
  if (name === '') throw invalid('the request lacks a name');
  const { size, from, ...others } = texts;
  const bytes = size === undefined ? undefined : parseNamed('the parameter size', size, parseSize);
  if (bytes !== undefined && bytes < BYTES_MIN) {
    throw invalid(`the size ${size} is below 64K`, 'add a unit, as in 10G');
  }
  const options = {
    ...parseOptions(others, ['size', 'from']),
    ...(from !== undefined && { fromVolume: (await existing(client, from)).handle }),
  };
  const volume = await client.use(async (volumes) => {
    // Another machine may have made it, with any options.
    const old = Object.keys(texts).length === 0 ? await volumes.named(name) : undefined;
    return old ?? (await volumes.create({ name, bytes, options }));
  });
  if (bytes === undefined || bytes === volume.bytes) return {};
  const advice = `change it with: ringfs quota set ${volume.path} --bytes ${size}`;
  throw new VolumeError('ALREADY_EXISTS', `the volume ${name} exists with another size`, advice);
}

/** The calls of Docker's protocol for volume plugins, by path. Each can be repeated. */
export function dockerCalls(client: VolumeClient, mount: NodeMount, logger: Logger): DockerCalls {
  const describe = ({ name, handle, created, path, bytes, files, usedBytes, usedFiles }: Volume): object => ({
    Name: name,
    Mountpoint: mount.directoryOf(handle),
    CreatedAt: created,
    Status: { path, bytes, files, usedBytes, usedFiles },
  });
  const locate = async ({ name }: DockerRequest): Promise<object> => ({
    Mountpoint: (await mount.sourceOf((await existing(client, name)).handle)).directory,
  });
  const use = async (request: DockerRequest): Promise<object> => {
    const volume = await existing(client, request.name);
    // A container must also start on a cluster that is full or read-only.
    await client.use((_, tree) => noteUse(tree, volume).catch(unless('ENOSPC', 'EDQUOT', 'EROFS')));
    return await locate(request);
  };
  const list = async (): Promise<object> => {
    const all = await client.use((volumes) => volumes.list(({ message }) => logger.warn({}, message)));
    return { Volumes: all.map(describe) };
  };
  const remove = ({ name }: DockerRequest): Promise<object> =>
    client.use(async (volumes, tree) => {
      const volume = await volumes.named(name);
      if (volume === undefined) return {};
      await endUse(tree, volume);
      await volumes.delete(volume.handle);
      return {};
    });
  return new Map<string, (request: DockerRequest) => Promise<object>>([
    ['/Plugin.Activate', async () => ({ Implements: ['VolumeDriver'] })],
    ['/VolumeDriver.Capabilities', async () => ({ Capabilities: { Scope: 'global' } })],
    ['/VolumeDriver.Create', (request) => create(client, request)],
    ['/VolumeDriver.Get', async ({ name }) => ({ Volume: describe(await existing(client, name)) })],
    ['/VolumeDriver.List', list],
    ['/VolumeDriver.Path', locate],
    ['/VolumeDriver.Mount', use],
    ['/VolumeDriver.Unmount', () => mount.store().then(() => ({}))],
    ['/VolumeDriver.Remove', remove],
  ]);
}
