/**
 * Stands in for csi-provisioner and csi-resizer, which no package has. It runs in their containers,
 * with their flags and the chart's rights. It polls, and elects no leader.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { ControllerService, IdentityService, type Origin } from '../../src/gen/ringfs/kubernetes/csi.ts';
import { parseSize } from '../../src/text/values.ts';
import { podApi, warnOf } from '../../src/volumes/kubernetes/api.ts';
import { access, atLeast, csiClient, newVolume } from '../support/volumes/csi-client.ts';

/** The fields of claims, volumes, classes and snapshots that are read here. */
interface Item {
  readonly metadata: { name: string; namespace: string; uid: string; annotations?: Record<string, string> };
  readonly parameters?: Record<string, string>;
  readonly mountOptions?: string[];
  readonly reclaimPolicy: string;
  readonly spec: {
    accessModes: string[];
    storageClassName: string;
    volumeMode: string;
    volumeName?: string;
    dataSource?: { kind: string; name: string };
    resources: { requests: { storage: string } };
    csi: { volumeHandle: string };
    persistentVolumeReclaimPolicy: string;
  };
  readonly status: {
    phase: string;
    capacity?: { storage: string };
    boundVolumeSnapshotContentName: string;
    snapshotHandle: string;
  };
}

const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const;
const isProvisioner = process.argv[2] === 'provisioner';
const { values } = parseArgs({
  args: process.argv.slice(3),
  options: {
    ...{ 'csi-address': text, timeout: text, 'retry-interval-max': text, 'leader-election': flag },
    ...Object.fromEntries([
      isProvisioner ? ['extra-create-metadata', flag] : ['handle-volume-inuse-error', text],
    ]),
  },
}) as { values: Record<string, unknown> };
const socket = String(values['csi-address']);
const controller = csiClient(ControllerService, socket);
const api = podApi();

const VOLUMES = '/api/v1/persistentvolumes';
const SNAPSHOTS = '/apis/snapshot.storage.k8s.io/v1';
const MADE_BY = 'pv.kubernetes.io/provisioned-by';
const get = async (path: string): Promise<Item> => (await api.send<Item>('GET', path))!;
const list = async (path: string): Promise<Item[]> => (await api.send<{ items: Item[] }>('GET', path))!.items;
const claimPath = (namespace: string, name: string): string =>
  `/api/v1/namespaces/${namespace}/persistentvolumeclaims/${name}`;
const handleOf = async ({ spec }: Item): Promise<string> =>
  (await get(`${VOLUMES}/${spec.volumeName}`)).spec.csi.volumeHandle;
const referenceTo = ({ metadata: { name, namespace, uid } }: Item) => ({
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  name,
  namespace,
  uid,
});

async function originOf({
  metadata: { namespace },
  spec: { dataSource },
}: Item): Promise<Origin | undefined> {
  if (dataSource === undefined) return undefined;
  if (dataSource.kind !== 'VolumeSnapshot') {
    return {
      volume: { id: await handleOf(await get(claimPath(namespace, dataSource.name))) },
      snapshot: undefined,
    };
  }
  const { status } = await get(`${SNAPSHOTS}/namespaces/${namespace}/volumesnapshots/${dataSource.name}`);
  const content = await get(`${SNAPSHOTS}/volumesnapshotcontents/${status.boundVolumeSnapshotContentName}`);
  return { snapshot: { id: content.status.snapshotHandle }, volume: undefined };
}

async function provision(claim: Item, driver: string): Promise<void> {
  const { accessModes, storageClassName, resources, volumeName, volumeMode } = claim.spec;
  const name = `pvc-${claim.metadata.uid}`;
  if (volumeName !== undefined || (await api.send('GET', `${VOLUMES}/${name}`)) !== undefined) return;
  const {
    parameters,
    reclaimPolicy,
    mountOptions = [],
  } = await get(`/apis/storage.k8s.io/v1/storageclasses/${storageClassName}`);
  const added = {
    'csi.storage.k8s.io/pvc/name': claim.metadata.name,
    'csi.storage.k8s.io/pvc/namespace': claim.metadata.namespace,
  };
  const { volume } = await controller.createVolume(
    newVolume(name, {
      size: atLeast(parseSize(`${resources.requests.storage}B`)),
      accesses: [
        volumeMode === 'Block' ? { ...access(), mount: undefined } : access({ flags: mountOptions }),
      ],
      parameters: { ...parameters, ...added },
      origin: await originOf(claim),
    }),
  );
  await api.send('POST', VOLUMES, {
    metadata: { name, annotations: { [MADE_BY]: driver } },
    spec: {
      ...{ accessModes, storageClassName, mountOptions, capacity: resources.requests },
      claimRef: referenceTo(claim),
      persistentVolumeReclaimPolicy: reclaimPolicy,
      csi: { driver, volumeHandle: volume!.id },
    },
  });
}

async function resize(claim: Item): Promise<void> {
  const { metadata, spec, status } = claim;
  const capacity = spec.resources.requests;
  if (status.phase !== 'Bound' || status.capacity?.storage === capacity.storage) return;
  await controller.controllerExpandVolume({
    id: await handleOf(claim),
    size: atLeast(parseSize(`${capacity.storage}B`)),
  });
  await api.send('PATCH', `${VOLUMES}/${spec.volumeName}`, { spec: { capacity } });
  await api.send('PATCH', `${claimPath(metadata.namespace, metadata.name)}/status`, { status: { capacity } });
}

async function round(): Promise<void> {
  const { driver } = await csiClient(IdentityService, socket).getPluginInfo({});
  for (const claim of await list('/api/v1/persistentvolumeclaims')) {
    if (claim.metadata.annotations?.['volume.kubernetes.io/storage-provisioner'] !== driver) continue;
    await (isProvisioner ? provision(claim, driver) : resize(claim)).catch(({ message }: Error) =>
      warnOf(api, referenceTo(claim), isProvisioner ? 'ProvisioningFailed' : 'VolumeResizeFailed', message),
    );
  }
  for (const { metadata, spec, status } of isProvisioner ? await list(VOLUMES) : []) {
    const isDue = status.phase === 'Released' && spec.persistentVolumeReclaimPolicy === 'Delete';
    if (!isDue || metadata.annotations?.[MADE_BY] !== driver) continue;
    await controller.deleteVolume({ id: spec.csi.volumeHandle });
    await api.send('DELETE', `${VOLUMES}/${metadata.name}`);
  }
}

async function main(): Promise<void> {
  process.once('SIGTERM', () => process.exit());
  for (;;) await Promise.all([round().catch(console.error), sleep(2000)]);
}

void main();
