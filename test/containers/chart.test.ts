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
