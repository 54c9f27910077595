import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { it } from 'node:test';
import { parse, parseAllDocuments } from 'yaml';
import { sh } from '../support/processes/test-cluster.ts';
import { inRepository, setting } from './box.ts';

interface Rendered {
  readonly kind: string;
  readonly spec?: unknown;
  readonly data?: Record<string, string>;
}

const CHART = inRepository('packaging/helm/ringfs');
const helm = (args: string): string => sh(`${setting('RINGFS_KUBERNETES')}/bin/helm ${args}`, CHART);
const render = (values: string): Rendered[] =>
  parseAllDocuments(helm(`template . --set 'image.repository=image,${values}'`)).map(
    (each) => each.toJS() as Rendered,
  );

it('the chart renders the same each time, with its monitoring, and never a Secret', () => {
  helm('lint . --strict --set image.repository=image');
  const values = 'monitoring.rules=true,monitoring.dashboard=true,monitoring.podMonitor=true,snapshots=true';
  const objects = render(values);
  assert.deepEqual(render(values), objects);
  assert.ok(objects.every(({ kind }) => kind !== 'Secret'));
  const file = (name: string): string => readFileSync(`${CHART}/files/${name}`, 'utf8');
  assert.deepEqual(objects.find(({ kind }) => kind === 'PrometheusRule')?.spec, parse(file('alerts.yaml')));
  assert.ok(objects.some(({ data }) => data?.['ringfs.json'] === file('grafana.json')));
});

it('the chart refuses slips in its values', () => {
  const slips = {
    'image.repository=': /build the image/,
    'alerts.mailTo={a@b}': /both alerts.mailTo and alerts.smtp/,
    'backups.place=/backup': /backups.place/,
    'servers.count=2': /servers.count/,
    'servers.size=20': /servers.size/,
    'server.count=3': /server.* not allowed/,
    'storageClass.parameters.mode=750': /parameters.mode/,
    'volumes.root=/a/../b': /volumes.root/,
    'volumes.reach=/vol': /outside of volumes.reach/,
    'externalServers={a:7400}': /needs keySecret/,
    'servers.storageClass=ringfs': /in RingFS itself/,
    'storageClass.isDefault=true': /in RingFS itself/,
  };
  for (const [values, reason] of Object.entries(slips)) {
    assert.throws(
      () => render(values),
      ({ stderr }: { stderr: string }) => reason.test(stderr),
      values,
    );
  }
});

interface Pod {
  readonly metadata: { readonly annotations?: Record<string, string> };
  readonly spec: {
    readonly priorityClassName?: string;
    readonly securityContext: Record<string, unknown>;
    readonly containers: {
      image: string;
      name: string;
      args: string[];
      env: { name: string; value: string }[];
      resources: { requests: Record<string, string> };
    }[];
  };
}

const podsIn = (objects: Rendered[]): Pod[] =>
  objects.flatMap(({ spec }) => (spec as { template?: Pod } | undefined)?.template ?? []);

it('the page leaves loopback only with a certificate, or on request', () => {
  const page = (values: string): string =>
    JSON.stringify(podsIn(render(values)).find((pod) => JSON.stringify(pod).includes('--id=page')));
  assert.match(page('page.enabled=true'), /--http-login","--http-listen=127\.0\.0\.1:/);
  assert.match(page('page.tlsSecret=web'), /listen=0\.0\.0\.0:.*RINGFS_HTTP_CERT.*"secretName":"web"/);
  assert.match(page('page.insecure=true'), /--http-login","--http-listen=0\.0\.0\.0:.*RINGFS_INSECURE/);
  assert.doesNotMatch(page('page.tlsSecret=web,page.insecure=true'), /RINGFS_INSECURE/);
});

it('a job gives the values of alerts and backups to their commands', () => {
  const values =
    'alerts.mailTo={a@b,c@d},alerts.smtp=smtp://mail,backups.place=s3://b/p,backups.keepWeekly=0';
  const { containers } = podsIn(render(`${values},alerts.secret=one,backups.secret=two`)).find(
    ({ spec }) => spec.containers[0]!.name === 'alerts',
  )!.spec;
  const [alerts, backups] = containers.map(({ args }) => args.join(' '));
  assert.equal(alerts, '--mail-to=a@b,c@d --smtp=smtp://mail');
  assert.equal(
    backups,
    '--at=02:30 --zone=UTC --keep-daily=14 --keep-weekly=0 --keep-monthly=12 --verify-days=30',
  );
  assert.match(JSON.stringify(containers), /"mountPath":"\/alerts".*"secretRef":{"name":"two"}/);
});

it('each pod takes the usual values', () => {
  const usual =
    'podAnnotations.a=b priorityClassName=system-node-critical resources.requests.cpu=3 podSecurityContext.runAsUser=null';
  const values = ['servers', 'mount', 'plugin', 'controller', 'keys', 'page'].flatMap((section) =>
    usual.split(' ').map((value) => `${section}.${value}`),
  );
  const objects = render(`enabled=true,image.tag=20270104,${values.join(',')}`);
  const seen = podsIn(objects).map(({ metadata, spec }) => {
    const { image, resources } = spec.containers[0]!;
    return [
      metadata.annotations?.['a'],
      spec.priorityClassName,
      resources.requests['cpu'],
      image,
      'runAsUser' in spec.securityContext,
    ];
  });
  assert.deepEqual(seen, Array(6).fill(['b', 'system-node-critical', 3, 'image:20270104', false]));
  assert.ok(objects.some(({ kind }) => kind === 'ResourceQuota'));
});

it("the mount's request and its memory budget follow each other", () => {
  const expected = {
    'mount.holdSeconds=1': ['512Mi', '512M'],
    'mount.options={memory=1.5G}': ['1536Mi', ''],
    'mount.resources.requests.memory=2G': ['2G', '1908M'],
    'mount.requests.memory=64Mi': ['64Mi', '256M'],
    'mount.resources.limits.memory=1Gi': ['1Gi', ''],
  };
  for (const [values, both] of Object.entries(expected)) {
    const { resources, env } = podsIn(render(values))
      .map(({ spec }) => spec.containers[0]!)
      .find(({ name }) => name === 'mount')!;
    assert.deepEqual(
      [resources.requests['memory'], env.find(({ name }) => name === 'RINGFS_MOUNT_MEMORY')?.value],
      both,
      values,
    );
  }
});
