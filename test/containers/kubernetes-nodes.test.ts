/** Upgrades and drains, with three servers and two nodes. Each test builds on the earlier ones. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { Box, commandsOf } from './box.ts';
import { startKubernetes } from './start-kubernetes.ts';
import { underWriter } from './writer.ts';

const box = new Box('kubernetes-nodes');
const OWN = 'kubectl -n ringfs';
const CHART = 'ringfs packaging/helm/ringfs -n ringfs';
const VALUES = '--set image.repository=registry.example.com/ringfs,page.enabled=false,snapshots=false';
const part = (name: string): string => `-l 'app.kubernetes.io/component in (${name})'`;
const mountOn = (node: string): string =>
  `${OWN} get pods ${part('mount')} -o name --field-selector spec.nodeName=${node},status.phase=Running`;
const apply = (object: object): Promise<string> =>
  box.run(`kubectl apply -f - <<'END'\n${JSON.stringify(object)}\nEND`);
const settled = (): Promise<string> =>
  box.until(`${OWN} rollout status statefulset,daemonset,deployment --timeout 1m
    ! ${OWN} get pods --no-headers | grep -vE ' (.)/\\1 +Running|Completed'`);

async function pod(name: string, node: string, script = 'sleep 9999', requests = {}): Promise<void> {
  const container = { name, image: 'busybox:1.37', command: ['sh', '-c', script], resources: { requests } };
  const spec = {
    nodeSelector: { 'kubernetes.io/hostname': node },
    terminationGracePeriodSeconds: script.includes('trap') ? 30 : 1,
    containers: [{ ...container, volumeMounts: [{ name: 'data', mountPath: '/data' }] }],
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'shared' } }],
  };
  await apply({ apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec });
  await box.run(`kubectl wait --for condition=Ready pod/${name} --timeout 10m`);
}

/** It needs the servers 8 s after its signal. */
const savingTo = (file: string): string =>
  `trap 'sleep 8; echo saved >/data/${file}; sync /data/${file}; exit' TERM; sleep 9999 & wait`;

let hasFailed = false;

/** After a failure, the later steps would only wait for their time limits. */
function step(title: string, work: () => Promise<unknown>): void {
  it(title, async () => {
    assert.ok(!hasFailed, 'an earlier step has failed');
    hasFailed = true;
    await work();
    hasFailed = false;
  });
}

function upgrades(): void {
  step('installs with two keys jobs at once, and only the pods of nodes have privileges', async () => {
    await box.run(`kubectl cordon box2; helm install ${CHART} --create-namespace ${VALUES}
      helm template ${CHART} ${VALUES},keys.podLabels.job=second -s templates/keys.yaml | sed -n '/^apiVersion: batch/,$p' | kubectl create -f -`);
    await settled();
    await box.run(`kubectl uncordon box2; ${OWN} wait --for condition=Complete jobs --all --timeout 10m`);
    const warnings = await box.run(
      'kubectl label --dry-run=server namespace ringfs pod-security.kubernetes.io/enforce=restricted 2>&1',
    );
    assert.match(warnings, /ringfs-(mount|plugin).*privileged/);
    assert.doesNotMatch(warnings, /ringfs-(server|controller|keys)/);
    await box.run(commandsOf('kubernetes.md', 'Two pods share a file')[0]!.split('for pod')[0]!);
  });

  step('evicts no pod from a full node, and goes on when its old mount pod is deleted', async () => {
    // The mount and the plugin request 110m, so 50m stay free.
    const cores = await box.run("kubectl get node box2 -o 'jsonpath={.status.allocatable.cpu}'");
    await Promise.all([
      pod('one', 'box'),
      pod('two', 'box2', 'sleep 9999', { cpu: `${Number(cores) * 1000 - 160}m` }),
    ]);
    await underWriter(box, 'kubectl exec two --', async () => {
      const old = await box.run(mountOn('box2'));
      await box.run(
        `helm upgrade ${CHART} --reset-then-reuse-values --set 'mount.options={async,locks=local}'`,
      );
      await box.until(`${OWN} events | grep 'FailedScheduling.*ringfs-mount.*Insufficient cpu'`);
      await box.run(`${OWN} delete ${old}`);
      await settled();
    });
  });

  step('gives a fixed option to a node when its last volume is gone', async () => {
    const hasOption = (node: string): string =>
      `${OWN} exec $(${mountOn(node)}) -- sh -c 'grep -c locks=local /run/csi/ringfs/kept/*/keeper.json'`;
    await assert.rejects(box.run(hasOption('box2')), /0\n$/);
    await box.run('kubectl delete pod two');
    await box.until(hasOption('box2'));
    await assert.rejects(box.run(hasOption('box')), /0\n$/);
    await pod('two', 'box2');
    await box.run('kubectl delete pod one');
  });
}

function stops(): void {
  step('keeps the servers until a pod of their node has saved its state', async () => {
    await pod('saver', 'box', savingTo('state'));
    await box.run(`kubectl cordon box box2; ${OWN} delete pods ${part('server')} --wait=false
      kubectl delete pod saver --timeout 5m; kubectl uncordon box`);
    await settled();
    assert.equal(
      await box.run('kubectl uncordon box2 >/dev/null; kubectl exec two -- cat /data/state'),
      'saved',
    );
  });

  step('says why a pod cannot end, and keeps its closed files through a restart of the node', async () => {
    await pod(
      'closer',
      'box2',
      'mkdir /data/many; n=1; while echo $n >/data/many/$n; do echo $n; n=$((n + 1)); sleep 0.02; done',
    );
    await box.until('kubectl logs closer | grep -x 50');
    const signalServers = (signal: string): Promise<string> =>
      box.run(`for id in $(${OWN} get pods ${part('server')} -o 'jsonpath={..containerStatuses[0].containerID}'); do
        ctr -n k8s.io tasks kill -s ${signal} \${id#*//}; done`);
    await signalServers('STOP');
    const closed = await box.until(
      'old=$(kubectl logs closer --tail 1); sleep 2; kubectl logs closer --tail 1 | grep -x $old',
    );
    await box.run('kubectl delete pod closer two --wait=false');
    await box.until("kubectl events --for pod/closer | grep 'VolumeBusy.*not stored yet'");
    const place = (
      node: string,
    ): string => `for set in mount plugin; do ${OWN} patch daemonset ringfs-$set -p \\
      '{"spec": {"updateStrategy": {"type": "OnDelete", "rollingUpdate": null}, "template": {"spec": {"nodeSelector": {"kubernetes.io/hostname": ${node}}}}}}'; done`;
    await box.run(place('"box"'));
    await box.until(
      `[ -z "$(${OWN} get pods ${part('mount,plugin')} -o name --field-selector spec.nodeName=box2)" ]`,
    );
    await box.run(`nsenter -m -t $(cat /run/kubelet2.pid) sh -ec 'ls /var/lib/csi.ringfs/unsent/*.unsent
      for dir in $(findmnt -rnt fuse.ringfs -o TARGET); do umount -l -c $dir; done; rm -r /run/csi.ringfs/*'`);
    await signalServers('CONT');
    await box.run(`${place('null')}; kubectl delete pod closer two --ignore-not-found --timeout 10m`);
    await pod('two', 'box2');
    await box.run(`kubectl exec two -- sh -c 'cd /data/many; cat $(seq ${closed})' | cmp - <(seq ${closed})`);
  });

  step('drains the node of all three servers under a writer on the other', async () => {
    await box.until(`[ $(${OWN} get pods ${part('server')} | grep -c 1/1) = 3 ]`);
    await pod('saver', 'box', savingTo('drained'));
    const [drain] = commandsOf('kubernetes.md', 'Draining a node');
    await underWriter(box, 'kubectl exec two --', () =>
      box.run(`${drain!.trim().replace('node1', 'box')} --force`),
    );
    assert.equal(await box.run('kubectl exec two -- cat /data/drained'), 'saved');
  });
}

describe('RingFS on two nodes of Kubernetes', () => {
  before(async () => {
    await startKubernetes(box);
    await box.run('bash /opt/kubernetes.sh add_node');
  });
  after(() => box.stop());
  upgrades();
  stops();
});
