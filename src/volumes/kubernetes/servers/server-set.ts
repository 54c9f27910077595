import { CliError } from '../../../text/cli-error.ts';
import type { KubernetesApi, ObjectReference } from '../api.ts';

/** The chart's StatefulSet and its pods, as the API server has them. */

/** The annotation with `servers.count`. It changes in one write with the replicas. */
const COUNT = 'ringfs/count';
const COMPONENT = 'app.kubernetes.io/component';

export interface ServerPod {
  readonly name: string;
  readonly uid: string;
  readonly isRunning: boolean;
  readonly isReady: boolean;
  readonly isTerminating: boolean;
  /** It was made from an earlier template. */
  readonly isOutdated: boolean;
  readonly whyNotRunning: string;
  /** A new mount pod waits for room on its node, and would take that of this pod. */
  readonly hasRival: boolean;
}

export interface ServerSet {
  readonly name: string;
  readonly reference: ObjectReference;
  /** The end of each server's host name. */
  readonly domain: string;
  /** Servers with metadata. They have the lowest ordinals. */
  readonly count: number;
  readonly replicas: number;
  /** Pods with lower ordinals keep their template. */
  readonly partition: number;
  readonly pods: readonly ServerPod[];
  /** All controller pods have one image. So the release's image can be pulled, and it starts. */
  readonly isImageProved: boolean;
}

interface Metadata {
  readonly name: string;
  readonly uid: string;
  readonly generation?: number;
  readonly deletionTimestamp?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
}

interface StatefulSet {
  readonly metadata: Metadata;
  readonly spec: {
    readonly replicas: number;
    readonly serviceName: string;
    readonly selector: { readonly matchLabels: Readonly<Record<string, string>> };
    readonly updateStrategy?: { readonly rollingUpdate?: { readonly partition?: number } };
  };
  readonly status?: { readonly observedGeneration?: number; readonly updateRevision?: string };
}

interface Pod {
  readonly metadata: Metadata;
  readonly spec: {
    readonly containers: readonly { readonly name: string; readonly image: string }[];
    readonly nodeName?: string;
    readonly affinity?: object;
  };
  readonly status: {
    readonly phase?: string;
    readonly conditions?: readonly { readonly type: string; readonly status: string; reason?: string }[];
    readonly containerStatuses?: readonly {
      readonly name: string;
      readonly state?: { readonly running?: object; readonly waiting?: { readonly reason?: string } };
    }[];
  };
}

/** Undefined while the set is missing, is being deleted, or has a stale status. Throws CliError. */
export async function readServerSet(api: KubernetesApi, name: string): Promise<ServerSet | undefined> {
  const { namespace } = api;
  const set = await api.send<StatefulSet>(
    'GET',
    `/apis/apps/v1/namespaces/${namespace}/statefulsets/${name}`,
  );
  if (set === undefined || set.metadata.deletionTimestamp !== undefined) return undefined;
  const { metadata, spec, status } = set;
  const annotation = metadata.annotations?.[COUNT];
  if (annotation === undefined || status?.observedGeneration !== metadata.generation) return undefined;
  if (!/^[135]$/.test(annotation)) throw new CliError(`the annotation ${COUNT} of ${name} is not 1, 3 or 5`);
  const ofRelease = Object.entries(spec.selector.matchLabels).filter(([label]) => label !== COMPONENT);
  const selector = [
    ...ofRelease.map((pair) => pair.join('=')),
    `${COMPONENT} in (server,controller,mount)`,
  ].join();
  const list = await api.send<{ items: readonly Pod[] }>(
    'GET',
    `/api/v1/namespaces/${namespace}/pods?labelSelector=${encodeURIComponent(selector)}`,
  );
  const podsOf = (component: string): Pod[] =>
    (list?.items ?? []).filter((pod) => pod.metadata.labels?.[COMPONENT] === component);
  const images = podsOf('controller')
    .filter((pod) => pod.metadata.deletionTimestamp === undefined && !hasEnded(pod))
    .map((pod) => pod.spec.containers.find((container) => container.name === 'controller')?.image);
  // Until it is scheduled, the pod of a DaemonSet names its node only in its affinity.
  const awaited = JSON.stringify(
    podsOf('mount').map(({ spec }) => spec.nodeName === undefined && spec.affinity),
  );
  return {
    name,
    reference: { apiVersion: 'apps/v1', kind: 'StatefulSet', namespace, name, uid: metadata.uid },
    domain: `${spec.serviceName}.${namespace}.svc`,
    count: Number(annotation),
    replicas: spec.replicas,
    partition: spec.updateStrategy?.rollingUpdate?.partition ?? 0,
    pods: podsOf('server').map((pod) => ({
      ...serverPodOf(pod, status?.updateRevision),
      hasRival: awaited.includes(`"${pod.spec.nodeName}"`),
    })),
    isImageProved: new Set(images).size === 1,
  };
}

const hasEnded = ({ status }: Pod): boolean => status.phase === 'Failed' || status.phase === 'Succeeded';

function serverPodOf({ metadata, status }: Pod, revision: string | undefined): Omit<ServerPod, 'hasRival'> {
  const { conditions = [], containerStatuses = [], phase = 'Pending' } = status;
  const state = containerStatuses.find(({ name }) => name === 'server')?.state;
  const unscheduled = conditions.find(({ type, status }) => type === 'PodScheduled' && status === 'False');
  return {
    name: metadata.name,
    uid: metadata.uid,
    isRunning: state?.running !== undefined,
    isReady: conditions.some(({ type, status }) => type === 'Ready' && status === 'True'),
    isTerminating: metadata.deletionTimestamp !== undefined,
    isOutdated: metadata.labels?.['controller-revision-hash'] !== revision,
    whyNotRunning:
      state?.waiting?.reason ?? unscheduled?.reason ?? (state === undefined ? phase : 'it has ended'),
  };
}

/** The uid keeps a second controller from deleting the pod's successor. Throws CliError. */
export async function deletePod(api: KubernetesApi, { name, uid }: ServerPod): Promise<void> {
  await api.send('DELETE', `/api/v1/namespaces/${api.namespace}/pods/${name}`, { preconditions: { uid } });
}
