import type * as csi from '../../gen/ringfs/kubernetes/csi.ts';
import type { UnaryHandlers } from '../../io/grpc/local-server.ts';
import type { Logger } from '../../ports/logger.ts';
import { noVolume } from '../layout.ts';
import { parseOptions } from '../options.ts';
import type { VolumeClient } from '../volume-client.ts';
import { asVolumeError, invalid, nameTaken } from '../volume-error.ts';
import type { VolumeSnapshot } from '../volume-snapshots.ts';
import type { Volume, VolumeRequest, Volumes } from '../volumes.ts';
import { featuresOf } from './identity.ts';
import { bytesIn, isWithin, pageOf, parseAccess, required } from './requests.ts';
import { UnderWay } from './under-way.ts';

const FEATURES = {
  volumes: 1,
  listVolumes: 3,
  snapshots: 5,
  listSnapshots: 6,
  clones: 7,
  expansion: 9,
  singlePod: 13,
};
/** The sidecars add parameters with this prefix. */
const ADDED = 'csi.storage.k8s.io/';

const ofUser = (parameters: Record<string, string>): Record<string, string> =>
  Object.fromEntries(Object.entries(parameters).filter(([name]) => !name.startsWith(ADDED)));

const volumeEntry = ({ handle, bytes }: Volume, origin?: csi.Origin): csi.VolumeEntry => ({
  volume: { id: handle, bytes: bytes ?? 0, origin },
});

function snapshotEntry({ handle, volumeHandle, bytes, taken }: VolumeSnapshot): csi.SnapshotEntry {
  const time = { sec: Math.floor(taken.getTime() / 1000), nsec: taken.getUTCMilliseconds() * 1e6 };
  return { snapshot: { id: handle, volumeId: volumeHandle, bytes, taken: time, isReady: true } };
}

function volumeRequest({
  name,
  size,
  accesses,
  parameters,
  origin,
  attributes,
}: csi.NewVolume): VolumeRequest {
  required('name', name);
  for (const access of required('volume_capabilities', accesses)) parseAccess(access);
  if (Object.keys(attributes).length > 0) {
    throw invalid('RingFS has no mutable parameters', 'leave volumeAttributesClassName out');
  }
  if (origin !== undefined) required('a known content source', origin.volume ?? origin.snapshot);
  const options = {
    ...parseOptions(ofUser(parameters)),
    ...(origin?.volume && { fromVolume: origin.volume.id }),
    ...(origin?.snapshot && { fromSnapshot: origin.snapshot.id }),
  };
  const claim = parameters[`${ADDED}pvc/name`];
  return {
    name,
    bytes: bytesIn(size),
    options,
    claim: claim && `${parameters[`${ADDED}pvc/namespace`]}/${claim}`,
  };
}

/** The calls that make and delete volumes and snapshots. They use no mount. */
export class CsiController implements UnaryHandlers<csi.ControllerService> {
  readonly #client: VolumeClient;
  readonly #logger: Logger;
  readonly #underWay = new UnderWay();

  constructor(client: VolumeClient, logger: Logger) {
    this.#client = client;
    this.#logger = logger;
  }

  async #change<T>(done: string, subject: string, work: (volumes: Volumes) => Promise<T>): Promise<T> {
    const result = await this.#underWay.alone(subject, () => this.#client.use(work));
    this.#logger.info({ subject }, done);
    return result;
  }

  async controllerGetCapabilities(): Promise<csi.Features> {
    return featuresOf(FEATURES);
  }

  async createVolume(request: csi.NewVolume): Promise<csi.VolumeEntry> {
    const wanted = volumeRequest(request);
    return await this.#change('created a volume', wanted.name, async (volumes) => {
      const volume = await volumes.create(wanted);
      if (isWithin(volume.bytes, request.size)) return volumeEntry(volume, request.origin);
      throw nameTaken(`the volume ${wanted.name} exists with another size`);
    });
  }

  async deleteVolume({ id }: csi.Reference): Promise<csi.Nothing> {
    await this.#change('deleted a volume', required('volume_id', id), (volumes) => volumes.delete(id));
    return {};
  }

  async validateVolumeCapabilities({ id, accesses }: csi.Validation): Promise<csi.Verdict> {
    required('volume_id', id);
    required('volume_capabilities', accesses);
    if (!(await this.#client.use((volumes) => volumes.exists(id)))) throw noVolume(id);
    try {
      for (const access of accesses) parseAccess(access);
      return { accepted: { accesses }, refusal: '' };
    } catch (error) {
      return { accepted: undefined, refusal: asVolumeError(error).message };
    }
  }

  async listVolumes(query: csi.VolumeQuery): Promise<csi.VolumePage> {
    const all = await this.#client.use((volumes) =>
      volumes.list(({ message }) => this.#logger.warn({}, message)),
    );
    const { items, token } = pageOf(all, query);
    return { entries: items.map((volume) => volumeEntry(volume)), token };
  }

  async controllerExpandVolume({ id, size }: csi.Expansion): Promise<csi.Expanded> {
    required('volume_id', id);
    const bytes = required('capacity_range', bytesIn(size));
    return await this.#change('expanded a volume', id, async (volumes) => ({
      bytes: await volumes.expand(id, bytes),
    }));
  }

  async createSnapshot({ name, volumeId, parameters }: csi.NewSnapshot): Promise<csi.SnapshotEntry> {
    required('source_volume_id', volumeId);
    const [unknown] = Object.keys(ofUser(parameters));
    if (unknown !== undefined) {
      throw invalid(`the parameter '${unknown}' is unknown`, 'give the VolumeSnapshotClass no parameters');
    }
    return await this.#change('took a snapshot', required('name', name), async (volumes) => {
      const old = await volumes.snapshots.named(name);
      if (old?.volumeHandle === volumeId) return snapshotEntry(old);
      if (old !== undefined) {
        throw nameTaken(`${name} is a snapshot of another volume`);
      }
      const volume = await volumes.get(volumeId);
      return snapshotEntry(await volumes.snapshots.create(name, volume, volume.bytes ?? 0));
    });
  }

  async deleteSnapshot({ id }: csi.Reference): Promise<csi.Nothing> {
    await this.#change('deleted a snapshot', required('snapshot_id', id), ({ snapshots }) =>
      snapshots.delete(id),
    );
    return {};
  }

  async listSnapshots(query: csi.SnapshotQuery): Promise<csi.SnapshotPage> {
    const all = await this.#client.use(({ snapshots }) => snapshots.list());
    const isWanted = ({ handle, volumeHandle }: VolumeSnapshot): boolean =>
      ['', handle].includes(query.id) && ['', volumeHandle].includes(query.volumeId);
    const { items, token } = pageOf(all.filter(isWanted), query);
    return { entries: items.map(snapshotEntry), token };
  }
}
