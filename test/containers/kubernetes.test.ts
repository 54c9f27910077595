/** docs/start/kubernetes.md in a real Kubernetes. Each test builds on the earlier ones. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { Box, commandsOf } from './box.ts';
import { startKubernetes } from './start-kubernetes.ts';
import { underWriter } from './writer.ts';

const box = new Box('kubernetes');
const blocks = (heading: string): string[] => commandsOf('kubernetes.md', heading);
const follow = (heading: string): Promise<string> => box.run(blocks(heading).join(''));

const OWN = 'kubectl -n ringfs';
const RINGFS = `${OWN} exec deploy/ringfs-controller -- ringfs`;
const UPGRADE = 'helm upgrade ringfs packaging/helm/ringfs -n ringfs --reset-then-reuse-values';
const KEYS = `${OWN} get secret ringfs-key ringfs-node-key -o 'jsonpath={..data}' | sha256sum`;
const part = (name: string): string => `-l 'app.kubernetes.io/component in (${name})'`;
const apply = (object: object): Promise<string> =>
  box.run(`echo '${JSON.stringify(object)}' | kubectl apply -f -`);
const described = (object: string, text: string): Promise<string> =>
  box.until(`kubectl describe ${object} | grep -m1 '${text}'`);
const settled = (): Promise<string> =>
  box.until(`${OWN} rollout status statefulset,daemonset,deployment --timeout 1m
    ! ${OWN} get pods --no-headers | grep -vE ' (.)/\\1 +Running|Completed'`);

function claim(name: string, storageClassName: string, more = {}): Promise<string> {
  const spec = {
    storageClassName,
    accessModes: ['ReadWriteMany'],
    resources: { requests: { storage: '2Mi' } },
    ...more,
  };
  return apply({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name }, spec });
}

function pod(name: string, claimName: string, mount = {}, securityContext = {}): Promise<string> {
  const volumeMounts = [{ name: 'data', mountPath: '/data', ...mount }];
  const containers = [{ name, image: 'busybox:1.37', command: ['sleep', '9999'], volumeMounts }];
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName } }];
  return apply({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name },
    spec: { containers, volumes, securityContext, terminationGracePeriodSeconds: 1 },
  });
}

const inPod = (name: string, script: string): Promise<string> =>
  box.run(
    `kubectl wait --for condition=Ready pod/${name} --timeout 10m >/dev/null; kubectl exec ${name} -- sh -ec '${script}'`,
  );

let hasFailed = false;

/** After a failure, the later steps would only wait for their time limits. */
function step(title: string, work: () => Promise<unknown>): void {
  it(title, async () => {
    assert.ok(!hasFailed, 'an earlier step has failed');
    await work().catch(async (error: unknown) => {
      hasFailed = true;
      console.error(await box.run('kubectl get pods -A; kubectl events -A --types Warning | tail -n 20'));
      throw error;
    });
  });
}

function theManual(): void {
  step('installs, and two pods share a file', async () => {
    await box.run(blocks('Installing')[1]!);
    assert.match(await follow('Two pods share a file'), /^hello$/m);
    assert.equal(await box.run(`${OWN} exec ringfs-server-0 -- id -u`), '7400');
    await assert.rejects(inPod('one', 'wget -O- http://ringfs-page.ringfs.svc:8080/'), /refused/);
    const listing = (sent: string): Promise<string> =>
      box.run(`${OWN} exec deploy/ringfs-page -- node -e '
        fetch("http://127.0.0.1:8080/v1/files/", { headers: { authorization: "Bearer ${sent}" } })
          .then(async (reply) => console.log(reply.status, await reply.text()))'`);
    assert.match(await listing('none'), /^401 /);
    const token = await box.run(blocks('The web page and monitoring')[0]!.split('\n')[0]!);
    assert.match(await listing(token), /^200 .*volumes/);
  });

  step('expands a volume', async () => {
    assert.match(await follow('Size'), / 2\.0G /);
  });

  step('restores a snapshot, and clones a volume', async () => {
    await follow('Snapshots and clones');
    await box.run(`${RINGFS} snapshot create / whole-tree`);
    const past = 'echo later >/data/file; cd /data/.snapshots/whole-tree; cat *; ls -A; ls -A ../..';
    assert.equal(await inPod('one', past), 'hello\nfile\nfile');
    await claim('clone', 'ringfs', { dataSource: { kind: 'PersistentVolumeClaim', name: 'shared' } });
    await pod('restored', 'restored');
    await pod('clone', 'clone', { subPath: 'sub' }, { runAsUser: 1000, fsGroup: 2000 });
    assert.equal(await inPod('restored', 'cat /data/file'), 'hello');
    assert.equal(await inPod('clone', 'cd /data; touch own; stat -c "%n %u %g" *'), 'own 1000 2000');
    await assert.rejects(inPod('clone', 'dd if=/dev/zero of=/data/own bs=16k count=200'), /quota exceeded/);
  });

  step('mounts a static volume read-only', async () => {
    await follow('Static volumes');
    await pod('reader', 'datasets');
    await assert.rejects(inPod('reader', 'touch /data/new'), /Read-only file system/);
  });

  step('explains a full volume and a bad parameter', async () => {
    await apply({
      apiVersion: 'storage.k8s.io/v1',
      kind: 'StorageClass',
      metadata: { name: 'bad' },
      provisioner: 'csi.ringfs',
      parameters: { copies: '2' },
    });
    await claim('bad', 'bad');
    await described('pvc bad', 'is unknown; use only these');
    await box.until(`printf 'GET /metrics HTTP/1.0\\r\\n\\r\\n' | openssl s_client -quiet -connect 127.0.0.1:15250 |
      grep '^kubelet_volume_stats_capacity_bytes.*"clone"} 2.097152e+06'`);
    await described('pvc clone', 'VolumeFull.*raise the storage request');
    await box.run('kubectl delete pvc/bad pod/reader pod/restored pod/clone pod/two');
  });

  step('deletes a volume and its snapshot, and brings the volume back', async () => {
    const [deleting, undeleting] = blocks('Deleting');
    await box.run(deleting!);
    await box.until(
      `${RINGFS} volume list --deleted | grep default/restored; ! ${RINGFS} snapshot list | grep snapshot-`,
    );
    const handle = (await box.run(undeleting!)).split(' ').at(-1)!;
    await box.run(
      blocks('Static volumes')[1]!.replace('/volumes/datasets', handle).replaceAll('datasets', 'back'),
    );
    await pod('back', 'back');
    assert.equal(await inPod('back', 'cat /data/file'), 'hello');
    await box.run('kubectl delete pod back');
  });
}

function disturbances(): void {
  const scripts = {
    'the deletion of the plugin and the controller': `${OWN} delete pod ${part('plugin,controller')}`,
    'the deletion of the mount': `${OWN} delete pod ${part('mount')}`,
    'the deletion of a server': `${OWN} delete pod ringfs-server-0`,
    'a restart of the kubelet': 'bash /opt/kubernetes.sh restart_kubelet',
    'helm upgrade, which replaces every pod and adds a block node': `${UPGRADE} --set image.tag=next,servers.blockNodes=1`,
  };
  for (const [what, script] of Object.entries(scripts)) {
    step(`hides ${what} from a writer`, () =>
      underWriter(box, 'kubectl exec one --', () => box.run(script).then(settled)),
    );
  }

  step('hides an upgrade with a bad option, and its rollback, from a writer', () =>
    underWriter(box, 'kubectl exec one --', async () => {
      await assert.rejects(box.run(`${UPGRADE} --set volumes.root=/other`), /is fixed at \/volumes/);
      await assert.rejects(box.run(`${UPGRADE} --set keySecret=typo`), /Secret typo is missing/);
      await assert.rejects(
        box.run(`${UPGRADE} --set-string storageClass.parameters.mode=770`),
        /delete storageclass/,
      );
      await box.run(`${UPGRADE} --set 'mount.options={cahce=1G}'`);
      await described(`-n ringfs pod ${part('mount')}`, 'probe failed.*cahce');
      await box.run('helm rollback -n ringfs ringfs');
      await settled();
    }),
  );

  step('loses no closed file when both pods of a node are killed, and serves new pods', async () => {
    await inPod('one', 'echo answered >/data/closed');
    await box.run("kill -KILL $(pgrep -f '/run/csi/[m]nt')");
    await assert.rejects(inPod('one', 'touch /data/new'), /not connected/);
    await box.run('kubectl delete pod one');
    await pod('one', 'shared');
    assert.equal(await inPod('one', 'cat /data/closed'), 'answered');
  });
}

function installations(): void {
  step('runs only the driver, explains a wrong key, and recovers with the right one', async () => {
    const [secret, install] = blocks('A cluster outside').map((block) =>
      block
        .replaceAll(/(-n|namespace) ringfs/g, '$1 outside')
        .replaceAll(/host(\d)/g, (_, n) => `ringfs-server-${n - 1}.ringfs.ringfs.svc`),
    );
    await box.run(
      `${RINGFS} key new >cluster.key; ${secret} ${install!.trim()} --set driver.name=outside.ringfs,storageClass.name=outside,volumes.reach=/,snapshots=false`,
    );
    await claim('outside', 'outside');
    await described('pvc outside', 'put the key of this RingFS cluster');
    await described(`-n outside pod ${part('keys')}`, 'put the key of this RingFS cluster');
    await box.run(`key=$(${OWN} get secret ringfs-key -o 'jsonpath={.data}')
      kubectl -n outside patch secret cluster-key -p "{\\"data\\": $key}"; kubectl -n outside delete pods --all`);
    await pod('outside', 'outside');
    await inPod('outside', 'echo >/data/file');
    await box.run('kubectl delete pod outside; helm uninstall -n outside ringfs');
  });

  step('starts no pod without servers, and says why', async () => {
    await box.run(`kubectl delete pod one; ${OWN} delete statefulset ringfs-server --cascade=foreground`);
    await Promise.all([pod('one', 'shared'), claim('late', 'ringfs')]);
    await described('pod one', 'check that the RingFS servers run');
    await described('pvc late', 'check that the RingFS servers run');
    assert.equal(await box.run("kubectl get pod one -o 'jsonpath={.status.phase}'"), 'Pending');
    await box.run('kubectl delete pod one');
  });

  step('keeps the keys and the data through an uninstall', async () => {
    const keys = await box.run(KEYS);
    await box.run(`helm uninstall -n ringfs ringfs --cascade foreground --wait; ${blocks('Installing')[1]!}`);
    assert.equal(await box.run(KEYS), keys);
    await pod('one', 'shared');
    assert.equal(await inPod('one', 'cat /data/file'), 'later');
  });
}

describe('RingFS in Kubernetes', () => {
  before(() => startKubernetes(box));
  after(() => box.stop());
  theManual();
  disturbances();
  installations();
});
