import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { admitClient, kindOf, newCredential } from '../../admin/clients/credentials.ts';
import { askForClients } from '../../admin/cluster-client.ts';
import { type ClusterFlags, clientOf } from '../../admin/discovery/find-servers.ts';
import { useAdministratorKeys } from '../../admin/discovery/keys.ts';
import { newKeyFile } from '../../admin/new-keys.ts';
import { holds } from '../../core/namespace/credentials.ts';
import { parseClientKey } from '../../io/tls/client-key.ts';
import { CliError } from '../../text/cli-error.ts';
import { podApi } from '../kubernetes/api.ts';
import { KeySecret } from '../kubernetes/key-secret.ts';
import { digest } from '../layout.ts';
import { hasFolder } from '../records.ts';
import { VolumeClient, type VolumePlace } from '../volume-client.ts';
import { asVolumeError } from '../volume-error.ts';

interface KeysFlags {
  readonly clusterSecret: string;
  readonly nodeSecret: string;
  readonly newCluster?: boolean;
  readonly reach: string;
}

/** New servers start meanwhile. After this time the pod fails, and so shows the reason. */
const WAIT_SECONDS_MAX = 60;

/** Makes the missing keys of an installation, and checks the others. Throws CliError. */
export async function runKeys(servers: readonly string[], flags: KeysFlags): Promise<void> {
  const api = podApi();
  const ofCluster = new KeySecret(api, flags.clusterSecret, 'cluster.key');
  const ofNodes = new KeySecret(api, flags.nodeSecret, 'node.key');
  const nodeKey = await ofNodes.read();
  // A node key shows that the cluster has had a key. A new one would lock all mounts out.
  if (flags.newCluster === true && nodeKey === undefined && (await ofCluster.read()) === undefined) {
    await ofCluster.create(newKeyFile(false));
  }
  const clusterKey = await ofCluster.read();
  if (clusterKey === undefined) {
    throw new CliError(`the Secret ${flags.clusterSecret} is missing`, ofCluster.advice);
  }
  const keyFile = path.join(mkdtempSync(path.join(tmpdir(), 'ringfs-')), 'cluster.key');
  try {
    writeFileSync(keyFile, clusterKey.key, { mode: 0o600 });
    useAdministratorKeys(keyFile);
    await makeRoot({ servers, keyFile, root: flags.reach });
    const cluster = { servers, timeout: WAIT_SECONDS_MAX };
    // Several Kubernetes clusters can share one RingFS.
    const name = `kubernetes-${digest(`${api.authority}${api.namespace}/${flags.nodeSecret}`, 12)}`;
    // The Secret comes first, so that two jobs at once admit the same key.
    const { key, isNew } = nodeKey ?? (await ofNodes.create(newCredential(name, cluster).text, true));
    const { keyId } = parseClientKey(key.toString()).principal;
    if (isNew) {
      const credential = { keyId, label: kindOf({ isToken: false }), isToken: false, added: undefined };
      await admitClient(name, credential, { ...cluster, root: true, path: flags.reach });
      await ofNodes.unmark();
    } else await checkNodeKey(keyId, cluster, flags);
  } finally {
    rmSync(path.dirname(keyFile), { recursive: true });
  }
  process.stdout.write(`the keys are in the Secrets ${flags.clusterSecret} and ${flags.nodeSecret}\n`);
}

/**
 * Nodes see nothing above the root of their key, so only this step can tell that a user has planted
 * that directory. Throws CliError.
 */
export async function makeRoot(place: VolumePlace): Promise<void> {
  await using client = new VolumeClient(async () => place);
  const endMs = performance.now() + WAIT_SECONDS_MAX * 1000;
  for (;;) {
    const error = await client
      .use(async (_, tree) => {
        if (await hasFolder(tree, place.root)) return;
        await tree.mkdir(place.root, { parents: true });
        // Another user may be faster than mkdir, so its result is checked too.
        await hasFolder(tree, place.root);
      })
      .catch(asVolumeError);
    if (error === undefined) return;
    if (error.code !== 'UNAVAILABLE' || performance.now() > endMs) throw new CliError(error.message);
    await sleep(1000);
  }
}

async function checkNodeKey(
  keyId: string,
  cluster: ClusterFlags,
  { nodeSecret, reach }: KeysFlags,
): Promise<void> {
  const own = (await askForClients(clientOf(cluster), undefined)).find(
    ({ rights }) => rights !== undefined && holds(rights, keyId),
  );
  const reached = own?.rights?.subtree?.path ?? '/';
  if (own !== undefined && reached === path.resolve(reach)) return;
  const problem =
    own === undefined ? 'is revoked, or of another cluster' : `is for ${reached}, not for ${reach}`;
  throw new CliError(`the key in the Secret ${nodeSecret} ${problem}`, 'delete that Secret to get a new key');
}
